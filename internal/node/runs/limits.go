package runs

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/limits"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// A step whose action has limits is sent only when its ticket has leave (docs/adr/limits.md). Until then it waits
// as it does for a worker: no attempt is made, nothing is journaled, and a durable run may be suspended. The ticket's
// name follows from the step, so the next owner finds the ticket in its place in the line.

// maxAsked is how many tickets a plan has in the line of one action and key. Each new owner asks for all of them again,
// which for a plan of many thousand steps would cost more than the steps.
const maxAsked = 100

// lineID identifies a line.
type lineID struct{ kind, key string }

// line is the steps of a plan that wait for the limits of one action, with one key.
type line struct {
	drive     *drive
	asked     int          // steps that wait with a ticket
	unasked   []*stepLeave // the others, in their order; some may wait no more
	refilling bool         // a timer is about to call refill
}

// stepLeave is the wait of a step, or of its undo, for one attempt.
type stepLeave struct {
	line  *line
	step  int
	undo  bool
	since time.Time
	wait  *limits.Wait // nil until the ticket is asked for
	state leaveState
}

type leaveState uint8

const (
	leaveAwaited leaveState = iota
	leaveGiven              // the next attempt may be made
	leaveSpent              // that attempt was made
	leaveDropped
)

// awaitsLeave reports whether the step waits for the limits of its action.
func (t *stepState) awaitsLeave() bool { return t.leave != nil && t.leave.state == leaveAwaited }

// Key returns the key of the run, which its steps inherit; empty: it has none.
func (r *Run) Key() string { return r.key }

// keyOf returns the key of a step.
func (d *drive) keyOf(s *Step) string {
	if s.LimitKey != "" {
		return s.LimitKey
	}
	return d.run.key
}

// ticketOf returns the Ticket for the command of a step's attempt.
func (d *drive) ticketOf(i int) wire.Ticket {
	name := ""
	if l := d.steps[i].leave; l != nil && l.state == leaveSpent {
		name = l.wait.Name()
	}
	return wire.NewTicket(name, d.keyOf(d.plan.Steps[i]))
}

// takeLeave reports whether the next attempt of a step, or of its undo, may be made now. Otherwise the step waits,
// or has ended.
func (d *drive) takeLeave(i int, undo bool) bool {
	s, t := d.plan.Steps[i], &d.steps[i]
	if l := t.leave; l != nil && l.state == leaveGiven && l.undo == undo {
		l.state = leaveSpent
		return true
	}
	if t.leave = nil; s.Event || d.host.IsLimited == nil || !d.host.IsLimited(s.Kind) {
		return true
	}

	t.waiting = true
	if !undo && !t.stuck && !d.limitWait(i) {
		return false
	}

	id := lineID{s.Kind, d.keyOf(s)}
	if d.lines == nil {
		d.lines = map[lineID]*line{}
	}
	if d.lines[id] == nil {
		d.lines[id] = &line{drive: d}
	}

	q := d.lines[id]
	t.leave = &stepLeave{line: q, step: i, undo: undo, since: d.now}
	q.unasked = append(q.unasked, t.leave)
	q.refill()
	d.noteWait()
	return false
}

// limitWait starts the timer that ends a step's wait for its leave, if it needs one. It reports false if the step
// must not wait at all, and then ends it.
func (d *drive) limitWait(i int) (mayWait bool) {
	s, t := d.plan.Steps[i], &d.steps[i]
	if t.wantedAt == 0 && s.MaxWait != 0 {
		t.wantedAt = d.clusterNow().UnixNano()
	}

	end := t.queueEnd(s)
	switch {
	case d.machine.Phase() != plan.Forward:
		d.giveUpLeave(i, errPlanStopped)
		return false
	case end.IsZero():
	case d.clusterNow().Before(end):
		d.retryAfter(i, end.Sub(d.clusterNow()), d.dispatch)
	default:
		d.giveUpLeave(i, fault.ErrQueueTimeout)
		return false
	}
	return true
}

var errPlanStopped = errors.New("its plan has stopped")

// giveUpLeave ends a step that has waited for its leave in vain.
func (d *drive) giveUpLeave(i int, why error) {
	err := fault.Marked(fmt.Errorf("%w while it waited for the limits of %s", why, d.plan.Steps[i].Kind), fault.Mark{NeverRan: true})
	d.steps[i].stopWaiting()
	d.journalNotSent(i, false, err)
	d.finishStep(i, plan.NeverRan, true, err)
}

// giveUpLeaves ends the steps that wait for their leave, once the plan starts no further step. It reports whether
// it has looked at them.
func (d *drive) giveUpLeaves() bool {
	if d.lines == nil || d.leavesGivenUp || d.machine.Phase() == plan.Forward {
		return false
	}

	d.leavesGivenUp = true
	for i := range d.steps {
		if t := &d.steps[i]; t.awaitsLeave() && !t.leave.undo {
			d.giveUpLeave(i, errPlanStopped)
		}
	}
	return true
}

// refill asks for tickets until the line has as many as it may.
func (q *line) refill() {
	for ; len(q.unasked) > 0 && q.asked < bounds.Of(maxAsked, 2); q.unasked = q.unasked[1:] {
		if l := q.unasked[0]; l.state == leaveAwaited {
			q.asked++
			l.ask()
		}
	}
}

func (l *stepLeave) ask() {
	d := l.line.drive
	s := d.plan.Steps[l.step]
	t := runlog.Ticket{Kind: s.Kind, Key: d.keyOf(s)}
	owner := uint64(d.host.Here.Life)
	if d.durable != nil && d.host == d.run.host { // the ledger of another cluster does not know the run
		owner = d.run.durable.RunNumber
		t.Run, t.Epoch, t.Replay = owner, uint32(d.run.durable.Epoch), durations.Millis32(max(d.durable.replayTook, 0))
	}

	// The key of a step may be very long. An earlier run may have had it, or a run on another node.
	sum := sha256.Sum256([]byte(strconv.FormatUint(owner, 10) + " " + strconv.FormatBool(l.undo) + " " + s.Key))
	t.Name = base64.RawURLEncoding.EncodeToString(sum[:15])
	l.wait = d.host.AskForTicket(t, l.handleLeave)
}

// handleLeave makes the attempt that has waited.
func (l *stepLeave) handleLeave() {
	d := l.line.drive
	if !d.enter() {
		return
	}
	defer d.exit()
	if l.state != leaveAwaited {
		return
	}

	t := &d.steps[l.step]
	l.state = leaveGiven
	l.line.asked--
	t.stopWaiting()
	if t.graceEnd != 0 { // the wait for a limit is no wait for a node
		t.graceEnd += int64(d.now.Sub(l.since))
	}

	if l.undo {
		d.dispatchUndo(l.step)
	} else {
		d.dispatch(l.step)
	}
	if l.state == leaveGiven { // no node was found, and the ticket must not keep others waiting meanwhile
		l.state = leaveDropped
		l.wait.Withdraw()
	}
	l.line.refill()
}

// drop ends a wait that is no longer wanted.
func (l *stepLeave) drop() {
	l.state = leaveDropped
	if l.wait == nil {
		return
	}

	q := l.line
	l.wait.Withdraw()
	q.asked--

	// Often the other steps are dropped too in a moment, so the next one does not ask at once.
	if len(q.unasked) > 0 && !q.refilling {
		q.refilling = true
		time.AfterFunc(0, func() {
			if q.drive.enter() {
				q.refilling = false
				q.refill()
				q.drive.exit()
			}
		})
	}
}

// detachTickets stops waiting for leave, because this node no longer owns the run. The tickets keep their places.
func (d *drive) detachTickets() {
	for i := 0; d.lines != nil && i < len(d.steps); i++ {
		if t := &d.steps[i]; t.awaitsLeave() && t.leave.wait != nil && d.host == d.run.host {
			t.leave.wait.Detach()
			t.leave = nil
		}
	}
}

// ReportStart is called directly before the handler of a run that has a key or a rate. The ledger learns of the start
// from the next entry of the journal, and needs a message only if the handler takes its time with that.
func (r *Run) ReportStart(report func(number uint64)) {
	ds := r.durable
	if ds == nil {
		return
	}

	r.mu.Lock()
	before := ds.journalBytes
	r.mu.Unlock()

	time.AfterFunc(limits.StartDelay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if ds.stopErr == nil && !ds.released && ds.journalBytes == before {
			report(ds.RunNumber)
		}
	})
}
