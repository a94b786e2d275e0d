package taskqueue

import (
	"slices"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine"
)

// State is where a task stands; the package comment has the transitions. A task that waits for room
// in a full executor has the state 0, or Delayed if its time has not come.
type State uint8

// The states.
const (
	Delayed State = 1 + iota // its time has not come, or it waits before another attempt
	Ready
	Leased
	Parked // it waits for an operator
	Ended
)

// Outcome is the outcome of an attempt, and of a task. The numbers are those of wire.Outcome.
type Outcome uint8

// The outcomes.
const (
	Unknown Outcome = iota
	OK
	Clean // it failed without effects
	Dirty // it failed and may have had effects
	NeverRan
)

// Cause is why a task ended or was parked.
type Cause uint8

// The causes.
const (
	CauseReported      Cause = iota // its last report: see the outcome
	CauseCancelled                  // it was cancelled
	CauseDeadline                   // its deadline passed before a worker had it
	CauseWorkerLost                 // parked: its worker was lost, and it is not idempotent
	CauseTooManyLosses              // parked: MaxLosses workers were lost with it: see suspects.go
	CauseRequested                  // parked or ended because an operator or its worker asked for it: see Task.Reason
)

// Task is a task as the machine keeps it. The host allocates it as a zero value, alone or in a
// struct of its own, and only reads it once it is submitted.
type Task[V any] struct {
	Number uint64 // in this executor; it grows from each task to the next. 0: the task waits for room
	ID     string
	val    V // see Value

	Epoch    uint32 // of the latest lease; 0: there was none
	Size     uint32 // Spec.Size
	Timeout  uint32 // Spec.Timeout
	Attempts uint16 // those that count for Retries: attempts with a report
	Retries  uint16
	State    State
	Outcome  Outcome // of the last attempt; of the task once it is Ended or Parked
	Cause    Cause   // once the task is Ended or Parked

	// Generated says that the caller did not choose the ID, and so will not submit it again.
	Generated bool

	FixedTimeout bool // Spec.FixedTimeout

	losses   uint8 // workers that were lost with the task
	request  leaseRequest
	shelving shelfFlags

	Submitted int64 // ms
	Since     int64 // when the task came into its state, ms; of a delayed one, until when it waits

	watcher machine.Session // the first session that watches the task; 0: none
	rare    *rareFields[V]  // nil: they are all zero

	dispatched[V]
}

// Lease names an attempt: the task, and which of its leases it is. Only the task's latest lease is
// current; others are stale.
type Lease struct {
	Number uint64 // Task.Number
	Epoch  uint32 // counts the leases of the task, from 1
}

// leaseRequest is what a worker was asked to do with a leased task.
type leaseRequest uint8

const (
	cancelRequested leaseRequest = 1 << iota // the worker's report ends the task
	parkRequested                            // the worker's report parks the task, unless it is OK
)

// rareFields are the fields that most tasks do not need.
type rareFields[V any] struct {
	batch     *batch[V] // the batch that waits for the task's end; nil: none
	batchName string
	deadline  int64
	retain    int64             // Spec.Retain
	watchers  []machine.Session // besides Task.watcher
	history   []Attempt

	sums   Sums // Spec.Sums
	marked bool // the idempotency key has the first of sums: see keepsKey

	failure V // of the last failed report
	failed  bool

	retainFailed int64 // takes the place of retain while the task has failed for good; 0: it does not

	done, total int64 // progress
	reason      string
	long        *longFields // nil: they are all zero
}

// needRare returns the rare fields of a task, which it allocates if there are none yet.
func (t *Task[V]) needRare() *rareFields[V] {
	if t.rare == nil {
		t.rare = &rareFields[V]{}
	}
	return t.rare
}

// Kind returns the name of the task's action.
func (t *Task[V]) Kind() string { return t.lane.class.Kind }

// Labels returns the labels that a worker must have to run the task: see Spec.
func (t *Task[V]) Labels() string {
	labels, _ := splitRefusals(t.lane.class.Labels)
	return labels
}

// Idempotent reports whether the task may be run again after an attempt whose outcome is not known.
func (t *Task[V]) Idempotent() bool { return t.lane.class.Idempotent }

// Key returns the task's key; empty: it has none.
func (t *Task[V]) Key() string { return t.lane.keyName() }

// Priority returns the task's priority.
func (t *Task[V]) Priority() int8 { return t.lane.flow.rank.priority() }

// Depth returns how deeply the task is nested: see nesting.go.
func (t *Task[V]) Depth() uint8 { return t.lane.flow.rank.depth() }

// Part returns the Part.Number of the worker that has the task leased; 0: none.
func (t *Task[V]) Part() uint32 {
	if t.worker == nil {
		return 0
	}
	return t.worker.part
}

// Worker returns the session that has the task leased; 0: none.
func (t *Task[V]) Worker() machine.Session {
	if t.worker == nil {
		return 0
	}
	return t.worker.main.session
}

// Batch returns the name of the task's batch; empty: it has none.
func (t *Task[V]) Batch() string {
	if t.rare == nil || t.Trace() != "" {
		return ""
	}
	return t.rare.batchName
}

// Deadline returns the task's deadline, in ms; 0: it has none.
func (t *Task[V]) Deadline() int64 {
	if t.rare == nil {
		return 0
	}
	return t.rare.deadline
}

// Failure returns the value of the last failed report; ok is false if there was none.
func (t *Task[V]) Failure() (v V, ok bool) {
	if t.rare == nil || !t.rare.failed {
		return v, false
	}
	return t.rare.failure, true
}

// Reason returns why the task was parked or ended on request.
func (t *Task[V]) Reason() string {
	if t.rare == nil {
		return ""
	}
	return t.rare.reason
}

// Progress returns the progress that the task's worker reported last.
func (t *Task[V]) Progress() (done, total int64) {
	if t.rare == nil {
		return 0, 0
	}
	return t.rare.done, t.rare.total
}

// HasFailed reports whether a task has failed for good, or has missed its deadline. One that was cancelled has not.
func (t *Task[V]) HasFailed() bool {
	return t.State == Ended && t.Outcome != OK && t.Cause != CauseCancelled
}

// SetValue replaces the value of a task that has ended, in a machine that has no shelf and takes no snapshots.
func (t *Task[V]) SetValue(v V) { t.val = v }

// ResetLosses forgets the workers that were lost with the task, because its present worker makes
// progress.
func (t *Task[V]) ResetLosses() { t.losses = 0 }

// Attempt is a lease of a task that is over.
type Attempt struct {
	Worker  machine.Session
	Began   int64 // ms
	Ended   int64 // ms
	Outcome Outcome
	Lost    bool   // the worker was lost or quiet
	Message string // of the error; of a lost attempt the name of the worker's node, if it is known
}

// maxHistory is how many attempts of a task are kept.
const maxHistory = 16

// History returns the task's last attempts that failed, were lost or undid a run, at most 16,
// oldest first. The caller must not keep the slice.
func (t *Task[V]) History() []Attempt {
	if t.rare == nil {
		return nil
	}
	return t.rare.history
}

// recordAttempt adds the attempt of the task's present lease to its history.
func (m *Machine[V]) recordAttempt(t *Task[V], o Outcome, lost bool, message string) {
	r := t.needRare()
	if l := r.long; l != nil && !l.begun {
		l.begun, l.began = true, t.Since
	}

	if len(r.history) == maxHistory {
		r.history = slices.Delete(r.history, 0, 1)
	}
	r.history = append(r.history, Attempt{
		Worker: t.Worker(), Began: t.Since, Ended: m.now, Outcome: o, Lost: lost, Message: ShortenMessage(message),
	})
}

// lastOutcome returns the outcome of the last attempt in the history; NeverRan if there is none.
func (t *Task[V]) lastOutcome() Outcome {
	if t.rare == nil || len(t.rare.history) == 0 {
		return NeverRan
	}
	return t.rare.history[len(t.rare.history)-1].Outcome
}

// deadlinePassed reports whether a task has a deadline that is over.
func (m *Machine[V]) deadlinePassed(t *Task[V]) bool {
	return t.rare != nil && t.rare.deadline != 0 && t.rare.deadline <= m.now
}

// StateName returns the task's state as people see it: the name of the state, and of an ended task what
// became of it.
func (t *Task[V]) StateName() string {
	switch t.State {
	case Delayed:
		return "delayed"
	case Ready:
		return "ready"
	case Leased:
		return "leased"
	case Parked:
		return "parked"
	case Ended:
	default:
		return "in line"
	}

	switch {
	case t.Outcome == OK:
		return "ok"
	case t.Cause == CauseCancelled:
		return "cancelled"
	case t.Cause == CauseDeadline:
		return "late"
	default:
		return "failed"
	}
}

// StateNames returns the names that Filter.State can have: those of StateName, and "ended" for all
// ended tasks.
func StateNames() []string {
	return []string{"delayed", "ready", "leased", "parked", "ok", "failed", "cancelled", "late", "ended"}
}

// maxMessage is how many bytes of a message are kept.
const maxMessage = 200

// MinShortened is how many bytes ShortenMessage leaves at least of a text that it cuts: a character
// has up to four.
const MinShortened = maxMessage - 3

// ShortenMessage returns the beginning of a text, at most 200 bytes and no part of a character.
func ShortenMessage(s string) string {
	if len(s) <= maxMessage || len(s) <= 2*maxMessage && sealed.IsText(s) { // it was shortened before it was sealed
		return s
	}
	n := maxMessage
	for n > maxMessage-4 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}
