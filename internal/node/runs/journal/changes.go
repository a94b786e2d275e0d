package journal

import "strings"

// changeValue is the prefix, before a kind of change and its identity, for the result of a change with an ID that the
// handler has made outside its run. These records have no place in the order of calls, because release 0.5.0 neither
// writes nor reads them.
const changeValue = "changed by "

// refusalMark is the content of the ExactValue record of a journal whose handler was refused all other changes outside
// its run.
const refusalMark = "r" // each journal has it

// FirstRecord returns the record that marks a new journal.
func FirstRecord() *Record { return &Record{Kind: Value, Name: ExactValue, Input: []byte(refusalMark)} }

// RefusesRepeats reports whether the journal has begun with FirstRecord.
func (h *History) RefusesRepeats() bool { return h.refusesRepeats }

// The first byte of the recorded result of a change.
const (
	ChangeSucceeded = iota
	ChangeFailed
)

func isSucceededChange(r *Record) bool {
	return strings.HasPrefix(r.Name, changeValue) && len(r.Input) > 0 && r.Input[0] == ChangeSucceeded
}

// ChangeRecord returns the record of a change. identity has no spaces.
func ChangeRecord(kind, identity string, result []byte) *Record {
	return &Record{Kind: Value, Name: changeValue + identity + " " + kind, Input: result}
}

// ClaimChange consumes the next recorded result of a change. It returns false if none is left.
func (h *History) ClaimChange(kind, identity string) ([]byte, bool) {
	result, ok := h.Value(changeValue + identity + " " + kind)
	if ok {
		h.unclaimedChanges[kind]--
	}
	return result, ok
}

// HasUnclaimedChange reports whether the handler has yet to make a recorded change of a kind.
func (h *History) HasUnclaimedChange(kind string) bool { return h.unclaimedChanges[kind] > 0 }

// countChange counts a Value record if it is that of a change.
func (h *History) countChange(name string) {
	rest, ok := strings.CutPrefix(name, changeValue)
	if !ok {
		return
	}

	if h.unclaimedChanges == nil {
		h.unclaimedChanges = map[string]int{}
	}
	_, kind, _ := strings.Cut(rest, " ")
	h.unclaimedChanges[kind]++
}
