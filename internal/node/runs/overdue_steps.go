package runs

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A step in a call of First may have ended while its run had no owner. The next owner asks when that was, and fetches the
// result in its turn: see overdue.go. The ledger knows the time of a child, and the worker that of any other step.

// endTimeout is how long an owner waits for a worker to say when an attempt has ended.
const endTimeout = 2 * time.Second

// resumeAttempt asks for the outcome of an earlier owner's attempt, by an operation of a kind.
func (d *drive) resumeAttempt(kind opKind, a *attempt) {
	if d.durable.branch == nil || a.undo || d.machine.Cancelled() {
		d.deferOp(kind, a)
		return
	}

	d.durable.attempts[a.index].asksForEnd = true
	s := d.plan.Steps[a.step]
	go func() { // it ends with the plan, or when this node stops working on the run
		var ended time.Time
		if kind == opSend {
			ended = childEnd(d.host, s.Key)
		} else {
			ended = attemptEnd(d.host, a.at, string(d.run.id), s.Key, a.number)
		}

		for since := time.Now(); d.enter(); time.Sleep(rivalsInterval) {
			resumed := d.resumeInTurn(kind, a, ended, since)
			d.exit()
			if resumed {
				return
			}
		}
	}()
}

// resumeInTurn asks for the outcome of an attempt, unless a rival may have come before its end. It reports whether it has.
func (d *drive) resumeInTurn(kind opKind, a *attempt, ended, heldSince time.Time) bool {
	ds, state := d.run.durable, &d.durable.attempts[a.index]
	state.asksForEnd, state.endedAt = false, ended
	ds.offerSignals()
	if !ended.IsZero() && d.cancellable() && !ds.isFirst(d.durable.branch, ended, heldSince) {
		return false
	}

	d.deferOp(kind, a)
	return true
}

// mayHaveResultBefore reports whether an attempt without a report has ended before a time, or may turn out to have.
func (d *drive) mayHaveResultBefore(at time.Time) bool {
	return slices.ContainsFunc(d.durable.attempts, func(a durableAttempt) bool {
		return a.report == reportNone && (a.asksForEnd || !a.endedAt.IsZero() && a.endedAt.Before(at))
	})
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

// attemptEnd is childEnd for an attempt at a worker.
func attemptEnd(h *Host, at membership.Place, run, key string, number uint32) time.Time {
	if h.Request == nil {
		return time.Time{}
	}

	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	question := binary.AppendUvarint(binenc.AppendBytes(binenc.AppendBytes(nil, run), key), uint64(number))
	rep, err := h.Request(ctx, at, kindAttemptEnd, question, endTimeout)
	if ns, size := binary.Varint(rep.Payload); err == nil && rep.Outcome == wire.OK && size > 0 {
		return time.Unix(0, ns)
	}
	return time.Time{}
}

// serveAttemptEnd answers attemptEnd, with no bytes unless the attempt has ended here.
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
