package blackboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

const (
	inboxPage      = 64  // messages in a round
	stepBlock      = 256 // step numbers that the controller draws at a time
	underminePage  = 12  // hypotheses in a step that undermines; the largest fit into a transaction
	overtakenAlone = 3   // an offer that was overtaken so often runs while no other does

	maxOvertaken    = 100 // then an offer has failed
	maxWorkerLosses = 5   // then an offer has failed: its action may be what kills the nodes

	// A batch is committed when it has reached one of these. One more event may add
	// maxSources offers, and still fits into a transaction.
	batchBytes  = 200 << 10
	batchWrites = 400
)

var errDeposed = errors.New("blackboard: another node has become the controller")

// progress is the entry of Board.state: what the controller knows besides agenda and workers.
type progress struct {
	Status // with State and Pending not filled in

	Resting bool   // nothing happens until the next message
	Paused  bool   `json:",omitempty"`
	Granted int    `json:",omitempty"` // single steps that may still be done
	Stopped bool   `json:",omitempty"`
	Cursor  int    `json:",omitempty"` // records of the oldest message that were handled
	Trimmed uint64 `json:",omitempty"` // the last record that has left the trace

	// The fingerprint of the sources that get offers and, if the controller lacks some of them, until when.
	Sources      string    `json:",omitempty"`
	SourcesUntil time.Time `json:",omitzero"`

	// Where the budgets began.
	StepsBefore   int           `json:",omitempty"`
	ElapsedBefore time.Duration `json:",omitempty"`
}

// A controller turns messages into trace and offers, rates the offers, and hands them to
// workers. It runs on the node that has won Board.election. One goroutine uses it; others only
// call ratings, wait for workers to go, and hold the gate.
//
// A round has these steps:
//
//  1. Read the oldest messages. Append their records to the trace, make the offers that their
//     events trigger, and mark the readers that the events concern as stale.
//  2. Rate the stale offers.
//  3. If the inbox had no more, check whether to stop, and start the best offers. If it was
//     full again, make updates wait until then.
//  4. Commit, trim the trace, and wait for the next message.
//
// The controller changes its memory at once, and collects the same changes of the ledger in a
// batch. A batch is one transaction that also removes the messages that were handled, and holds
// only while Board.fence has this controller's number. It may end after any record and any
// rating, since progress.Cursor says how far a message has come. So the ledger always has a state
// that some controller was in, and each message takes effect once. After any error the controller
// is discarded. Its successor loads that state and rates all offers again, which also tells it
// their interests: those are not stored.
//
// The obvious design has each step make its offers in its own transaction. But that would make
// all steps conflict on the agenda and on the trace's next number, and would rerun an expensive
// action because a cheap rating was overtaken.
type controller struct {
	board *Board
	cfg   *Config
	fence uint64

	servedBefore bool // its call of Run or Serve has lost a session, or has been the controller

	progress
	agenda     *agenda
	workers    map[string]*workerState
	strategies []Hypothesis[Strategy] // by ID
	sources    sourceSet              // that get offers
	triggered  map[Trigger][]string   // names of sources
	interests  interests
	until      reader
	stale      map[*reader]bool
	reweigh    bool // the strategies have changed

	nextStep, endStep uint64    // step numbers that are drawn and not used
	counted           time.Time // up to when Elapsed is counted
	awaitsSources     bool      // nothing runs, and all offers that are ready are of absent sources

	wroteMessages bool // this round has caused messages that it has not read

	fullPages   int    // of the inbox, in a row
	releaseGate func() // nil while the gate is open; see passGate

	batch     []func(stx *shared.Tx)
	batchSize int // bytes, roughly

	watching sync.WaitGroup // goroutines that wait for workers to go, or hold the gate
	abort    context.CancelCauseFunc
}

type workerState struct {
	worker

	running      int
	stopWatching func() // ends the wait for the worker to go, and returns when it has ended
}

func newController(b *Board, cfg *Config) *controller {
	c := &controller{
		board: b, cfg: cfg, agenda: newAgenda(), counted: time.Now(),
		workers: map[string]*workerState{}, stale: map[*reader]bool{},
	}
	c.setSources(cfg.sourceSet())
	return c
}

// run controls the board until ctx ends or something fails.
func (c *controller) run(ctx context.Context) error {
	ctx, c.abort = context.WithCancelCause(ctx)
	defer c.watching.Wait()
	defer c.abort(nil)

	err := c.takeOver(ctx)
	for err == nil {
		err = c.round(ctx)
	}
	c.abort(err)
	return context.Cause(ctx)
}

// takeOver fences earlier controllers off, and loads what they have stored.
func (c *controller) takeOver(ctx context.Context) error {
	b := c.board
	err := shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		last, _, err := b.fence.In(stx).Load(stateKey)
		if err != nil {
			return err
		}

		c.fence = last + 1
		b.fence.In(stx).Store(stateKey, c.fence)
		c.progress, _, err = b.state.In(stx).Load(stateKey)
		return err
	})
	if err != nil {
		return err
	}

	workers, err := b.loadWorkers(ctx)
	if err != nil {
		return err
	}
	if err := c.adoptSources(ctx, workers); err != nil {
		return err
	}

	if err := c.drawSteps(ctx); err != nil {
		return err
	}
	if c.strategies, err = b.loadStrategies(ctx); err != nil {
		return err
	}

	for _, w := range workers {
		c.addWorker(ctx, w)
	}

	for e, err := range b.agenda.All(ctx) {
		if err != nil {
			return err
		}

		o := c.newOffer(e.Value)
		if w := c.workers[o.Worker]; w != nil {
			w.running++
		}
		c.add(o)
		c.stale[&o.reader] = true
	}

	c.stale[&c.until] = true
	c.Controller = b.node.Name()
	return nil
}

func (c *controller) round(ctx context.Context) error {
	messages, err := c.board.inbox.First(ctx, inboxPage)
	if err != nil {
		return err
	}

	c.closeGateIfBehind(ctx, len(messages))
	c.countTime()
	c.wroteMessages = false
	for _, m := range messages {
		if err := c.handleMessage(ctx, m); err != nil {
			return err
		}
	}

	// With messages left, the ratings may be outdated, and the best offer not made yet.
	settled := len(messages) < inboxPage && !c.wroteMessages
	if settled {
		if err := c.rateStale(ctx); err != nil {
			return err
		}
		if err := c.schedule(ctx); err != nil {
			return err
		}
	} else if c.outOfTime() && c.hasWork() { // a stream of messages must not keep the board going
		c.stop(reasonTime)
	}

	if err := c.commit(ctx); err != nil || !settled {
		return err
	}
	c.openGate()
	return c.waitForMessage(ctx)
}

// waitForMessage returns when the inbox has a message, or the budget of time is spent.
func (c *controller) waitForMessage(ctx context.Context) error {
	waiting := ctx
	if c.cfg.MaxTime > 0 && c.spendsTime() && !c.Stopped {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, c.timeLeft())
		defer cancel()
	}

	_, err := c.board.inbox.Read(waiting)
	if waiting.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// handleMessage handles the oldest message, from where the last controller has stopped.
func (c *controller) handleMessage(ctx context.Context, entry space.Entry[message]) (err error) {
	m := &entry.Value
	c.Resting = c.Resting && !m.Work // workers come and go, also when the last one has just seen the board rest
	c.awaitsSources = c.awaitsSources && !m.Work

	resign := false
	switch {
	case m.Joined != nil:
		resign, err = c.handleJoined(ctx, *m.Joined, m.Head.Time)
	case m.Left != "":
		err = c.removeWorker(ctx, m.Left)
	case c.Cursor == 0:
		err = c.handleHead(ctx, m.Head)
		c.Cursor = 1
	}

	for err == nil && m.Work && c.Cursor <= len(m.Changes) {
		ch := &m.Changes[c.Cursor-1]
		if err = c.handleChange(ctx, &m.Head, ch); err == nil {
			c.Cursor++
			err = c.commitIfFull(ctx)
		}
	}
	if err != nil {
		return err
	}

	c.Cursor = 0
	c.write(nil, func(stx *shared.Tx) { c.board.inbox.In(stx).Remove(entry) })
	if resign {
		return cmp.Or(c.commit(ctx), errDeposed)
	}
	return c.commitIfFull(ctx)
}

// handleHead handles an order, or the end of a step.
func (c *controller) handleHead(ctx context.Context, head Record) error {
	switch head.Kind {
	case Paused:
		c.Paused, c.Granted = true, 0
		c.forgetSingleStep()
	case Stepped:
		c.Paused = true
		c.Granted++
	case Stopped:
		c.Stopped, c.Reason = true, head.Note
	case Resumed:
		if err := c.resume(ctx); err != nil {
			return err
		}
	}

	c.appendRecord(head, 0)
	if o := c.agenda.running[head.Step]; o != nil {
		c.handleOutcome(o, &head)
	}
	return nil
}

// forgetSingleStep keeps a single step that still runs from using up one that is granted later.
func (c *controller) forgetSingleStep() {
	for _, o := range c.agenda.running { // at most one is single
		if o.Single {
			c.modify(o, func() { o.Single = false })
			return
		}
	}
}

// resume may commit before the order is marked as handled, so it must be repeatable.
func (c *controller) resume(ctx context.Context) error {
	for _, step := range slices.Sorted(maps.Keys(c.agenda.failed)) {
		o := c.agenda.failed[step]
		c.modify(o, func() { o.Failure, o.Overtaken, o.Losses = "", 0, 0 })
		c.stale[&o.reader] = true
		if err := c.commitIfFull(ctx); err != nil {
			return err
		}
	}

	if c.Stopped {
		c.StepsBefore, c.ElapsedBefore = c.Steps, c.Elapsed
	}
	c.Paused, c.Granted, c.Stopped, c.Reason, c.Failure = false, 0, false, "", ""
	c.stale[&c.until] = true
	return nil
}

// handleOutcome takes an offer whose job has ended off the agenda, or puts it back.
func (c *controller) handleOutcome(o *offer, head *Record) {
	if w := c.workers[o.Worker]; w != nil {
		w.running--
	}
	if o.Single && (head.Kind == Done || head.Kind == Failed) {
		c.Granted = max(c.Granted-1, 0)
	}

	if head.Kind == Done {
		c.Steps++
		c.delete(o)
		return
	}
	if head.Kind == Overtaken {
		c.Overtaken++
	}

	// The rival that waits may be the older one: it may have run too, and come back first.
	if rival := c.agenda.idle[o.key()]; rival != nil {
		if rival.Event.Seq > o.Event.Seq {
			c.drop(o, fmt.Sprintf("step %d is for a later event", rival.Step))
			return
		}
		c.drop(rival, fmt.Sprintf("step %d is for a later event", o.Step))
	}

	c.stale[&o.reader] = true
	c.modify(o, func() {
		o.Worker, o.Ticket, o.Node, o.Single = "", "", "", false
		switch head.Kind {
		case Failed:
			c.markFailed(o, head.Note)
		case Overtaken:
			o.Overtaken++
		case Lost:
			o.Losses++
		}
	})

	switch {
	case o.Overtaken >= maxOvertaken:
		c.fail(o, fmt.Sprintf("it was overtaken %d times, last because %s", o.Overtaken, head.Note))
	case o.Losses >= maxWorkerLosses:
		c.fail(o, fmt.Sprintf("%d nodes were lost while they ran it", o.Losses))
	}
}

// handleChange records an event, and makes the offers that it triggers.
func (c *controller) handleChange(ctx context.Context, head *Record, ch *change) error {
	h := ch.Hypothesis
	e := Event{Seq: c.Seq + 1, Kind: ch.Kind, Source: head.Source, ID: h.ID, Level: h.Level, Key: h.Key, Place: h.Place}
	if ch.Kind == Undermined {
		e.Lost = head.Event.ID
	}

	switch ch.Kind {
	case Posted:
		c.Hypotheses++
	case Retracted:
		c.Hypotheses--
		if err := c.undermine(ctx, e); err != nil {
			return err
		}
	}

	r := Record{Kind: ch.Kind, Time: head.Time, Step: head.Step, Source: head.Source, Node: head.Node, Hypothesis: h}
	c.appendRecord(r, e.Seq-uint64(c.Cursor))
	if h.Level == string(Strategies) {
		c.changeStrategy(ch)
	}

	for _, version := range []*rawHypothesis{h, ch.Before} {
		if version != nil {
			c.interests.concerned(version, func(r *reader) { c.stale[r] = true })
		}
	}

	for _, source := range c.triggered[Trigger{h.Level, ch.Kind}] {
		o := c.agenda.idle[offerKey{source, h.ID, ch.Kind}]
		if o == nil {
			step, err := c.newStep(ctx)
			if err != nil {
				return err
			}
			o = c.newOffer(storedOffer{Offer: Offer{Step: step, Source: source}})
		}

		c.modify(o, func() { o.storedOffer = storedOffer{Offer: Offer{Step: o.Step, Source: source, Event: e}} })
		c.stale[&o.reader] = true
	}
	return nil
}

// undermine removes a retracted hypothesis from the support of all others, in steps of its own.
// Tx.Retract cannot do that: their number has no limit, and its transaction has. A successor
// may repeat undermine, and finds what is left.
func (c *controller) undermine(ctx context.Context, retraction Event) error {
	for more := true; more; {
		links, err := c.board.links.First(ctx, underminePage, space.Eq("Lower", uint64(retraction.ID)))
		if err != nil || len(links) == 0 {
			return err
		}
		more, c.wroteMessages = len(links) == underminePage, true

		step, err := c.newStep(ctx)
		if err != nil {
			return err
		}
		head := c.board.newRecord(Done, step)
		head.Event = retraction

		err = c.board.update(ctx, head, func(tx *Tx) error {
			for _, l := range links {
				h, err := tx.load(ID(l.Value.Upper))
				if err != nil {
					return err
				}
				if h != nil && slices.Contains(h.Support, retraction.ID) {
					weaker := withValue(h, h.Value)
					weaker.Support = slices.DeleteFunc(weaker.Support, func(id ID) bool { return id == retraction.ID })
					tx.apply(Undermined, &weaker)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// changeStrategy follows an event at the level Strategies. takeOver may have seen its effect.
func (c *controller) changeStrategy(ch *change) {
	c.reweigh = true
	c.strategies = slices.DeleteFunc(c.strategies, func(s Hypothesis[Strategy]) bool { return s.ID == ch.Hypothesis.ID })

	if s, err := decodeHypothesis[Strategy](ch.Hypothesis); err == nil && ch.Kind != Retracted {
		c.strategies = append(c.strategies, s)
		sortByID(c.strategies)
	}
}

// addWorker notes a worker, and sends a message when it is gone.
func (c *controller) addWorker(ctx context.Context, w worker) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	c.workers[w.ID] = &workerState{worker: w, stopWatching: func() { cancel(); <-ended }}

	c.watching.Go(func() {
		defer close(ended)
		defer cancel()

		// An earlier controller may have destroyed the mutex, which also means that the worker is gone.
		err := c.board.presence(w.ID).Do(ctx, func(context.Context, shared.Token) error { return nil })
		if err == nil || errors.Is(err, shared.ErrDestroyed) {
			_, err = c.board.inbox.Write(ctx, message{Left: w.ID})
		}
		if err != nil && ctx.Err() == nil {
			c.abort(err)
		}
	})
}

// removeWorker forgets a worker, destroys its mutex, and ends its jobs. Their outcomes come as
// messages, whether the worker or the controller has been first to end them.
func (c *controller) removeWorker(ctx context.Context, id string) error {
	w := c.workers[id]
	if w != nil {
		w.stopWatching() // which could create the mutex again
	}
	if err := c.board.presence(id).Destroy(ctx); err != nil && !errors.Is(err, shared.ErrDestroyed) {
		return err
	}
	if w == nil {
		return nil
	}

	untaken, err := c.board.mail.List(ctx, space.Eq("Worker", id))
	if err != nil {
		return err
	}

	for _, step := range slices.Sorted(maps.Keys(c.agenda.running)) {
		o := c.agenda.running[step]
		if o.Worker != id {
			continue
		}

		c.wroteMessages = true
		kind, note := Lost, "its node was lost"
		if slices.ContainsFunc(untaken, func(e space.Entry[job]) bool { return e.Value.Ticket == o.Ticket }) {
			kind, note = Interrupted, "its worker had gone"
		}
		if err := c.board.report(ctx, &job{Ticket: o.Ticket, Offer: o.Offer}, kind, note); err != nil {
			return err
		}
	}

	if len(untaken) > 0 { // do not wait: a deposed controller may have taken them meanwhile
		if _, err := c.board.mail.TryTakeUpTo(ctx, len(untaken), space.Eq("Worker", id)); err != nil {
			return err
		}
	}

	delete(c.workers, id)
	c.write(nil, func(stx *shared.Tx) { c.board.workers.In(stx).Delete(id) })
	return nil
}

func (c *controller) drawSteps(ctx context.Context) (err error) {
	c.nextStep, err = c.board.drawSteps(ctx, stepBlock)
	c.endStep = c.nextStep + stepBlock
	return err
}

func (c *controller) newStep(ctx context.Context) (uint64, error) {
	if c.nextStep == c.endStep {
		if err := c.drawSteps(ctx); err != nil {
			return 0, err
		}
	}

	c.nextStep++
	return c.nextStep - 1, nil
}

func (c *controller) newOffer(stored storedOffer) *offer {
	o := &offer{storedOffer: stored}
	o.reader.offer = o
	return o
}

func (c *controller) add(o *offer) {
	o.Priority = priorityOf(&o.Offer, c.strategies)
	c.agenda.add(o)
}

// modify calls f to modify an offer, which may be new, and stores the offer.
func (c *controller) modify(o *offer, f func()) {
	c.agenda.remove(o)
	f()
	c.add(o)

	stored := o.storedOffer
	c.write(stored, func(stx *shared.Tx) { c.board.agenda.In(stx).Store(stored.Step, stored) })
}

func (c *controller) delete(o *offer) {
	c.agenda.remove(o)
	c.interests.set(&o.reader, nil)
	delete(c.stale, &o.reader)
	c.write(nil, func(stx *shared.Tx) { c.board.agenda.In(stx).Delete(o.Step) })
}

func (c *controller) drop(o *offer, why string) {
	c.appendRecord(o.record(Dropped, why), 0)
	c.delete(o)
}

// fail records a failure of an offer that does not run.
func (c *controller) fail(o *offer, why string) {
	c.appendRecord(o.record(Failed, why), 0)
	c.modify(o, func() { c.markFailed(o, shorten(why)) })
}

func (c *controller) markFailed(o *offer, why string) {
	o.Failure = cmp.Or(why, "an error without a text")
	c.Failure = fmt.Sprintf("source %q, step %d: %s", o.Source, o.Step, o.Failure)
}

// write adds a change to the batch. It has about the size of value.
func (c *controller) write(value any, f func(stx *shared.Tx)) {
	const overhead = 300 // bytes: the object's name, and the fields for its indexes
	c.batch = append(c.batch, f)
	c.batchSize += overhead + encodedSize(value)
}

func (c *controller) commitIfFull(ctx context.Context) error {
	if c.batchSize < batchBytes && len(c.batch) < batchWrites {
		return nil
	}
	return c.commit(ctx)
}

// commit stores the batch, and then trims the trace.
func (c *controller) commit(ctx context.Context) error {
	for {
		if err := c.storeBatch(ctx); err != nil || !c.traceIsTooLong() {
			return err
		}
		if err := c.trimTrace(ctx); err != nil {
			return err
		}
	}
}

// storeBatch stores the batch and the progress, in one transaction.
func (c *controller) storeBatch(ctx context.Context) error {
	c.Offers, c.Running, c.Failed, c.Workers = len(c.agenda.offers), len(c.agenda.running), len(c.agenda.failed), 0
	for _, w := range c.workers {
		c.Workers += w.Slots
	}
	if c.Stopped && c.Reason == reasonUntilFailed {
		c.Failed++
	} else if c.Failed == 0 {
		c.Failure = ""
	}

	stored := c.progress
	stored.Resting = c.Resting && !c.traceIsTooLong() // Run must not end the controller before that is mended

	batch := c.batch
	c.batch, c.batchSize = nil, 0
	return shared.Atomically(ctx, c.board.node, func(stx *shared.Tx) error {
		fence, _, err := c.board.fence.In(stx).Load(stateKey)
		if err != nil {
			return err
		}
		if fence != c.fence {
			return errDeposed
		}

		for _, f := range batch {
			f(stx)
		}
		c.board.state.In(stx).Store(stateKey, stored)
		return nil
	})
}
