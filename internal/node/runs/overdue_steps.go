package runs

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// A step may have ended long before its owner gets the report: the run had no owner, or the owner was cut off. So the
// owner asks when the step has ended, whenever that decides a race or a deadline: see overdue.go. The ledger knows the
// time of a child and of a deposited outcome, and the worker that of any other step.

// endTimeout is how long an owner waits for a worker to say when an attempt has ended, before it asks again.
const endTimeout = 10 * time.Second

// noteMissedDeadline records whether the deadline of a resumed plan has passed already.
func (d *drive) noteMissedDeadline(ctx context.Context) {
	now, deadline := d.run.host.Clock(), d.durable.deadline
	if at, limited := ctx.Deadline(); limited && deadline.IsZero() { // it is the run's Timeout
		deadline = now.Add(time.Until(at))
	}
	if deadline.Before(now) {
		d.durable.missed = deadline
	}
}

// holdDeadline reports whether the cancellation by a missed deadline waits for a result that came before. Cancelled is
// then called again.
func (d *drive) holdDeadline() bool {
	p := d.durable
	if p == nil || p.missed.IsZero() || !d.cancellable() || p.branch.hasLost() || !errors.Is(p.ctxErr(), context.DeadlineExceeded) ||
		!d.mayHaveResultBefore(p.missed, true) {
		return false
	}

	d.run.durable.lastActive = d.now
	time.AfterFunc(rivalsInterval, d.Cancelled)
	return true
}

// holdReport reports whether a report waits for something that has happened before the end of its attempt. The attempt
// then gets the report again.
func (d *drive) holdReport(a *attempt, r wire.Report) bool {
	p := d.durable
	if p == nil || p.branch == nil && p.missed.IsZero() || a.undo || a.report == reportFinal || !d.cancellable() || d.isInTurn(a) {
		return false
	}

	d.run.durable.lastActive = d.now
	time.AfterFunc(rivalsInterval, func() { a.Report(r) })
	return true
}

// isInTurn reports whether all that came before the end of a reported attempt has been handled.
func (d *drive) isInTurn(a *attempt) bool {
	ds, p, state := d.run.durable, d.durable, &d.durable.attempts[a.index]
	if state.reportedAt.IsZero() {
		state.reportedAt = d.run.host.Clock()
	}
	ended := state.reportedAt
	if !state.endedAt.IsZero() && state.endedAt.Before(ended) {
		ended = state.endedAt
	}

	ds.offerSignals()
	switch {
	case p.branch.hasLost() && p.ctxErr() != nil: // the cancellation is on its way, and may undo the step
		return false
	case p.branch != nil && ds.mayLackSignalsOfRace(ended):
		if !state.fetchesSignals {
			state.fetchesSignals = true
			go ds.fetchSignals(&waiter{until: state.reportedAt}) // it ends with the ledger's answer, or the session
		}
		return false
	case (p.missed.IsZero() || ended.Before(p.missed)) && ds.hasTurn(p.branch, ended, !a.madeHere, &state.busySince):
		return true
	}

	d.askForEnd(a, state.reportedAt)
	if state.endedAt.IsZero() && !state.asksForEnd { // its worker does not know the attempt
		state.endedAt = ended
	}
	return false
}

// mayHaveResultBefore reports whether an attempt whose report is not handled yet has ended before a time, or may turn out
// to have. Unless asksAll is set, an attempt of this owner counts only once its report has arrived.
func (d *drive) mayHaveResultBefore(at time.Time, asksAll bool) (may bool) {
	for i := range d.durable.attempts {
		a := &d.durable.attempts[i]
		if a.report != reportNone || a.undo || !a.shown.Sent.Before(at) || !asksAll && a.madeHere && a.reportedAt.IsZero() {
			continue
		}

		d.askForEnd(a.attempt, at)
		may = may || a.asksForEnd || !a.endedAt.IsZero() && a.endedAt.Before(at)
	}
	return may
}

// askForEnd finds out whether an attempt has ended before a time that has passed, unless that is known.
func (d *drive) askForEnd(a *attempt, at time.Time) {
	state := &d.durable.attempts[a.index]
	if state.asksForEnd || !state.endedAt.IsZero() || !state.ranUntil.Before(at) {
		return
	}
	state.asksForEnd = true

	s := d.plan.Steps[a.step]
	q := endQuestion{
		host: d.host, at: a.at, run: string(d.run.id), key: s.Key, number: a.number, sent: state.shown.Sent,
		isChild: d.isChild(s), hasDeposits: d.host == d.run.host, knowsNodes: a.madeHere || time.Since(d.durable.began) >= attachGrace,
	}
	asked := laterOf(d.run.host.Clock(), at)

	go func() { // it ends after endTimeout and one request to the ledger
		ended, known := q.ask()
		if !known {
			time.Sleep(PlacementRetry)
		}

		d := a.enterDrive()
		if d == nil {
			return
		}
		if a.report != reportFinal { // otherwise trimAttempts may have dropped it
			state := &d.durable.attempts[a.index]
			if state.asksForEnd = false; known {
				state.endedAt, state.ranUntil = ended, asked
			}
		}
		d.exit()
	}()
}

// An endQuestion is the question when an attempt has ended.
type endQuestion struct {
	host     *Host
	at       membership.Place
	run, key string
	number   uint32
	sent     time.Time

	isChild     bool
	hasDeposits bool // the worker is in the cluster of the run's ledger
	knowsNodes  bool // a worker that is not in this node's view is gone: see attachGrace
}

// ask returns the end of the attempt, or zero if it has not ended. known is false if the question must be repeated.
func (q *endQuestion) ask() (ended time.Time, known bool) {
	if q.isChild {
		return childEnd(q.host, q.key), true
	}

	isLive := q.host.isLive(q.at)
	if isLive {
		if ended, known = q.askWorker(); !known || !ended.IsZero() {
			return ended, known
		}
	}

	deposited, complete := q.askLedger()
	switch {
	case deposited != nil:
		return deposited.Ended, true
	case isLive || complete:
		return time.Time{}, true
	case q.knowsNodes: // the worker was lost, so the attempt may have ended at any time
		return q.sent, true
	}
	return time.Time{}, false
}

// childEnd returns when a child has ended, or zero if it has not or that is not known.
func childEnd(h *Host, id string) time.Time {
	if h.InspectRun == nil {
		return time.Time{}
	}
	if v, err := h.InspectRun(id); err == nil && v.State == taskqueue.Ended {
		return time.UnixMilli(v.Since)
	}
	return time.Time{}
}

// askWorker is ask for the attempts that a live worker still remembers.
func (q *endQuestion) askWorker() (ended time.Time, known bool) {
	if q.host.Request == nil {
		return time.Time{}, true
	}

	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	question := binary.AppendUvarint(binenc.AppendBytes(binenc.AppendBytes(nil, q.run), q.key), uint64(q.number))
	rep, err := q.host.Request(ctx, q.at, kindAttemptEnd, question, endTimeout)
	switch {
	case err != nil:
		return time.Time{}, false
	case rep.Outcome != wire.OK: // a worker of 0.5.0 does not handle the question
		return time.Time{}, rep.Outcome == wire.NeverRan && fault.TraceOf(rep.Error).Is(fault.ErrNoNode)
	}

	if ns, size := binary.Varint(rep.Payload); size > 0 {
		ended = time.Unix(0, ns)
	}
	return ended, true
}

// askLedger returns the results of Host.ClaimOutcome.
func (q *endQuestion) askLedger() (deposited *durable.CommandOutcome, complete bool) {
	if !q.hasDeposits || q.host.ClaimOutcome == nil {
		return nil, false
	}

	answered := make(chan struct{})
	attempt := runlog.Attempt{Run: q.run, Key: q.key[len(q.run):], Number: q.number, Life: uint64(q.at.Life)}
	q.host.ClaimOutcome(attempt, func(o *durable.CommandOutcome, all bool) {
		deposited, complete = o, all
		close(answered)
	})
	<-answered
	return deposited, complete
}

// isLive reports whether this node's view has the node that an attempt was sent to.
func (h *Host) isLive(at membership.Place) bool {
	return slices.ContainsFunc(h.LiveNodes(), func(live membership.Place) bool { return live.Life == at.Life })
}

// serveAttemptEnd answers askWorker, with no bytes unless the attempt has ended here.
func (g *Registry) serveAttemptEnd(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	question := binenc.NewReader(c.Input)
	run, key, number := question.Text(), question.Text(), question.Uint32()

	t := &g.Outcomes
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.runs[run]; r != nil {
		if e := r.entries.find(key); e != nil && e.number == number && !e.running() {
			return binary.AppendVarint(nil, e.arrived.Add(e.took).UnixNano()), nil
		}
	}
	return nil, nil
}
