package taskqueue

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine"
)

// longFields are the fields of a task that has a Backoff, or has reported a checkpoint. Hubs below feature level 9
// do not know them, so the host passes neither to the machine before that.
type longFields struct {
	backoff    backoff.Policy
	begun      bool   // an attempt has ended since the task was submitted, or retried by an operator
	began      int64  // when the first of those attempts was leased, ms
	checkpoint string // the value from which the next attempt goes on
}

// long returns the long fields of a task, or nil if it has none.
func (t *Task[V]) long() *longFields {
	if t.rare == nil {
		return nil
	}
	return t.rare.long
}

// Backoff returns the task's policy for pauses between attempts.
func (t *Task[V]) Backoff() backoff.Policy {
	if l := t.long(); l != nil {
		return l.backoff
	}
	return backoff.Policy{}
}

// Checkpoint returns the last value that an attempt has reported as its progress; empty: there is none, or the
// task is OK.
func (t *Task[V]) Checkpoint() string {
	if l := t.long(); l != nil {
		return l.checkpoint
	}
	return ""
}

// SetCheckpoint records the value from which the next attempt of a task goes on. The task has advanced, so the
// workers that it has lost no longer count. With a stale lease SetCheckpoint does nothing.
func (m *Machine[V]) SetCheckpoint(worker machine.Session, l Lease, value string) {
	t := m.FindLeased(worker, l)
	if t == nil {
		return
	}

	rare := t.needRare()
	if rare.long == nil {
		rare.long = &longFields{}
	}
	rare.long.checkpoint = value
	t.ResetLosses()
}

// nextAttemptAt returns when a task is to be tried again after a failure, in ms. ok is false if its Retries or its
// Backoff.Total allow no further attempt.
func (m *Machine[V]) nextAttemptAt(t *Task[V], retryAfter int64) (at int64, ok bool) {
	policy, elapsed := t.Backoff(), int64(0)
	if l := t.long(); l != nil {
		elapsed = m.now - l.began
	}

	// Attempts stops at its highest value, which is no limit for a task that has only a Total.
	if !policy.Allows(int(t.Retries), int(t.Attempts)) || policy.Expired(durations.FromMillis(elapsed), durations.FromMillis(retryAfter)) {
		return 0, false
	}
	if retryAfter > 0 {
		return addTime(m.now, retryAfter), true
	}

	// The machine is pure, so the random part is a function of the task and the attempt.
	pause := backoff.Spread(policy.Ceiling(int(t.Attempts)), scatter(t.Number<<16|uint64(t.Attempts)))
	return addTime(m.now, durations.Millis(policy.Clamp(pause, durations.FromMillis(elapsed)))), true
}

func (w *writer[V]) longFields(l *longFields) {
	w.b = l.backoff.Append(w.b)
	w.bool(l.begun)
	w.uint(uint64(l.began))
	w.text(l.checkpoint)
}

func (r *restorer[V]) longFields() *longFields {
	return &longFields{backoff: backoff.Read(&r.Reader), begun: r.Bool(), began: r.time(), checkpoint: r.Text()}
}

// maxCheckpoint is how many bytes a checkpoint may have in a message: those of wire.MaxProgress, and room to wrap them.
const maxCheckpoint = 17 << 10

// AppendCheckpoint appends the checkpoint of an attempt to a list.
func AppendCheckpoint(b []byte, l Lease, value string) []byte {
	return appendText(AppendLease(b, l), value)
}

// ParseCheckpoints calls f with each element of a list that AppendCheckpoint wrote, in order.
func ParseCheckpoints(b []byte, f func(l Lease, value string)) error {
	r := newReader(b)
	for !r.atEnd() {
		l, value := r.lease(), r.Text()
		if r.Bad() || len(value) > maxCheckpoint {
			return ErrMalformed
		}
		f(l, value)
	}
	return nil
}

// PlacedCheckpoint returns the checkpoint that follows what AppendPlacement wrote, where older nodes do not read.
func PlacedCheckpoint(placement []byte) string {
	for range 2 {
		_, n := binary.Uvarint(placement)
		if n <= 0 {
			return ""
		}
		placement = placement[n:]
	}
	return string(placement)
}
