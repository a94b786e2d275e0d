package journal

import (
	"slices"
	"strings"
)

// changeValue is the prefix, before a kind of change and its identity, for the result of a change with an ID that the
// handler has made outside its run. These records have no place in the order of calls, because release 0.5.0 neither
// writes nor reads them.
const changeValue = "changed by "

// The contents of the ExactValue record that begins a journal. Each journal has one, so they are short.
const (
	refusalMark    = "r" // the handler was refused all other changes outside its run
	allChangesMark = "c" // likewise, and no node of release 0.5.0 could get the run
)

// FirstRecord returns the record that marks a new journal. hasAllChanges says that each owner will record the changes.
func FirstRecord(hasAllChanges bool) *Record {
	mark := refusalMark
	if hasAllChanges {
		mark = allChangesMark
	}
	return &Record{Kind: Value, Name: ExactValue, Input: []byte(mark)}
}

// RefusesRepeats reports whether the journal has begun with FirstRecord.
func (h *History) RefusesRepeats() bool { return h.firstMark != "" }

// The first byte of the recorded result of a change.
const (
	ChangeSucceeded = iota
	ChangeFailed
)

func isSucceededChange(r *Record) bool {
	return strings.HasPrefix(r.Name, changeValue) && len(r.Input) > 0 && r.Input[0] == ChangeSucceeded
}

// A Change is a change with an ID.
type Change struct {
	Kind     string // the method that makes it
	Identity string // tells it from others of its kind; it has no spaces
	What     string // describes it for an operator, without an article
	Work     string // the event or action that it starts, if any
}

func (c Change) key() string { return changeValue + c.Identity + " " + c.Kind }

// Record returns the record of the change.
func (c Change) Record(result []byte) *Record {
	return &Record{Kind: Value, Name: c.key() + "\n" + c.What + "\x00" + c.Work, Input: result}
}

// madeChange is a recorded change that has succeeded.
type madeChange struct {
	key, what, work string
	at              Position
}

// ClaimChange consumes the next recorded result of a change. It returns false if none is left.
func (h *History) ClaimChange(c Change) ([]byte, bool) {
	result, ok := h.Value(c.key())
	if ok {
		h.unclaimedChanges[c.Kind]--
	}
	return result, ok
}

// MayLackRecord reports whether a change without a record may have been made under an owner of release 0.5.0. While a
// recorded change of its kind is left, it is more likely that one with another ID or value.
func (h *History) MayLackRecord(c Change) bool {
	return h.firstMark != allChangesMark && h.unclaimedChanges[c.Kind] == 0
}

// HasChanges reports whether the journal has a change that has succeeded.
func (h *History) HasChanges() bool { return len(h.madeChanges) > 0 }

// SkippedChanges describes the changes before a position that have succeeded, and that the handler has not made again.
func (h *History) SkippedChanges(before Position) (skipped []string) {
	for _, c := range h.madeChanges {
		if c.at < before && len(h.values[c.key]) > 0 {
			skipped = append(skipped, "the "+c.what)
		}
	}
	return skipped
}

// SkippedWork describes a change that has started one of some events or actions, and that the handler has not made again.
// It returns "" if there is none. A change does not count if a recorded call has started the same after it: the handler
// then uses both ways, or an operator has adopted it.
func (h *History) SkippedWork(names []string) string {
	for _, c := range h.madeChanges {
		if c.work == "" || len(h.values[c.key]) == 0 || !slices.Contains(names, c.work) {
			continue
		}
		if !slices.ContainsFunc(h.Calls, func(call *Call) bool { return call.Begin > c.at && call.startsAny(names) }) {
			return "the " + c.what
		}
	}
	return ""
}

// startsAny reports whether a call starts one of some events or actions.
func (c *Call) startsAny(names []string) bool {
	if c.Kind == PlanCall {
		return slices.ContainsFunc(c.Plan.Shape.Steps, func(s Step) bool { return slices.Contains(names, s.Kind) })
	}
	return c.Kind == RaisedCall && slices.Contains(names, c.Key)
}

// addChange notes a Value record if it is that of a change. It returns the name under which the value is filed.
func (h *History) addChange(name string, result []byte) string {
	if !strings.HasPrefix(name, changeValue) {
		return name
	}

	key, what, _ := strings.Cut(name, "\n")
	what, work, _ := strings.Cut(what, "\x00")
	_, kind, _ := strings.Cut(key[len(changeValue):], " ")
	if h.unclaimedChanges == nil {
		h.unclaimedChanges = map[string]int{}
	}
	h.unclaimedChanges[kind]++
	if len(result) > 0 && result[0] == ChangeSucceeded {
		h.madeChanges = append(h.madeChanges, madeChange{key: key, what: what, work: work, at: h.Last})
	}
	return key
}
