package tasks

import (
	"context"
	"fmt"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Attempt is one run of a task at a Worker, and the context that its action gets. Actions may keep
// their context, so an Attempt is never reused. The queue sets the exported fields before
// Worker.Enqueue and does not change them afterwards.
type Attempt struct {
	*runner.Context        // cancelled when the attempt shall stop; its CommandKey is the task's idempotency key
	Kind            string // the action
	Number          uint32 // of the attempt, from 1
	Timeout         uint32 // ms it may run; 0: no bound
	From            string // the node that queued the task
	Input           []byte // encoded
	Reporter        Reporter

	name        taskName // of the task
	epoch       uint32   // of the lease
	job         *Job     // instead of Input: a task of this process
	trace       *string  // the submitter's trace context; nil: none. A pointer keeps jobs small
	worker      *Worker
	state       uint8 // under Worker.mu
	bypassed    bool  // under Worker.mu: the queue's machine does not know the task
	resultInJob bool  // the result is in job, not encoded in the report

	depth   uint8                  // of the task when it was leased: see nesting.go
	late    bool                   // its worker was closed when the attempt came
	lending bool                   // under Worker.mu: it is counted in Worker.lent
	family  atomic.Pointer[family] // nil until the attempt submits or waits
	hung    atomic.Bool
	over    atomic.Bool // its action has returned
}

// Reporter receives the progress and the outcome of an Attempt. Its methods must not block.
type Reporter interface {
	// HandleReport is called once when the attempt has ended or was given back (see isGivenBack),
	// but not if it was withdrawn. rep is valid only during the call.
	HandleReport(a *Attempt, rep *wire.Report)
	// progressRoute is called when the action first uses its progress.
	progressRoute(a *Attempt) runner.ProgressRoute
	// HandleCondition is called when the attempt's condition may have changed.
	HandleCondition(a *Attempt)

	// ownQueue returns the queue that has leased the attempt; nil if that is at another node.
	ownQueue() nestingQueue
}

// The states of an Attempt.
const (
	attemptQueued uint8 = 1 + iota
	attemptStarted
	attemptWithdrawn
)

// taskName identifies a task that has no ID, by the process that queued it and its number there.
type taskName struct{ origin, number uint64 }

// String returns the name as users see it.
func (n taskName) String() string {
	if n.number == 0 {
		return ""
	}
	return strconv.FormatUint(n.origin, 36) + "." + strconv.FormatUint(n.number, 36)
}

// SetLease sets the lease and the process that has granted it. It comes before Worker.Enqueue.
func (a *Attempt) SetLease(origin uint64, l taskqueue.Lease) {
	a.name, a.epoch = taskName{origin, l.Number}, l.Epoch
}

// Lease returns the lease that SetLease has set.
func (a *Attempt) Lease() taskqueue.Lease {
	return taskqueue.Lease{Number: a.name.number, Epoch: a.epoch}
}

// Name returns the generated name of the task.
func (a *Attempt) Name() string { return a.name.String() }

// Origin returns the life of the node whose FastQueue has the task, or 0 for a durable task.
func (a *Attempt) Origin() uint64 { return a.name.origin }

type attemptKey struct{}

// AttemptOf returns the attempt that ctx belongs to, or nil.
func AttemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// Value implements context.Context.
func (a *Attempt) Value(key any) any {
	switch key.(type) {
	case attemptKey:
		return a
	case runner.Key:
		if a.CommandKey == "" {
			return a.name.String()
		}
	}
	return a.Context.Value(key)
}

// ProgressRoute implements runner.ProgressSource.
func (a *Attempt) ProgressRoute() runner.ProgressRoute { return a.Reporter.progressRoute(a) }

var errGivenBack = fmt.Errorf("%w: the worker gave the task back", fault.ErrLeft)

// givenBackReport returns the report of an attempt that did not start, through no fault of its task.
func givenBackReport() wire.Report { return fault.NeverRan(errGivenBack, fault.Refused) }

// giveBack reports attempts as given back. It is called without a lock.
func giveBack(attempts []*Attempt) {
	for _, a := range attempts {
		rep := givenBackReport()
		a.Reporter.HandleReport(a, &rep)
	}
}

// isGivenBack reports whether the attempt did not start and the task may be leased again at once.
func isGivenBack(rep *wire.Report) bool {
	return rep.Outcome == wire.NeverRan && rep.Error != nil && rep.Error.Flags&fault.Refused != 0 && !fault.IsMisfit(rep)
}

// run runs the attempt's action on the calling goroutine, and returns its report.
func (a *Attempt) run(w *Worker, now time.Time) wire.Report {
	if a.From != w.node.Name && !w.node.LeaseValid() { // checked first: the lapse also cancels waiting attempts
		return fault.NeverRan(fmt.Errorf("%w: its session with the hub has lapsed", fault.ErrNoNode), fault.Refused)
	}
	if a.Cancelled() != nil {
		return fault.NeverRan(fault.ErrCancelled, fault.Cancelled)
	}

	h := w.actions[a.Kind]
	if h == nil && w.anyAction && a.job != nil {
		h = a.job.handler
	}
	if h == nil {
		return fault.NeverRan(fault.CleanPermanent(fmt.Errorf("%w: it does not work on %q: name the action in its Work", fault.ErrNoNode, a.Kind)), 0)
	}

	if w.node.HasLimits != nil && w.node.HasLimits(h) {
		return a.runLimited(w, h)
	}
	return a.runHandler(w, h, now, nil)
}

// runHandler is the rest of run. permit is nil unless the action has limits.
func (a *Attempt) runHandler(w *Worker, h any, now time.Time, permit nodeapi.Permit) wire.Report {
	if a.Timeout > 0 {
		a.SetDeadline(now.Add(durations.FromMillis(int64(a.Timeout))))
	}
	if a.job == nil {
		return a.serveEncoded(w, h, a.Input)
	}

	// A task of this process needs no encoding, unless a middleware or another handler takes it.
	if h == a.job.handler && !w.node.Wrapped && !a.job.isNoted() {
		if err := begin(permit); err != nil {
			return w.node.FailureReport(a.Context, err)
		}
		a.resultInJob = true
		if err := a.callDirectly(); err != nil {
			return w.node.FailureReport(a.Context, err)
		}
		return wire.Report{Outcome: wire.OK, Over: true}
	}

	in, err := a.job.AppendInput(nil)
	if err != nil {
		return fault.NeverRan(fault.CleanPermanent(err), 0)
	}
	return a.serveEncoded(w, h, in)
}

// serveEncoded runs the action on an encoded input, through the node's middleware.
func (a *Attempt) serveEncoded(w *Worker, h any, in []byte) wire.Report {
	key, _ := a.Value(runner.Key{}).(string)
	_, isDurable := a.Reporter.(*durableAttempt)
	return w.node.Serve(a, a.Context, h, &wire.Command{Kind: a.Kind, Key: key, Attempt: a.Number, Input: in}, a.From, isDurable || a.job != nil && a.job.isNoted())
}

// callDirectly runs the action on the job's own values. It does not return if the action ends the
// goroutine.
func (a *Attempt) callDirectly() (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fault.Recovered(v, debug.Stack())
		}
	}()
	return a.job.body.Do(a)
}
