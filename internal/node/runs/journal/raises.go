package journal

import (
	"bytes"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Prefixes of the names of the Value records about a run that the handler raises and does not wait for.
const (
	raiseValue = "raise " // before the event: a RaiseCall

	// RaisedValue is the prefix, before a RaiseCall's token, for the ID of the run that the ledger has accepted.
	RaisedValue = "raised "
	// NotRaisedValue is the prefix, before a RaiseCall's token, for the error with which the call has ended.
	NotRaisedValue = "gave up on raise "
)

// RaiseCall is a recorded intention to raise a run.
type RaiseCall struct {
	Call

	Token   string // unique; the ledger recognizes a repeated raise by it
	Options string // those that tell two calls with equal inputs apart
	Input   []byte

	// Original is the call that has got the answer, if an adoption has put this one in its place.
	Original *RaiseCall
}

// Record returns the record of the call. It replaces an earlier record with the same token.
func (c *RaiseCall) Record(event string) *Record {
	b := binenc.AppendBytes(binenc.AppendBytes(nil, []byte(c.Token)), []byte(c.Options))
	return &Record{Kind: Value, Name: raiseValue + event, Input: append(b, c.Input...)}
}

// addRaise files a Value record under the raises, and reports whether it is one.
func (h *History) addRaise(name string, v []byte) bool {
	event, ok := strings.CutPrefix(name, raiseValue)
	if !ok {
		return false
	}

	if h.raises == nil {
		h.raises, h.raisesByToken = map[string][]*RaiseCall{}, map[string]*RaiseCall{}
	}
	r := binenc.NewReader(v)
	call := &RaiseCall{Token: r.Text(), Options: r.Text(), Input: r.Rest()}

	if adopted := h.raisesByToken[call.Token]; adopted != nil {
		h.ReplaceRaise(event, adopted, call.Options, call.Input)
	} else {
		h.raises[event], h.raisesByToken[call.Token] = append(h.raises[event], call), call
		call.Raise = call
		h.addCall(&call.Call, RaisedCall, event)
	}
	return true
}

// endRaise notes the end of a raise, if the name is that of a Value record with its answer.
func (h *History) endRaise(name string) {
	for _, prefix := range [...]string{RaisedValue, NotRaisedValue} {
		if token, ok := strings.CutPrefix(name, prefix); ok && h.raisesByToken[token] != nil {
			h.endCall(&h.raisesByToken[token].Call)
		}
	}
}

// ReplaceRaise gives a recorded call other options and another input.
func (h *History) ReplaceRaise(event string, call *RaiseCall, options string, input []byte) {
	answered := len(h.values[RaisedValue+call.Token])+len(h.values[NotRaisedValue+call.Token]) > 0
	switch original := call.Original; {
	case original == nil && answered:
		call.Original = &RaiseCall{Token: call.Token, Options: call.Options, Input: call.Input}
		if h.adoptedRaises == nil {
			h.adoptedRaises = map[string][]*RaiseCall{}
		}
		h.adoptedRaises[event] = append(h.adoptedRaises[event], call)
	case original != nil && original.Options == options && bytes.Equal(original.Input, input):
		call.Original = nil
	}
	call.Options, call.Input = options, input
}

// AdoptedRaises returns the recorded calls for an event that have, or have had, an Original.
func (h *History) AdoptedRaises(event string) []*RaiseCall { return h.adoptedRaises[event] }

// Raises returns the recorded calls for an event, from the first one that is not claimed.
func (h *History) Raises(event string) []*RaiseCall {
	for len(h.raises[event]) > 0 && h.raises[event][0].Claimed {
		h.raises[event] = h.raises[event][1:]
	}
	return h.raises[event]
}
