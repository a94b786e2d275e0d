package taskqueue

import (
	"cmp"
	"slices"
)

// Trouble names a task that has failed for good, or whose attempt hangs.
type Trouble struct {
	Number  uint64 `json:"number"`
	ID      string `json:"id"`
	Kind    string `json:"kind"`
	At      int64  `json:"at"`                // when the task failed, or when the attempt was leased, in ms
	Message string `json:"message,omitempty"` // of the failure
}

// MaxTroubles is how many failed tasks a machine names.
const MaxTroubles = 16

// recordFailed remembers a task that has just ended, if it has failed for good. Its own record may be in the
// archive, or gone, when an operator looks.
func (m *Machine[V]) recordFailed(t *Task[V]) {
	if !m.deployRules || !t.HasFailed() {
		return
	}

	failed := Trouble{Number: t.Number, ID: ShortenMessage(t.ID), Kind: t.Kind(), At: m.now}
	if h := t.History(); t.Cause == CauseDeadline {
		failed.Message = "no worker was free before its deadline"
	} else if len(h) > 0 {
		failed.Message = h[len(h)-1].Message
	}

	m.totalFailed++
	if len(m.lastFailed) == MaxTroubles {
		m.lastFailed = slices.Delete(m.lastFailed, 0, 1)
	}
	m.lastFailed = append(m.lastFailed, failed)
}

// ForgetFailure takes a task that is retried or deleted out of Stats.LastFailed.
func (m *Machine[V]) ForgetFailure(t *Task[V]) {
	m.lastFailed = slices.DeleteFunc(m.lastFailed, func(f Trouble) bool { return f.Number == t.Number })
}

// oldestHung returns the hung attempt that was leased first; nil: there is none.
func (d *dispatcher[V]) oldestHung() (oldest *Trouble) {
	if d.hung == 0 {
		return nil
	}

	for _, w := range d.workers {
		for t := w.tasks.first; t != nil; t = t.next {
			if t.condition == Hung && (oldest == nil || cmp.Or(cmp.Compare(t.Since, oldest.At), cmp.Compare(t.Number, oldest.Number)) < 0) {
				oldest = &Trouble{Number: t.Number, ID: t.ID, Kind: t.Kind(), At: t.Since}
			}
		}
	}
	return oldest
}
