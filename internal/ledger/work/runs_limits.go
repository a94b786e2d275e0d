package work

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The limits of an event are the gate of its kind in the queue of the runs. Those of an action are in another
// executor (tickets.go). This file also has what the two executors do to each other.

// limitState is the part of an Executor that concerns limits.
type limitState struct {
	tickets      *ticketIndex  // nil unless the executor is proto.LimitsExecutor
	releasedRuns []releasedRun // by this call; the tickets that they do not want are to be dropped
	pausedDrops  int           // by the calls that the outermost NotifyOtherExecutor has caused
}

// maxPausedDrops is how many paused runs lose their tickets in one entry. Each drop gives leave to the next ticket,
// which may be that of a paused run too. The others lose them at the next tick.
const maxPausedDrops = 256

// releasedRun is a run that has ended or is paused, or whose owner has suspended or parked it.
type releasedRun struct {
	number uint64
	epoch  uint32 // of that owner's lease
	ended  bool
	paused bool
}

// declareEvents records the limits that came with an offer, and returns the list of retentions that follows them.
// An event that has only a retention has no limits at this session.
func (x *Executor) declareEvents(c *Call) (retentions []byte) {
	if !x.queue.UsesGates() || c.Op.B > uint64(len(c.Op.Key)) {
		return c.Op.Key
	}

	retentions = c.Op.Key[c.Op.B:]
	limited, err := taskqueue.ParseKindGates(c.Op.Key[:c.Op.B])
	events, ok := runlog.ParseRetentions(retentions)
	if err != nil || !ok {
		return retentions
	}

	gates := map[string]taskqueue.Gate{}
	for _, g := range limited {
		gates[g.Kind] = g.Gate
	}
	for _, e := range events {
		x.queue.DeclareGate(c.By, e.Kind, gates[e.Kind])
	}
	return retentions
}

// nestInAncestor lets a child work in the place of an ancestor of the same event. Otherwise the ancestors could
// take all places, and wait for their children for ever.
func (x *Executor) nestInAncestor(how *taskqueue.SubmitOptions) {
	if !x.queue.UsesGates() || len(x.items) != 1 {
		return
	}
	spec := &x.items[0].Spec
	if _, isChild := rootOf(spec.ID); !isChild {
		return
	}
	if known := x.queue.Find(spec.ID); known != nil && !known.IsBeforeGate() { // a retry puts a known child before its gate again
		return
	}

	for id := range ancestorIDs(spec.ID) {
		if t := x.queue.Find(id); t != nil && t.State != taskqueue.Ended && t.Kind() == spec.Kind {
			how.Depth, how.Awaited = 1, true
			if how.SharesKey = t.Key() == spec.Key; how.SharesKey || spec.Key == "" {
				return
			}
		}
	}
}

// noteForLimits records what an entry means for limits: the run has started, unless the entry only gives the lease back.
// If the run waits now, its owner has asked for all the tickets that it wants.
func (x *Executor) noteForLimits(t *task, e *runlog.Entry) {
	waits := e.Reason == runlog.Parked || e.Reason == runlog.Suspended && (len(e.Signals) > 0 || e.WakeIn != 0)
	if waits || e.Reason != runlog.Suspended || len(e.Unit) > 0 {
		x.queue.MarkStarted(&x.out, t)
	}
	if waits && x.queue.UsesGates() {
		x.releasedRuns = append(x.releasedRuns, releasedRun{number: t.Number, epoch: e.Lease.Epoch})
	}
}

// handleStarted handles proto.RunsStarted.
func (x *Executor) handleStarted(c *Call) {
	if t := x.queue.FindNumber(c.Op.B); t != nil && t.Worker() == c.By {
		x.queue.MarkStarted(&x.out, t)
	}
}

// isLifted reports whether an action has handlers, of which none has limits.
func isLifted(kind string, serves func(kind string, labels []string) bool) bool {
	return serves(kind, nil) && !serves(runlog.LimitedPrefix+kind, nil)
}

// isLimitOver reports whether a run need not wait for its tickets for an action.
func isLimitOver(c *Call, t *task, kind string) bool {
	_, waits := ticketLimit(c.Ledger, t.Number, kind)
	return !waits || isLifted(kind, c.Ledger.Serves)
}

// limitOf describes the limit for which a run waits, or returns "". ledger may be nil.
func (x *Executor) limitOf(t *task, ledger Ledger) string {
	if limit := x.queue.LimitOf(t); limit != "" {
		return string(limit) + " of " + t.Kind()
	}

	r := x.runs[t.Number]
	if r == nil || t.State != taskqueue.Delayed {
		return ""
	}
	for _, wait := range r.Waits() {
		if kind, ok := runlog.ParseWaitLimit(wait); ok {
			var limit taskqueue.Limit
			if ledger != nil {
				limit, _ = ticketLimit(ledger, t.Number, kind)
			}
			return cmp.Or(string(limit), "Limits") + " of " + kind
		}
	}
	return ""
}

// wakeForTickets wakes those of the runs that wait for a limit.
func (x *Executor) wakeForTickets(c *Call, runs []uint64) {
	isLimit := func(wait string) bool {
		_, ok := runlog.ParseWaitLimit(wait)
		return ok
	}

	x.advance(c)
	for _, number := range runs {
		if r := x.runs[number]; r != nil && slices.ContainsFunc(r.Waits(), isLimit) {
			t := x.queue.FindNumber(number)
			x.endWaits(r)
			x.queue.Wake(&x.out, t)
		}

		// A paused run cannot use its leave, and would keep a place idle. It asks again after the pause.
		if x.isHeldByPause(number) {
			x.releasedRuns = append(x.releasedRuns, releasedRun{number: number, paused: true})
		}
	}
	x.flushEffects(c)
}

// isHeldByPause reports whether the run with a number has no owner, and gets none because of a pause.
func (x *Executor) isHeldByPause(number uint64) bool {
	if x.pauseSet.Events == nil {
		return false
	}
	t := x.queue.FindNumber(number)
	if t == nil || t.State == taskqueue.Leased {
		return false
	}
	_, paused := x.pauseSet.Events.Find(t.Kind(), t.Key())
	return paused
}

// ticketLimit reports whether the run with a number has tickets for an action, of which none has leave. It also
// returns the limit that holds back the first ticket.
func ticketLimit(ledger Ledger, run uint64, kind string) (limit taskqueue.Limit, waits bool) {
	x := ledger.Executor(proto.LimitsExecutor)
	if x == nil || x.tickets == nil {
		return "", false
	}

	t := x.waitingTicket(run, kind)
	if t == nil {
		return "", false
	}
	return x.queue.LimitOf(t), true
}

// NotifyOtherExecutor ends a call of an executor: it wakes the runs whose tickets have leave, or drops the tickets that
// runs no longer want. Doing that within the call would enter an executor in the middle of its own operation.
func (x *Executor) NotifyOtherExecutor(ledger Ledger) {
	if x.tickets != nil && len(x.tickets.runsToWake) > 0 {
		runs := x.tickets.runsToWake
		x.tickets.runsToWake = nil
		ledger.CallExecutor(proto.RunsExecutor, func(other *Executor, c *Call) { other.wakeForTickets(c, runs) })
	}
	if len(x.releasedRuns) == 0 {
		return
	}

	released := x.releasedRuns
	x.releasedRuns = nil
	if x.pausedDrops == 0 {
		defer func() { x.pausedDrops = 0 }()
	}
	if other := ledger.Executor(proto.LimitsExecutor); other != nil && other.tickets != nil {
		for _, run := range released {
			switch unwanted := other.tickets.unwantedTickets(run); {
			case len(unwanted) == 0:
			case run.paused && x.pausedDrops >= maxPausedDrops && slices.ContainsFunc(unwanted, hasLeave):
				ledger.CallExecutor(proto.LimitsExecutor, func(other *Executor, _ *Call) { other.hastenLapses(unwanted) })
			default:
				if run.paused {
					x.pausedDrops++
				}
				ledger.CallExecutor(proto.LimitsExecutor, func(other *Executor, c *Call) { other.dropTickets(c, run.number, unwanted) })
			}
		}
	}
	x.releasedRuns = released[:0]
}
