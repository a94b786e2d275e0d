package distgear

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/record"
)

// RunID identifies a run. It is an alias, so that a program need not import package record for it.
type RunID = record.RunID

// A Run is one execution of an event, as its handler sees it. It is safe for concurrent use.
type Run struct {
	node  *Node
	inner runs.Run
}

// ID returns the ID of the run.
func (r *Run) ID() record.RunID { return r.inner.ID() }

// Key returns the key that the option [Key] gave the run, or that the run inherited. It is empty if the
// run has none. The run's actions cannot read the key, so pass it in their input if they need it.
func (r *Run) Key() string { return r.inner.Key() }

// Node returns the node that is handling the run.
func (r *Run) Node() *Node { return r.node }

// Version returns the [Event.Version] of the handler that began the run, whichever version handles
// it now. With it a changed handler can serve both the runs in progress and new ones:
//
//	Version: 1,
//	On: func(ctx context.Context, r *distgear.Run, o Order) (Receipt, error) {
//		if r.Version() < 1 {
//			return payThenPack(ctx, r, o) // as before
//		}
//		return packThenPay(ctx, r, o)
//	},
//
// The version is 0 for runs that began before the event had one. It never changes, and a fork
// inherits it. A node whose handler has a lower version than the run leaves the run to other nodes.
func (r *Run) Version() int { return r.inner.Version() }

// Do executes a plan and returns when none of its steps is running any more. It returns nil if all
// steps are OK, and otherwise a [*PlanError] that says which step failed, why, and whether the plan
// was rolled back. For an invalid plan it returns [ErrInvalid] and sends nothing.
//
// When ctx ends, because the run was cancelled or has timed out, no further step starts and running
// steps are cancelled. A plan with Rollback is then undone before Do returns: a rollback ignores
// ctx. An undo that keeps failing is reported as stuck, and is tried slowly until it succeeds or an operator
// decides; see [Node.ResolveUndo].
//
// A durable run whose plan only waits, for a child, a worker or the next attempt, is suspended as in
// [Run.Sleep]. The PlanError then wraps [ErrSuspended], and the handler must return immediately. A plan of a durable
// run may have 250,000 steps and 64 MiB of inputs, and 1 GiB more in inputs above 1 MB; a larger one is invalid.
func (r *Run) Do(ctx context.Context, p *Plan) error {
	n := r.node
	if p.Via != nil {
		n = p.Via
	}
	if p.Name == "" {
		p.inner.Unnamed = true
		p.Name = strconv.Itoa(r.inner.NextPlanNumber())
	}

	if err := p.validate(n, &r.inner); err != nil {
		return err
	}

	p.inner.Name, p.inner.Rollback, p.inner.InputBuffer = p.Name, p.Rollback, p.inputs

	// A suspension is no failure, but programs of earlier releases may assert the type of any such error.
	if f := r.inner.Do(ctx, n.host, &p.inner); f != nil {
		return (*PlanError)(f)
	}
	return nil
}

// Now returns the cluster's time. When the handler of a durable run is called again, each call of
// Now returns what it returned the first time. Calls are matched by their place, as with [Run.Rand].
func (r *Run) Now() time.Time { return r.inner.Now() }

// Rand returns a source of random numbers, which is not safe for concurrent use. When the handler
// of a durable run is called again, it gets the same numbers.
//
// The numbers repeat in the order of the calls, so that order must be the same each time. It is not
// while ranging over a map, or among goroutines: sort the keys, and draw before starting goroutines.
func (r *Run) Rand() *rand.Rand { return r.inner.Rand() }

// Members returns the members of the cluster. When the handler of a durable run is called again,
// each call of Members returns what it returned the first time.
func (r *Run) Members(ctx context.Context) ([]cluster.Member, error) {
	return r.inner.Members(func() (ms []cluster.Member, err error) {
		for m, err := range r.node.Members(ctx) {
			if err != nil {
				return nil, err
			}
			ms = append(ms, m)
		}
		return ms, nil
	})
}

// Sleep waits for d, counted from when the run first reached this call. A later version of the handler can
// extend a sleep that is not over, but not shorten it. A durable run sleeps until the year 2262 at the latest.
//
// A durable run that does nothing but wait for more than a second is suspended, and occupies no
// node. Sleep then returns [ErrSuspended], on which the handler must return immediately. The handler is
// called again when the time has come. [Run.Receive] and [Run.Approve] suspend a run in the same
// way.
//
// A durable run records the deadline of a context when the context is first passed to Sleep, Receive,
// Approve or Do. If the handler is called again before that, [context.WithTimeout] restarts. For
// a deadline that includes earlier waits, count from [Run.Now]:
//
//	limited, cancel := context.WithDeadline(ctx, r.Now().Add(time.Hour))
func (r *Run) Sleep(ctx context.Context, d time.Duration) error { return r.inner.Sleep(ctx, d) }

// Approve waits for the named decision; see [Node.ApproveRun]. The run must be durable, and may be
// suspended as in [Run.Sleep]. Each call is a request of its own, and takes only the decision about that.
func (r *Run) Approve(ctx context.Context, name string) (record.Approval, error) {
	return r.inner.AwaitApproval(ctx, name)
}
