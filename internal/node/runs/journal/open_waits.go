package journal

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A wait for a signal gets its place in the journal from its result. Until then, a record of openWaitValue stands for it,
// so that a changed handler cannot pass the wait unnoticed.
//
// The record has no counterpart that ends it. Any result for one of its names does, because an owner of release 0.5.0
// ignores the record and writes only the result. If another goroutine still waits for that name, the owner records its
// wait again. So the journal may lack an open wait for a moment, but it never shows a wait that has ended.

// openWaitValue names the Value record that holds the names of an open wait, separated by NUL.
const openWaitValue = "waiting for"

// openWait is a wait for a signal that has begun and has no result.
type openWait struct {
	names   []string
	begin   Position
	beganAt int64 // ns since 1970
}

// IsOpenWait reports whether the call is a wait for a signal that has no result.
func (c *Call) IsOpenWait() bool { return c.Kind == SignalCall && c.End == 0 }

// BeginWait returns the record of an open wait for some signals, or nil if the journal has one already.
func (h *History) BeginWait(names []string) *Record {
	joined := strings.Join(names, "\x00")
	if h.openWaits[joined] != nil {
		return nil
	}

	h.addOpenWait(joined)
	return &Record{Kind: Value, Name: openWaitValue, Input: []byte(joined)}
}

func (h *History) addOpenWait(joined string) {
	if h.openWaits == nil {
		h.openWaits = map[string]*openWait{}
	}
	h.openWaits[joined] = &openWait{names: strings.Split(joined, "\x00"), begin: h.Last, beganAt: h.lastAt}
}

// EndWaits notes that the journal has got a result for a signal, which ends the records of all open waits for it.
func (h *History) EndWaits(signal string) {
	maps.DeleteFunc(h.openWaits, func(_ string, w *openWait) bool { return slices.Contains(w.names, signal) })
}

// EndedWaits returns the recorded results of the waits for a signal, in their order.
func (h *History) EndedWaits(signal string) (ended []*SignalWait) {
	for _, c := range h.byKey[SignalKey(signal)].all {
		if !c.IsOpenWait() {
			ended = append(ended, c.Signal)
		}
	}
	return ended
}

// fileOpenWaits adds the waits that are open at the end of the journal to its calls.
func (h *History) fileOpenWaits() {
	if len(h.openWaits) == 0 {
		return
	}

	for _, open := range h.openWaits {
		w := &SignalWait{Name: open.names[0]}
		w.Call = Call{Kind: SignalCall, Key: SignalKey(w.Name), Begin: open.begin, BeganAt: open.beganAt, Signal: w}
		h.Calls = append(h.Calls, &w.Call)
		h.fileByKey(&w.Call)
	}
	slices.SortStableFunc(h.Calls, func(a, b *Call) int { return cmp.Compare(a.Begin, b.Begin) })
}
