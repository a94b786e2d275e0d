package runs

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// Run is one execution of an event on this node. The zero value is ready for Begin.
//
// The handler's goroutine calls Begin, then Do for each plan, then End. A handler may call Do,
// Sleep and AwaitSignal from several goroutines. Reports, timers, acknowledgements of the journal
// and operators' requests arrive on other goroutines.
//
// mu guards the run, all its drives and its durableState. It is held while commands are sent and
// entries are appended, neither of which blocks. It is released while the user's functions compute
// or compare inputs, and before the context of a running handler is cancelled: that calls
// drive.Cancelled, which locks mu. Registry.mu is never held together with mu.
type Run struct {
	// JoiningNode is a node that the run may address before it is a member. It must be set before
	// the first Do.
	JoiningNode *cluster.NodeName

	id    record.RunID
	host  *Host
	event string
	key   string // see Key

	durable *durableState // nil unless the run is durable

	mu             sync.Mutex
	ctx            *runner.Context // of the handler; nil once the run has ended
	plans          []runPlan
	planSpace      [1]runPlan // initial storage of plans
	handlerVersion int        // the version of the handler that began the run
	lastPlanNumber int        // the last number that NextPlanNumber returned
	started        int64      // ns since 1970
	input          []byte
	end            *runEnd       // nil until the run ends; a pointer keeps waiting runs small
	status         *runStatus    // nil until the handler sets one
	changed        chan struct{} // closed at the next change; nil if nobody waits
	version        uint32        // of the run's record; counts the changes
	inputBorrowed  bool          // input points into a received message
	nested         bool          // the run is a step of another run's plan
	cancelled      bool
	hasBranches    bool // First was called
	keepsEffects   bool // see KeepEffectsOnFailure
}

// runPlan is a plan that a run has begun.
type runPlan struct {
	plan  *Plan
	drive *drive // nil once recycled: the steps then hold all that a record needs

	number uint32 // of the plan in a durable run's journal, once drive is nil
}

// journalNumber returns the plan's number in the journal of a durable run.
func (x runPlan) journalNumber() uint32 {
	if x.drive == nil {
		return x.number
	}
	return x.drive.durable.number
}

// runEnd describes how a run ended.
type runEnd struct {
	at      int64 // ns since 1970
	out     []byte
	err     error
	outcome wire.Outcome
}

// ID returns the run's ID.
func (r *Run) ID() record.RunID { return r.id }

// Durable reports whether the run is durable.
func (r *Run) Durable() bool { return r.durable != nil }

// Event returns the name of the run's event.
func (r *Run) Event() string { return r.event }

// Version returns the version of the handler that began the run.
func (r *Run) Version() int { return r.handlerVersion }

// NextPlanNumber returns a number for the next unnamed plan. No number is returned twice.
func (r *Run) NextPlanNumber() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastPlanNumber = max(r.lastPlanNumber, len(r.plans)) + 1
	return r.lastPlanNumber
}

// Do runs a plan in the cluster of h and returns when the plan has settled. The steps must have
// been named. Do returns nil if all steps are OK.
func (r *Run) Do(ctx context.Context, h *Host, p *Plan) *Failure {
	var past *journal.PlanHistory
	var in *branch
	if ds := r.durable; ds == nil {
		r.mu.Lock()
	} else {
		err := ds.enterCall(ctx)
		if err != nil {
			return &Failure{Plan: p.Name, Rollback: p.Rollback, Err: err}
		}

		defer ds.replay.enterPlan()()
		in = ds.beginCall(ctx)
		if past, err = ds.claimPlan(h, p, in); err != nil {
			in.endCall(0)
			r.mu.Unlock()
			_ = ds.cancelIfStopped()
			return &Failure{Plan: p.Name, Rollback: p.Rollback, Err: err}
		}
	}

	if r.plans == nil {
		r.plans = r.planSpace[:0]
	}
	d := newDrive(r, h, p)
	d.beginTrace(ctx)
	d.withheld = ctx.Err() != nil
	r.plans = append(r.plans, runPlan{plan: p, drive: d})
	r.markChanged()
	if past == nil {
		r.markKeys(p)
	}
	if r.durable == nil {
		d.start()
	} else if f := r.beginDurablePlan(ctx, d, past, in); f != nil {
		return f
	} else if past != nil {
		d.noteMissedDeadline(ctx)
	}
	r.mu.Unlock()

	// Cancel the plan when ctx ends. A handler's own context takes a hook, which needs no channel
	// and no timer.
	c, hooked := ctx.(*runner.Context)
	hooked = hooked && c.SetHook(&d.hook)
	var stop func() bool
	if !hooked && ctx.Done() != nil {
		stop = context.AfterFunc(ctx, d.Cancelled)
	}

	r.mu.Lock()
	deadline := d.startDeadlineTimer(ctx)
	d.await()
	d.cancelPending = hooked && !c.ClearHook(&d.hook) || stop != nil && !stop() || deadline != nil && !deadline.Stop()
	f := d.failure(ctx)
	d.observePlan(f)
	if r.durable != nil {
		d.setBlocksHandler(false)
	}
	r.mu.Unlock()

	if r.durable != nil {
		_ = r.durable.cancelIfStopped() // f has the error already
	}
	return f
}

// joining returns the name of JoiningNode, or "" if there is none.
func (r *Run) joining() cluster.NodeName {
	if r.JoiningNode == nil {
		return ""
	}
	return *r.JoiningNode
}

// markChanged increments the version of the run's record and wakes its watchers. It is called with
// mu held.
func (r *Run) markChanged() {
	r.version++
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// nextChange returns a channel that is closed at the next change. It is called with mu held.
func (r *Run) nextChange() <-chan struct{} {
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

// Wait waits until the run has ended and returns its result.
func (r *Run) Wait(ctx context.Context) ([]byte, error) {
	for {
		r.mu.Lock()
		end := r.end
		c := r.nextChange()
		r.mu.Unlock()
		if end != nil {
			return end.out, end.err
		}

		select {
		case <-c:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (r *Run) hasEnded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.end != nil
}

// Cancel cancels the run unless it has ended.
func (r *Run) Cancel() {
	r.mu.Lock()
	ctx := r.ctx
	if ctx != nil {
		if ds := r.durable; ds != nil && ds.stopErr == nil && !ds.released && !r.cancelled {
			ds.unit.Add(&journal.Record{Kind: journal.Stopped})
			ds.flush(time.Now())
		}
		r.cancelled = true
		r.markChanged()
	}
	r.mu.Unlock()

	if ctx != nil {
		ctx.Cancel(context.Canceled)
	}
}

// wakeAll wakes every call of Do, so that it notices that the node has left.
func (r *Run) wakeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.plans {
		if x.drive != nil {
			x.drive.wake.Broadcast() // await checks Host.Stop
		}
	}
	if r.durable != nil {
		r.durable.wake.Broadcast()
	}
}

// Unwind waits until a nested run has ended and rolls its plans back, the last one first and back to a pivot. For its
// result, see keptAfterUndo.
func (r *Run) Unwind(ctx context.Context) (kept []byte, err error) {
	if _, err := r.Wait(ctx); err != nil && ctx.Err() != nil {
		return nil, err
	}

	r.mu.Lock()
	plans, keepsEffects := r.plansAfterPivot(), r.keepsEffects
	r.mu.Unlock()
	for i := len(plans) - 1; i >= 0; i-- {
		d := plans[i].drive // a nested run does not recycle its drives
		if !d.plan.Rollback {
			continue
		}

		done := make(chan struct{})
		if !d.enter() {
			return nil, fault.ErrLeft
		}
		d.settleWaiters = append(d.settleWaiters, done)
		d.effects, d.unwound = d.machine.Unwind(d.effects), true
		d.exit()

		select {
		case <-done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return r.keptAfterUndo(r.host, keepsEffects)
}

// CommandKey returns the key of the command that began the run.
func (r *Run) CommandKey() string {
	key, _, _ := strings.Cut(string(r.id), "#") // a later attempt has the ID key#attempt
	return key
}

// size estimates how many bytes a finished run retains.
func (r *Run) size() int {
	n := 512 + len(r.input)
	if r.end != nil {
		n += len(r.end.out)
	}
	for _, x := range r.plans {
		n += x.plan.Size()
		if x.drive == nil {
			continue
		}
		for i := range x.drive.steps {
			t := &x.drive.steps[i]
			n += len(t.stack) + len(t.message) + len(t.undoError)
		}
	}
	return n
}

// fullyRolledBack reports whether the run has plans and all of them are rolled back.
func (r *Run) fullyRolledBack() bool {
	for _, x := range r.plans {
		if x.drive == nil || !x.drive.machine.RolledBack() || x.drive.mayHaveLeftEffects() {
			return false
		}
	}
	return len(r.plans) > 0
}

// recycleDrives returns the recyclable drives to the pool. The run must have ended and cannot be
// undone any more.
func (r *Run) recycleDrives() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.plans {
		if d := r.plans[i].drive; d.recyclable() {
			if d.durable != nil {
				r.plans[i].number = d.durable.number
			}
			r.plans[i].drive = nil
			d.recycle()
		}
	}
}

// AwaitVersion waits until the version of the run's record is higher than since, but no longer than
// limit.
func (r *Run) AwaitVersion(ctx context.Context, since uint64, limit time.Duration) {
	t := time.NewTimer(limit)
	defer t.Stop()
	for {
		r.mu.Lock()
		newer, w := uint64(r.version) > since, r.nextChange()
		r.mu.Unlock()
		if newer {
			return
		}

		select {
		case <-w:
		case <-t.C:
			return
		case <-ctx.Done():
			return
		case <-r.host.Stop:
			return
		}
	}
}
