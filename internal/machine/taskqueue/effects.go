package taskqueue

import (
	"github.com/distgear/distgear/internal/machine"
)

// Code says what an Effect asks for or reports. The numbers cross the network.
type Code uint8

// The codes.
const (
	// To a worker.
	StartTask   Code = 1 + iota // run Task under Lease
	RecallLease                 // return Lease if the task has not started; DeclineRecalls otherwise
	StopTask                    // cancel the attempt under Lease and report it, although the lease may be over

	// To a session that watches a task.
	TaskFinished   // Task has ended, or was parked: see its State
	TaskProgressed // see Task.Progress

	// To a submitter.
	SubmissionAccepted // all tasks of the submission that waited for room are accepted
	TaskRefused        // the task with the ID Text was not accepted: see Err

	// To any session that can read timetables, which the host picks: To is empty.
	AskNextTime // the answer is the first time of Schedule after its AskedAfter: see Machine.SetNextTime

	// To a session that watches a batch.
	BatchFinished // all tasks of the batch Text have ended; OK and Failed count them

	// To the host itself, after ObserveMoves.
	TaskMoved // Task has moved as Text says; To is its worker

	// To a task that submits.
	SubmissionWaits // a submission with SubmitOptions.Depth has begun to wait for room
)

// The texts of TaskMoved. They are those of lifecycle events.
const (
	MoveAccepted  = "accepted"
	MoveOwned     = "owned"
	MoveSuspended = "suspended"
	MoveOwnerLost = "owner gone"
	MoveParked    = "parked"
	MoveFinished  = "finished"
)

// Effect is a message that the host sends, or something it does itself. Effects for a session that
// has ended are appended all the same; the host drops them.
type Effect[V any] struct {
	Code        Code
	Lease       Lease // of StartTask, RecallLease and StopTask
	To          machine.Who
	Task        *Task[V] // valid until the next operation
	*Details[V]          // of TaskRefused, AskNextTime, BatchFinished and TaskMoved; otherwise nil
}

// Details are the fields that only some effects have.
type Details[V any] struct {
	Text     string
	Err      error
	OK       int
	Failed   int
	Schedule *Schedule[V]
	Turn     int64 // of AskNextTime: how many sessions were asked before without an answer
}

// Out collects effects. The zero value is empty.
type Out[V any] struct{ Effects []Effect[V] }

// Reset empties o and keeps its memory.
func (o *Out[V]) Reset() {
	clear(o.Effects)
	o.Effects = o.Effects[:0]
}

// add appends an effect about a task and its latest lease.
func (o *Out[V]) add(code Code, to machine.Session, t *Task[V]) {
	o.Effects = append(o.Effects, Effect[V]{
		Code: code, To: machine.Who{Session: to}, Task: t, Lease: Lease{Number: t.Number, Epoch: t.Epoch},
	})
}

// addDetails appends an effect that has details.
func (o *Out[V]) addDetails(code Code, to machine.Who, d Details[V]) {
	o.Effects = append(o.Effects, Effect[V]{Code: code, To: to, Details: &d})
}

func (o *Out[V]) addMove(t *Task[V], worker machine.Session, move string) {
	o.Effects = append(o.Effects, Effect[V]{
		Code: TaskMoved, To: machine.Who{Session: worker}, Task: t, Details: &Details[V]{Text: move},
	})
}

// refuse tells a submitter that the machine has not accepted one of its tasks.
func (o *Out[V]) refuse(submitter machine.Who, id string, err error) {
	o.addDetails(TaskRefused, submitter, Details[V]{Text: id, Err: err})
}

// ObserveMoves sets whether the host wants TaskMoved effects. It is not part of the state.
func (m *Machine[V]) ObserveMoves(on bool) { m.observed = on }

// reportMove appends a TaskMoved effect, if the host wants them. worker is the task's worker, or
// was until now.
func (m *Machine[V]) reportMove(out *Out[V], t *Task[V], worker machine.Session, move string) {
	if m.observed {
		out.addMove(t, worker, move)
	}
}
