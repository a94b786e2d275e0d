package journal

import (
	"math"
	"strings"
)

// What follows DeadlineValue in the name of a record.
const (
	// WithinPrefix precedes the signal of a wait that has a limit of its own. SignalValue precedes it for the deadline of a context.
	WithinPrefix = "message "
	// movedPrefix precedes the call whose latest deadline the record replaces.
	movedPrefix = "moved "
)

// MoveDeadline returns the record that replaces the latest deadline of a call.
func MoveDeadline(call string, deadline []byte) *Record {
	return &Record{Kind: Value, Name: DeadlineValue + movedPrefix + call, Input: deadline}
}

// addDeadline notes the position of the deadline of a wait for a signal. It applies a record of MoveDeadline, and reports
// whether it was one.
func (h *History) addDeadline(name string, v []byte) (moved bool) {
	call, ok := strings.CutPrefix(name, DeadlineValue)
	if !ok {
		return false
	}

	call, moved = strings.CutPrefix(call, movedPrefix)
	if recorded := h.values[DeadlineValue+call]; moved && len(recorded) > 0 {
		recorded[len(recorded)-1] = v
	}
	if strings.HasPrefix(call, SignalValue) || strings.HasPrefix(call, WithinPrefix) {
		if h.openDeadlines == nil {
			h.openDeadlines = map[string]Position{}
		}
		h.openDeadlines[call] = h.Last
	}
	return moved
}

// closeDeadlines notes that a wait for a signal has ended.
func (h *History) closeDeadlines(signal string) {
	delete(h.openDeadlines, SignalValue+signal)
	delete(h.openDeadlines, WithinPrefix+signal)
}

// FirstOpenDeadline returns the position of the earliest deadline of a wait for a signal that has not ended, or a position
// beyond all others.
func (h *History) FirstOpenDeadline() Position {
	first := Position(math.MaxInt)
	for _, at := range h.openDeadlines {
		first = min(first, at)
	}
	return first
}

// IsOpenDeadlineBefore reports whether the deadline that Value has just returned for a call is that of a wait which has not
// ended, and was recorded before a position.
func (h *History) IsOpenDeadlineBefore(call string, p Position) bool {
	at, open := h.openDeadlines[call]
	return open && at < p && len(h.values[DeadlineValue+call]) == 0
}
