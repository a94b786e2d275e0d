package taskqueue

import (
	"iter"
	"strings"
)

// This file has what the host needs to search runs.

// Below yields the tasks whose numbers are below n, the highest first; with n zero, all tasks. The loop must
// not change them.
func (m *Machine[V]) Below(n uint64) iter.Seq[*Task[V]] { return m.byNumber.below(n) }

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
