package durable

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// OfferEvents sets the events whose runs the ledger may lease to this node, how long it keeps them, and the
// limits of those that have any.
func (c *Client) OfferEvents(events []runlog.Retention, limits ...taskqueue.KindGate) {
	var kinds []string
	var retentions []byte
	for _, l := range limits {
		retentions = taskqueue.AppendKindGate(retentions, l)
	}
	limitsSize := len(retentions)
	for _, e := range events {
		kinds, retentions = append(kinds, e.Kind), runlog.AppendRetention(retentions, e)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leaving || c.leftErr != nil || slices.Equal(kinds, c.kinds) {
		return
	}

	c.kinds, c.retentions, c.limitsSize = kinds, retentions, limitsSize
	if !c.isWorker && len(kinds) > 0 { // so that the hub notices a dead owner soon
		c.isWorker = true
		c.node.Ledger.AddWorkers(+1)
	}

	if c.exec.EnsureOpen() {
		c.sendOffer()
		c.retryParked()
	}
}

// sendOffer sends the ledger the events that this node takes now. It is called with mu held.
func (c *Client) sendOffer() {
	o := taskqueue.Offer{Kinds: c.offeredKinds(), Slots: c.use.slots(), Labels: map[string]string{runlog.RoundsLabel: "1", taskqueue.StartsLabel: "1", runlog.PausesLabel: "1", taskqueue.MarksLabel: "1"}}
	switch {
	case len(c.kept) > 0:
		o.Kinds = c.kept
	case c.leaving: // matches no event; the node keeps its leases until it releases them
		o = taskqueue.Offer{Kinds: []string{ExecutorName}}
	}
	c.keyLabels, o.Labels = c.node.Keys.Labels(), c.node.WithKeyLabels(o.Labels)
	if len(o.Kinds) == 0 {
		return
	}

	op := proto.Op{Verb: proto.VerbWorkerOffer, B: uint64(c.limitsSize), Key: c.retentions}
	if !c.admission.Check(c.node, &c.mu, c.sendOffer) {
		o.Kinds, op.B, op.Key = []string{ExecutorName}, 0, nil
	}
	op.Val = taskqueue.AppendOffer(nil, &o)
	c.exec.Send(op)
}

// ReportStart notifies the ledger that this node has called the handler of the run with a number.
func (c *Client) ReportStart(number uint64) {
	_, _ = c.exec.Object().Start(0, nil, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsStarted, B: number}) // after an error, the next owner reports the start
}

// ownedRun is a run that is leased to this node. It is the journal.Journal of the run's handler.
//
//  1. handleLease makes it and starts Run on the node's pool.
//  2. Run fetches large values and calls the handler.
//  3. The handler appends entries. They reach the ledger in order: while a large one is being
//     stored, later ones wait in unsent.
//  4. An entry with a Release ends, suspends or parks the run. If the handler appends none, Run
//     does. The client forgets the run when the ledger has confirmed that entry.
//
// At any step the run may be superseded, because the session is lost or the ledger has leased the
// run again. No entry is sent after that.
//
// A journal has no gaps: after a refused entry, only the entry that parks the run is sent. The
// ledger judges each entry by itself, so an entry that may not fit also makes later ones wait in
// unsent, until the ledger has answered.
type ownedRun struct {
	runner.Context

	client  *Client
	session machine.Session // in which the run was leased
	lease   taskqueue.Lease
	id      record.RunID
	granted Lease     // what the handler gets
	key     *seal.Key // of its entries; nil: they are plain. It is set before the handler is called

	mu         sync.Mutex
	begun      bool  // the handler has appended an entry
	released   bool  // the last entry was appended
	superseded bool  // this node no longer owns the run
	refusal    error // why an entry was not appended

	// cancelled is set if the run was cancelled under this lease. The handler may release the run
	// before it learns of that.
	cancelled bool

	journal ledgerJournal

	storing bool            // a storeEntriesTask runs
	unsent  []*pendingEntry // the entries that it has yet to send

	inbox  inbox
	survey journal.Survey
}

// inbox holds back the ledger's messages to a run until the run has begun and can be found by its
// ID. Later messages are delivered at once, with mu held to keep their order.
//
// Each pass of a survey is a run of its own, and gets all messages again. So they are kept until the first entry.
type inbox struct {
	mu       sync.Mutex
	begun    bool
	messages []func()
	final    atomic.Bool // the present pass is the last
}

// close holds back messages until the next pass has begun.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.begun = false
}

func (b *inbox) deliver(message func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.begun && b.final.Load() {
		b.messages = nil
	} else {
		b.messages = append(b.messages, message)
	}
	if b.begun {
		message()
	}
}

// open delivers the messages that were held back.
func (b *inbox) open() {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.begun = true
	for _, message := range b.messages {
		message()
	}
}

// handleLease starts a run that the ledger has leased to this node.
func (c *Client) handleLease(o *proto.Output) error {
	grant, err := taskqueue.ParseGrant(o.Num, append([]byte(nil), o.Val...))
	if err != nil {
		return err
	}
	var l runlog.Lease
	if len(o.Key) > 0 { // else a schedule has raised it, and nobody has begun it
		if l, err = runlog.ParseLease(append([]byte(nil), o.Key...)); err != nil {
			return err
		}
	}

	r := &ownedRun{client: c, lease: grant.Lease, id: record.RunID(grant.ID)}
	for _, u := range l.Units {
		r.journal.add(u)
	}
	r.granted = Lease{ID: grant.ID, Kind: grant.Kind, Key: grant.Key, Input: grant.Input, Number: grant.Number, Trace: grant.Trace, Lease: journal.Lease{
		Journal: r, Epoch: uint64(grant.Epoch), Units: l.Units, Cancelled: l.Cancelled, Adopt: l.Adopt, Unwind: l.Unwind, Started: c.localTime(journal.StartTime(l.Units)),
		OnBegun: r.inbox.open, RunNumber: grant.Number,
	}}
	r.granted.Flush = func(then func(error)) { r.append(journal.Entry{}, then) } // its answer follows the earlier signals

	held := c.node.Hold() // before the run is in leases: Drain checks both
	c.mu.Lock()
	r.session, r.CommandKey = c.exec.Session(), grant.ID
	if c.nextLease.number == grant.Number {
		r.CommandKey += ids.Mark(c.nextLease.HandlerSum)
		r.granted.RaisedVersion, r.granted.EpochBase = c.nextLease.RaisedVersion, c.nextLease.EpochBase
		r.granted.EarlierRequests, r.granted.KeySum = c.nextLease.EarlierRequests, c.nextLease.KeySum
		r.granted.Labels = c.nextLease.Labels
		r.granted.Round, r.granted.FirstRound = c.nextLease.Round, c.nextLease.FirstRound
		r.granted.StatusNumber = c.nextLease.StatusNumber
		runlog.ReadArrivals([]byte(c.nextLease.Arrivals), l.Signals)
	}
	for _, s := range l.Signals {
		r.granted.Signals = append(r.granted.Signals, journal.Signal(s))
	}
	c.nextLease = leaseFields{}
	old := c.leases[grant.Number]
	r.granted.CanWaitInPlans = true
	c.setLease(r)
	c.leasesTaken.Add(1)
	leaving := c.leaving && !slices.Contains(c.kept, grant.Kind)
	c.mu.Unlock()

	if old != nil { // the ledger has revoked the earlier lease
		old.supersede()
	}

	if !held && c.node.Ledger.Alone() {
		return nil // the node has stopped, and its own ledger would lease a returned run to it again without end
	}
	if leaving || !held {
		r.giveBack()
		if held {
			c.node.Release()
		}
		return nil
	}
	c.node.Pool.Go(r)
	return nil
}

// localTime converts a time of the hub's clock to this node's. Zero stays zero.
func (c *Client) localTime(at time.Time) time.Time {
	if at.IsZero() {
		return at
	}
	return time.Now().Add(at.Sub(c.cfg.Now()))
}

// A run waits so many pauses for its node to be admitted. If it went back immediately, the ledger would lease it to
// that node again without a pause.
const (
	admissionPauses = 20
	admissionPause  = 50 * time.Millisecond
)

// awaitAdmission reports whether the node may take work, which it must not before the hub has accepted its handlers.
func (r *ownedRun) awaitAdmission() bool {
	for pauses := 0; !r.client.node.LeaseValid(); pauses++ {
		if open, _ := r.status(); !open || pauses == admissionPauses {
			return false
		}
		time.Sleep(admissionPause)
	}
	return true
}

// Run implements runner.Task. It calls the handler, and releases the run if the handler does not.
func (r *ownedRun) Run() {
	defer r.client.node.Release()
	if !r.awaitAdmission() {
		r.giveBack()
		return
	}
	r.client.confirmStart(r.lease)

	if err := r.openLease(); errors.Is(err, broker.ErrNoObject) || errors.Is(err, fault.ErrInvalid) {
		r.park(err.Error())
		return
	} else if err != nil {
		if id := seal.MissingKey(err); id != "" {
			r.client.needKey(r.granted.ID, id)
		}
		r.giveBack()
		return
	}

	returned := false
	defer func() {
		if open, _ := r.status(); !returned && open { // a middleware has panicked or ended this goroutine
			r.append(journal.Entry{Release: &journal.Release{Reason: journal.Panicked, Text: fault.Recovered(recover(), debug.Stack()).Error()}}, func(error) {})
		}
	}()
	err := r.serve()
	returned = true

	switch open, begun := r.status(); {
	case !open:
	case errors.Is(err, fault.ErrSuspended), errors.Is(err, fault.ErrLeft), errors.Is(err, fault.ErrNoNode):
		r.giveBack()
	case err == nil:
		r.park("its handler, or what is wrapped around it, returned without ending the run")
	case begun || len(r.granted.Units) > 0 || r.granted.HasContinued():
		r.park(fmt.Sprintf("its handler was refused: %v", err))
	default:
		rep := fault.Report(err)
		r.append(journal.Entry{Release: &journal.Release{Reason: journal.Finished, State: string(record.Failed), Report: rep}}, func(error) {})
	}
}

// serve calls the handler, and again for as long as the replay asks for that.
func (r *ownedRun) serve() error {
	r.granted.Survey = &r.survey
	return r.client.Serve(&r.Context, &r.granted, func() *runner.Context {
		if open, _ := r.status(); !open || r.client.isLeaving() {
			return nil
		}

		r.inbox.close()
		return &runner.Context{CommandKey: r.CommandKey}
	})
}

// CommandContext implements runner.Command.
func (r *ownedRun) CommandContext() *runner.Context { return &r.Context }

// status reports whether this node has yet to release the run, and whether the handler has begun.
func (r *ownedRun) status() (open, begun bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.released && !r.superseded, r.begun
}

// giveBack releases the run so that any node, this one too, can continue it at once.
func (r *ownedRun) giveBack() {
	r.append(journal.Entry{Release: &journal.Release{Reason: journal.Suspended}}, func(error) {})
}

// park releases the run until an operator decides how it goes on.
func (r *ownedRun) park(text string) {
	r.append(journal.Entry{Release: &journal.Release{Reason: journal.Parked, Text: text}}, func(error) {})
}

// refuse records that an entry was not appended, so that later ones are refused too.
func (r *ownedRun) refuse(why error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refusal == nil {
		r.refusal = why
	}
}

// supersede stops the run here, because this node no longer owns it.
func (r *ownedRun) supersede() {
	r.mu.Lock()
	already := r.superseded
	r.superseded = true
	r.mu.Unlock()

	if !already {
		r.client.cfg.Runs.Supersede(r.id)
		r.Context.Cancel(context.Canceled)
	}
}

// cancel passes the ledger's request to cancel the run to its handler.
func (r *ownedRun) cancel() {
	r.mu.Lock()
	r.cancelled = true
	r.mu.Unlock()
	r.inbox.deliver(func() { r.client.cfg.Runs.CancelRun(r.id) })
}

func (r *ownedRun) signal(s journal.Signal) {
	r.inbox.deliver(func() { r.client.cfg.Runs.DeliverSignal(r.id, s) })
}

// retryCancelled retries a run that was cancelled under this lease and parked all the same. The
// next owner knows from the start that it must undo the run. The ledger reports the cancellation
// before it confirms that the run is parked.
func (r *ownedRun) retryCancelled() {
	r.mu.Lock()
	again := r.cancelled && !r.granted.Cancelled

	r.mu.Unlock()
	if again {
		_, _ = r.client.exec.Object().Start(r.session, nil, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskRetry, Key: []byte(r.granted.ID)}) // refused if it is not parked
	}
}

// handOverTask releases a run because its node leaves.
type handOverTask ownedRun

// Run implements runner.Task.
func (r *handOverTask) Run() {
	// A run that is on its way to its handler is handed over when it has begun. That cancels a context, which
	// must not happen while the inbox is locked.
	r.inbox.deliver(func() {
		r.client.Background(func(context.Context) { r.client.cfg.Runs.HandOver(r.id) })
	})
}

// Append implements journal.Journal.
func (r *ownedRun) Append(e journal.Entry, then func(error)) {
	r.mu.Lock()
	r.begun = true
	r.mu.Unlock()
	r.inbox.final.Store(true)
	r.append(e, then)
}

// append sends an entry, or queues it if large values must be stored first. then is called with
// the result, on the callback queue.
func (r *ownedRun) append(e journal.Entry, then func(error)) {
	if release := e.Release; release != nil && release.Reason == journal.Parked && release.OtherVersion && r.client.passOn(r) {
		e.Release = &journal.Release{Reason: journal.Suspended}
	}

	x := pendingEntry{Entry: e, then: then}
	x.seal(r.key, &r.granted)
	r.mu.Lock()
	x.undoes = r.cancelled || r.granted.Cancelled || r.granted.Unwind || len(e.Unit) == 0
	if release := e.Release; release != nil {
		r.released = true
		if release.Summary != nil && r.granted.Unwind { // the parent that undoes the run reads the summary
			x.summary = r.key.Seal(release.Summary(), seal.Summary(r.granted.ID))
		}
	}

	if r.storing || r.mayOverflow(&x) || r.isFoldDue(&x) || x.isLarge() && r.client.node.Ledger.ValueStore() != nil {
		queued := x // a copy, so that x stays on the stack in the common case
		r.unsent = append(r.unsent, &queued)
		start := !r.storing
		r.storing = true
		r.mu.Unlock()
		if start {
			r.client.node.Pool.Go((*storeEntriesTask)(r))
		}
		return
	}
	r.mu.Unlock()

	r.send(&x)
}

// mayOverflow reports whether the journal may exceed runlog.MaxJournal with an entry that is sent next. It is
// called with mu held.
func (r *ownedRun) mayOverflow(e *pendingEntry) bool {
	return r.journal.size+runlog.RecordedSize(len(e.Unit)) > runlog.MaxJournal
}

// isFoldDue reports whether the journal is to be folded before an entry that is sent next. It is called with
// mu held.
func (r *ownedRun) isFoldDue(e *pendingEntry) bool {
	return len(e.Unit) > 0 && r.journal.isFoldDue(e.Unit)
}

// isNested reports whether a run is a step of a plan, which may be undone.
func isNested(id string) bool { return strings.Contains(id, "/") }

// send sends an entry whose large values are stored.
func (r *ownedRun) send(e *pendingEntry) {
	c, then := r.client, e.then
	x := runlog.Entry{Lease: r.lease, Unit: e.Unit, TakenSignals: e.TakenSignals, Summary: e.summary, Stuck: e.StuckStep}
	r.mu.Lock()
	superseded, refusal := r.superseded, r.refusal
	r.journal.add(e.Unit) // if it is refused, the journal is not folded any more
	large := min(r.journal.large, runlog.MaxLargeValues)
	if e.Release != nil {
		r.encodeRelease(&x, e.Release)
	}
	r.mu.Unlock()

	if refusal != nil && !e.onlyParks() {
		c.callbacks.push(func() { then(refusal) })
		return
	}

	err := ledger.ErrLost
	if !superseded {
		extension := r.talkExtension(&e.Entry)
		op := proto.Op{Verb: proto.VerbRunAppend, B: uint64(len(extension)), Val: runlog.AppendEntry(extension, &x)}
		if e.mayOverflow {
			op.A = c.journalReserve(e.undoes) + uint64(large)
		}
		releases := e.Release != nil
		if releases {
			op.Key = runlog.AppendSuspension(nil, &runlog.Suspension{Children: e.Release.Children, KnowsCancel: e.Release.KnowsCancel})
		}
		parks := releases && (e.Release.Reason == journal.Parked || e.Release.Reason == journal.Panicked)
		_, err = c.exec.Object().Start(r.session, &appendAnswer{r, then, releases, parks}, op)
	}
	if err == nil {
		return
	}

	r.refuse(err)
	c.callbacks.push(func() { then(err) })
	switch {
	case errors.Is(err, ledger.ErrTooLarge):
		text := fmt.Sprintf("one entry of its journal is too large for the ledger: %d bytes, and an error of %d", len(x.Unit), len(x.Report))
		c.node.Logger.Error("a durable run is parked", "run", r.id, "why", text)
		c.callbacks.push(func() { r.park(text) })
	case errors.Is(err, ledger.ErrOverloaded):
		_, _ = c.exec.Object().Start(r.session, nil, proto.Op{Verb: proto.VerbLeaseReturn, Val: taskqueue.AppendLease(nil, r.lease)})
	}
}

// encodeRelease sets the fields of x that say how the run is released.
func (r *ownedRun) encodeRelease(x *runlog.Entry, release *journal.Release) {
	x.Text = release.Text
	switch release.Reason {
	case journal.Finished:
		x.Reason, x.Outcome = runlog.Ended, taskqueue.Outcome(release.Report.Outcome)
		x.Report = appendReport(nil, r.client.node.Name, &release.Report)
		x.Keep = isNested(string(r.id))
		if s := record.RunState(release.State); s == record.RolledBack || s == record.Cancelled { // other states follow from the outcome
			x.State = release.State
		}

	case journal.Suspended:
		x.Reason, x.Signals = runlog.Suspended, release.Signals
		until := release.Until
		if at, ok := r.Deadline(); ok && !release.PastDeadline && (!until.IsZero() || len(release.Signals) > 0) && (until.IsZero() || at.Before(until)) {
			until = at
		}
		if !until.IsZero() {
			x.WakeIn = max(durations.Millis(until.Sub(r.client.cfg.Now())), 1)
		}

	case journal.Parked:
		x.Reason = runlog.Parked
	case journal.Panicked:
		x.Reason = runlog.Panicked
	}
}

// appendAnswer receives the ledger's answer to a journal entry.
type appendAnswer struct {
	run  *ownedRun
	then func(error)

	releases bool // the entry is the last one of the lease
	parks    bool // it may park the run
}

var errStale = errors.New("the run has another owner")

// Output implements ledger.Receiver.
func (w *appendAnswer) Output(o *proto.Output) bool {
	r, c := w.run, w.run.client
	if o.Code == machine.OK && !w.releases {
		c.callbacks.push(func() { w.then(nil) })
		return true
	}

	var err error
	switch o.Code {
	case machine.OK:
		c.warnOfUntaken(string(r.id), o.Num, o.Val)
	case machine.Refused:
		err = taskqueue.ErrorFromNumber(o.Aux)
		c.callbacks.push(func() { r.refuse(err) })
	default:
		err = errStale
	}
	c.callbacks.push(func() { w.then(err) })

	if why := err; o.Code == machine.Refused {
		c.callbacks.push(func() { r.park(fmt.Sprintf("the ledger refused an entry of its journal: %v", why)) })
		return true
	}
	if err == nil && w.parks {
		c.callbacks.push(r.retryCancelled)
	}

	forget := func() {
		c.mu.Lock()
		c.dropLease(r)
		c.mu.Unlock()
		if err != nil {
			c.callbacks.push(r.supersede)
		}
	}
	if c.node.Ledger.Alone() { // this goroutine may hold mu: see Client
		c.callbacks.push(forget)
	} else {
		forget()
	}
	return true
}

// Lost implements ledger.Receiver.
func (w *appendAnswer) Lost() { w.run.client.callbacks.push(func() { w.then(ledger.ErrLost) }) }
