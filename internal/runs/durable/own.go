package durable

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/broker"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/runs/journal"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/runner"
	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/record"
)

// Offer says of which events this node owns runs, from now on.
func (d *Client) OfferEvents(kinds []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leaving || d.left != nil || slices.Equal(kinds, d.kinds) {
		return
	}
	d.kinds = slices.Clone(kinds)
	if !d.busy && len(kinds) > 0 { // a dead owner is to be noticed soon
		d.busy = true
		d.h.Room.Ledger.AddWorkers(+1)
	}
	if d.pump() {
		d.tellOffer()
		d.tryParked()
	}
}

func (d *Client) tellOffer() {
	o := taskqueue.Offer{Kinds: d.offered(), Slots: slots, Bytes: held}
	if d.leaving { // it keeps what it has until that is given back
		o = taskqueue.Offer{Kinds: []string{ExecutorName}}
	}
	if len(o.Kinds) > 0 {
		_ = d.say(nil, &proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)}) // without a session it is told in the next
	}
}

// owned is a run that was leased to this node.
type owned struct {
	runner.Context

	d     *Client
	of    machine.Session
	lease taskqueue.Lease
	id    record.RunID
	given Lease

	mu    sync.Mutex
	begun bool // the handler came to it: it has appended, or is in the registry
	back  bool // the last entry was sent
	over  bool // it is not this node's any more
	size  int  // of the journal at the hub, in bytes

	// cancelled is set if the run was cancelled under this lease: its handler may not hear of that before it gives the run back.
	cancelled bool

	storing bool     // an entry is large, and those after it wait
	queue   []*entry // that do

	inbox inbox
}

// inbox keeps what the ledger tells a run until the run has begun, and is found by its ID. What comes later is delivered at once, in
// the order in which it came: mu is held meanwhile.
type inbox struct {
	mu    sync.Mutex
	begun bool
	early []func()
}

func (b *inbox) deliver(message func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.begun {
		message()
	} else {
		b.early = append(b.early, message)
	}
}

// open delivers what came early.
func (b *inbox) open() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.begun = true
	for _, message := range b.early {
		message()
	}
	b.early = nil
}

// lease takes a lease up.
func (d *Client) lease(o *proto.Output) error {
	g, err := taskqueue.ParseGrant(o.Num, append([]byte(nil), o.Val...))
	if err != nil {
		return err
	}
	var l runlog.Lease
	if len(o.Key) > 0 { // else a schedule has raised it, and nobody has begun it
		if l, err = runlog.ParseLease(append([]byte(nil), o.Key...)); err != nil {
			return err
		}
	}
	a := &owned{d: d, lease: g.Lease, id: record.RunID(g.ID)}
	for _, u := range l.Units {
		a.size += runlog.Recorded(len(u))
	}
	a.given = Lease{ID: g.ID, Kind: g.Kind, Input: g.Input, Lease: journal.Lease{
		Journal: a, Epoch: uint64(g.Epoch), Units: l.Units, Cancelled: l.Cancelled, Adopt: l.Adopt, Unwind: l.Unwind, Started: d.here(journal.StartTime(l.Units)),
		OnBegun: a.inbox.open,
	}}
	for _, s := range l.Signals {
		a.given.Signals = append(a.given.Signals, journal.Signal(s))
	}
	held := d.h.Room.Hold() // before it counts as served here: a node that is alone looks at both when it leaves
	d.mu.Lock()
	a.of = d.session
	old := d.leases[g.Number]
	d.leases[g.Number] = a
	d.taken.Add(1)
	leaving := d.leaving
	d.mu.Unlock()
	if old != nil { // the ledger took it back, and here it is again
		old.end()
	}
	if leaving || !held {
		a.giveBack()
		if held {
			d.h.Room.Release()
		}
		return nil
	}
	d.h.Room.Pool.Go(a)
	return nil
}

// here is an instant of the hub's clock by this node's; zero stays zero.
func (d *Client) here(at time.Time) time.Time {
	if at.IsZero() {
		return at
	}
	return time.Now().Add(at.Sub(d.h.Now()))
}

// Run implements runner.Task.
func (a *owned) Run() {
	defer a.d.h.Room.Release()
	a.CommandKey = a.given.ID
	if err := a.given.fetch(a.d); errors.Is(err, broker.ErrNoObject) || errors.Is(err, fault.ErrInvalid) {
		a.park(err.Error())
		return
	} else if err != nil {
		a.giveBack()
		return
	}
	returned := false
	defer func() {
		if open, _ := a.standing(); !returned && open { // what is wrapped around the handler ended this goroutine
			a.append(journal.Entry{Release: &journal.Release{Reason: journal.Panicked, Text: fault.Recovered(recover(), debug.Stack()).Error()}}, func(error) {})
		}
	}()
	err := a.d.h.Serve(&a.Context, &a.given)
	returned = true
	switch open, begun := a.standing(); {
	case !open:
	case errors.Is(err, fault.ErrSuspended), errors.Is(err, fault.ErrLeft), errors.Is(err, fault.ErrNoNode):
		a.giveBack()
	case err == nil:
		a.park("its handler, or what is wrapped around it, returned without ending the run")
	case begun || len(a.given.Units) > 0:
		a.park(fmt.Sprintf("its handler was refused: %v", err))
	default:
		rep := fault.Report(err)
		a.append(journal.Entry{Release: &journal.Release{Reason: journal.Finished, State: string(record.Failed), Report: rep}}, func(error) {})
	}
}

// standing tells whether the run is still this node's to give back, and whether its
// handler has begun.
func (a *owned) standing() (open, begun bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.back && !a.over, a.begun
}

// giveBack lets another node go on at once, or this one.
func (a *owned) giveBack() {
	a.append(journal.Entry{Release: &journal.Release{Reason: journal.Suspended}}, func(error) {})
}

// park leaves it to a person how the run goes on.
func (a *owned) park(text string) {
	a.append(journal.Entry{Release: &journal.Release{Reason: journal.Parked, Text: text}}, func(error) {})
}

// end takes up that the run is not this node's any more.
func (a *owned) end() {
	a.mu.Lock()
	over := a.over
	a.over = true
	a.mu.Unlock()
	if !over {
		a.d.h.Runs.Supersede(a.id)
		a.Context.Cancel(context.Canceled)
	}
}

// cancel takes up that the run is to be cancelled.
func (a *owned) cancel() {
	a.mu.Lock()
	a.cancelled = true
	a.mu.Unlock()
	a.inbox.deliver(func() { a.d.h.Runs.CancelRun(a.id) })
}

func (a *owned) signal(s journal.Signal) {
	a.inbox.deliver(func() { a.d.h.Runs.DeliverSignal(a.id, s) })
}

// retryCancelled has the run tried again if it was cancelled under this lease, and parked all the same: the next owner knows from the
// beginning that it is to be undone. The ledger tells of the cancellation before it answers that the run is parked.
func (a *owned) retryCancelled() {
	a.mu.Lock()
	again := a.cancelled && !a.given.Cancelled
	a.mu.Unlock()
	if again {
		_, _ = a.d.obj.Start(a.of, nil, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskRetry, Key: []byte(a.given.ID)}) // refused if it is not parked
	}
}

// resigner gives a run back because its node leaves.
type resigner owned

// Run implements runner.Task.
func (r *resigner) Run() { r.d.h.Runs.HandOver(r.id) }

// Append implements journal.Journal.
func (a *owned) Append(e journal.Entry, then func(error)) {
	a.mu.Lock()
	a.begun = true
	a.mu.Unlock()
	a.append(e, then)
}

func (a *owned) append(e journal.Entry, then func(error)) {
	if g := e.Release; g != nil && g.Reason == journal.Parked && g.OtherVersion && a.d.passOn(a) {
		e.Release = &journal.Release{Reason: journal.Suspended}
	}
	x := entry{Entry: e, then: then}
	a.mu.Lock()
	a.size += runlog.Recorded(len(e.Unit))
	if g := e.Release; g != nil {
		a.back = true
		if g.Summary != nil && (nested(string(a.id)) || !runlog.Keeps(a.size+len(a.given.Input))) {
			x.summary = g.Summary()
		}
	}
	if a.storing || x.large() && a.d.h.Room.Ledger.ValueStore() != nil {
		later := x // most are not stored: x is nobody's after send
		a.queue = append(a.queue, &later)
		start := !a.storing
		a.storing = true
		a.mu.Unlock()
		if start {
			a.d.h.Room.Pool.Go((*storer)(a))
		}
		return
	}
	a.mu.Unlock()
	a.send(&x)
}

// nested reports whether a run is a step of a plan, which may be undone.
func nested(id string) bool { return strings.Contains(id, "/") }

func (a *owned) send(e *entry) {
	d, then := a.d, e.then
	x := runlog.Entry{Lease: a.lease, Unit: e.Unit, Took: e.TakenSignals, Summary: e.summary, Stuck: e.StuckStep}
	a.mu.Lock()
	over := a.over
	if e.Release != nil {
		a.give(&x, e.Release)
	}
	a.mu.Unlock()
	err := ledger.ErrLost
	if !over {
		op := proto.Op{Verb: proto.VerbRunAppend, Val: runlog.AppendEntry(nil, &x)}
		_, err = d.obj.Start(a.of, &appendAnswer{a, then, e.Release != nil, e.Release != nil && (e.Release.Reason == journal.Parked || e.Release.Reason == journal.Panicked)}, op)
	}
	if err == nil {
		return
	}
	d.acks.put(func() { then(err) })
	switch {
	case errors.Is(err, ledger.ErrTooLarge):
		text := fmt.Sprintf("one entry of its journal is too large for the ledger: %d bytes, and an error of %d", len(x.Unit), len(x.Report))
		d.h.Room.Logger.Error("a durable run is parked", "run", a.id, "why", text)
		d.acks.put(func() { a.park(text) })
	case errors.Is(err, ledger.ErrOverloaded):
		_, _ = d.obj.Start(a.of, nil, proto.Op{Verb: proto.VerbLeaseReturn, Val: taskqueue.AppendLease(nil, a.lease)})
	}
}

// give fills in how a run is given back.
func (a *owned) give(x *runlog.Entry, g *journal.Release) {
	x.Text = g.Text
	switch g.Reason {
	case journal.Finished:
		x.Why, x.Outcome = runlog.Ended, taskqueue.Outcome(g.Report.Outcome)
		x.Report = appendReport(nil, a.d.h.Room.Name, &g.Report)
		x.Keep = nested(string(a.id))
		if s := record.RunState(g.State); s == record.RolledBack || s == record.Cancelled { // else the outcome says all
			x.State = g.State
		}
	case journal.Suspended:
		x.Why, x.Signals = runlog.Suspended, g.Signals
		until := g.Until
		if at, ok := a.Deadline(); ok && (!until.IsZero() || len(g.Signals) > 0) && (until.IsZero() || at.Before(until)) {
			until = at
		}
		if !until.IsZero() {
			x.In = max(span.Millis(until.Sub(a.d.h.Now())), 1)
		}
	case journal.Parked:
		x.Why = runlog.Parked
	case journal.Panicked:
		x.Why = runlog.Panicked
	}
}

// appendAnswer takes up whether an entry is in the journal.
type appendAnswer struct {
	a    *owned
	then func(error)

	last, parks bool // the run is given back; it may be parked then
}

var errStale = errors.New("the run has another owner")

// Output implements client.Receiver.
func (w *appendAnswer) Output(o *proto.Output) bool {
	a, d := w.a, w.a.d
	if o.Code == machine.OK && !w.last {
		d.acks.put(func() { w.then(nil) })
		return true
	}
	var err error
	switch o.Code {
	case machine.OK:
	case machine.Refused:
		err = taskqueue.ErrorFromNumber(o.Aux)
	default:
		err = errStale
	}
	d.acks.put(func() { w.then(err) })
	if why := err; o.Code == machine.Refused {
		d.acks.put(func() { a.park(fmt.Sprintf("the ledger refused an entry of its journal: %v", why)) })
		return true
	}
	if err == nil && w.parks {
		d.acks.put(a.retryCancelled)
	}
	forget := func() {
		d.mu.Lock()
		if d.leases[a.lease.Number] == a {
			delete(d.leases, a.lease.Number)
		}
		d.mu.Unlock()
		if err != nil {
			d.acks.put(a.end)
		}
	}
	if d.h.Room.Ledger.Alone() { // this is told to who asks something else, and he may hold mu
		d.acks.put(forget)
	} else {
		forget()
	}
	return true
}

// Lost implements client.Receiver.
func (w *appendAnswer) Lost() { w.a.d.acks.put(func() { w.then(ledger.ErrLost) }) }

// acks tells what the ledger has said, in order, on a goroutine of the node: who is
// told may append again, and holds locks when it does.
type acks struct {
	pool *runner.Pool

	mu      sync.Mutex
	todo    []func()
	spare   []func()
	telling bool
}

func (k *acks) put(f func()) {
	k.mu.Lock()
	k.todo = append(k.todo, f)
	start := !k.telling
	k.telling = true
	k.mu.Unlock()
	if start {
		k.pool.Go(k)
	}
}

// Run implements runner.Task.
func (k *acks) Run() {
	k.mu.Lock()
	for len(k.todo) > 0 {
		todo := k.todo
		k.todo = k.spare[:0]
		k.mu.Unlock()
		for i, f := range todo {
			f()
			todo[i] = nil
		}
		k.mu.Lock()
		k.spare = todo
	}
	k.telling = false
	k.mu.Unlock()
}
