package taskqueue

import (
	"iter"
	"strings"
)

// This file has what the host needs to search runs.

// Below yields the tasks whose numbers are below n, the highest first; with n zero, all tasks. The loop must
// not change them.
func (m *Machine[V]) Below(n uint64) iter.Seq[*Task[V]] { return m.byNumber.below(n) }

// NumberAt returns a number such that exactly the tasks below it were submitted before a time, in ms. It relies on
// the clock, which never goes back: a task with a higher number was not submitted earlier. That does not hold if the
// host gives numbers itself: see AddEndedOutside.
func (m *Machine[V]) NumberAt(submitted int64) uint64 {
	low, high := uint64(1), m.lastNumber+1
	for low < high {
		middle := high - (high-low)/2
		if t := m.highestBelow(middle); t == nil || t.Submitted < submitted {
			low = middle
		} else {
			high = t.Number
		}
	}
	return low
}

func (m *Machine[V]) highestBelow(n uint64) *Task[V] {
	for t := range m.byNumber.below(n) {
		return t
	}
	return nil
}

// MayHave reports whether a task may match a Filter.State.
func (m *Machine[V]) MayHave(state string) bool {
	switch state {
	case "delayed":
		return m.counts[Delayed] > 0
	case "ready":
		return m.counts[Ready] > 0
	case "leased":
		return m.counts[Leased] > 0
	case "parked":
		return m.counts[Parked] > 0
	case "ended", "ok", "failed", "cancelled", "late", NotOK:
		return m.counts[Ended] > 0
	}
	return true
}

// Schedule returns the name of the schedule that has submitted the task, or "". The ID tells: a caller may
// choose one like that of a scheduled task, but then it is not generated.
func (t *Task[V]) Schedule() string {
	id, extra := strings.CutSuffix(t.ID, "-now") // see RunNowID
	if !extra && !t.Generated {
		return ""
	}

	at := strings.LastIndexByte(id, '@')
	if at <= 0 || at == len(id)-1 || strings.Trim(id[at+1:], "0123456789") != "" {
		return ""
	}
	return id[:at]
}
