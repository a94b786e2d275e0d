package taskqueue

import "github.com/distgear/distgear/internal/base/backoff"

// MaxTime bounds all times, in ms. It is beyond the year 30000.
const MaxTime = 1 << 50

// Spec is what a submitter says about a task. Times are in ms, by the clock that the machine's host
// uses.
type Spec struct {
	// ID finds the task, and recognizes it when it is submitted again. A task without an ID cannot be
	// found, and is forgotten at its end.
	ID   string
	Kind string // the name of the action; not empty

	// Key is what limits per key, fairness and preferred workers go by. Tasks without one take turns
	// with the keys, but have no limit per key and no preferred worker.
	Key        string
	Labels     string // the worker must have them: "k=v" sorted, joined by newlines
	Batch      string // the batch that the task belongs to: see Machine.WatchBatch
	Priority   int8   // higher first
	Idempotent bool
	Retries    uint16 // further attempts after a failure
	Timeout    uint32 // of an attempt once it runs, ms; the worker applies it
	NotBefore  int64  // 0: now
	Deadline   int64  // a task that has no worker by then is never run; 0: none
	Retain     int64  // how long the result is kept, ms; 0: as long as Limits say
	Size       uint32 // bytes that the task takes at a worker: see Offer.Bytes

	Backoff backoff.Policy // the pauses between attempts, and their time in all

	// FixedTimeout says that no worker lengthens Timeout: see timeouts.go. AppendSpec leaves it out.
	FixedTimeout bool

	// Sums are those of the input, if the submitter has chosen the ID. AppendSpec leaves them out.
	Sums Sums
}

// How long the texts of a Spec may be, in bytes.
const (
	maxText   = 512
	maxLabels = 4096
)

// MaxID is how long an ID may be after KeepAll, in bytes. The ID of a child run begins with its parent's,
// so this is room for about two thousand levels.
const MaxID = 32 << 10

func (m *Machine[V]) longestID() int {
	if m.keepsAll {
		return MaxID
	}
	return maxText
}

// validate returns ErrInvalid if no task can have the spec.
func (s *Spec) validate(longestID int) error {
	if s.Kind == "" || len(s.ID) > longestID || len(s.Labels) > maxLabels {
		return ErrInvalid
	}

	for _, text := range [...]string{s.Kind, s.Key, s.Batch} {
		if len(text) > maxText {
			return ErrInvalid
		}
	}
	for _, at := range [...]int64{s.NotBefore, s.Deadline, s.Retain} {
		if !validTime(at) {
			return ErrInvalid
		}
	}
	return nil
}

func validTime(at int64) bool { return at >= 0 && at <= MaxTime }
