package blackboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/shared"
)

// parallelRatings is the number of ratings at a time, whose reads share their round trips.
const parallelRatings = 32

// The reasons for which the controller stops a board.
const (
	reasonUntil       = "the stop condition holds"
	reasonUntilFailed = "the stop condition has failed"
	reasonSteps       = "the budget of steps is spent"
	reasonTime        = "the budget of time is spent"
)

// rateStale brings the priorities of all offers that do not run up to date.
func (c *controller) rateStale(ctx context.Context) error {
	if c.reweigh {
		c.reweigh = false
		var changed []*offer
		for _, o := range c.agenda.idle {
			if o.Priority != priorityOf(&o.Offer, c.strategies) {
				changed = append(changed, o)
			}
		}
		for _, o := range changed {
			c.agenda.remove(o)
			c.add(o)
		}
	}

	// An offer that runs checks itself, and becomes stale again if it comes back.
	var stale []*offer
	for r := range c.stale {
		if r.offer != nil && r.offer.Worker == "" {
			stale = append(stale, r.offer)
		}
	}
	slices.SortFunc(stale, func(a, b *offer) int { return cmp.Compare(a.Step, b.Step) })
	c.stale = map[*reader]bool{&c.until: c.stale[&c.until]} // a new map, since ranging over one takes as long as it was ever large

	for offers := range slices.Chunk(stale, parallelRatings) {
		ratings := make([]rating, len(offers))
		var calls sync.WaitGroup
		for i, o := range offers {
			calls.Go(func() { ratings[i] = c.rate(ctx, o) })
		}
		calls.Wait()

		for i, o := range offers {
			if err := c.applyRating(o, &ratings[i]); err != nil {
				return err
			}
			if err := c.commitIfFull(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// A rating is the result of asking a source about an offer.
type rating struct {
	assessment

	queries []query
	err     error
}

func (c *controller) rate(ctx context.Context, o *offer) rating {
	s, e := c.cfg.source(o.Source), o.Event
	if c.sources[o.Source] == nil {
		return rating{assessment: assessment{dropped: "the board is now run without its source"}}
	}
	isAbsent := s == nil
	if isAbsent { // the offer waits for a node that has the source, and that node rates it again
		s = new(Source)
	}

	assess := s.assess
	if o.Failure != "" { // its functions are not called again until Resume
		assess = new(Source).assess
	}
	a, queries, err := evaluate(ctx, c.board, min(s.timeout(), maxRatingTime), func(tx *Tx) (assessment, error) { return assess(tx, e) })
	if isAbsent && o.Rated {
		a.rating, a.touches = o.Rating, o.Touches
	}
	return rating{a, queries, err}
}

// evaluate calls f, which is the user's code, with one state of the board. It returns the result
// and what f has read.
func evaluate[T any](ctx context.Context, b *Board, timeout time.Duration, f func(*Tx) (T, error)) (result T, queries []query, err error) {
	err = shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		var v T
		tx := b.begin(stx, 0, "")
		err := tx.supervise(ctx, timeout, func(context.Context) (err error) {
			v, err = f(tx)
			return err
		})
		if err == nil {
			result, queries = v, tx.queries
		}
		return err
	})
	return result, queries, err
}

func (c *controller) applyRating(o *offer, r *rating) error {
	switch {
	case isSourceFailure(r.err):
		c.interests.set(&o.reader, []query{{id: o.Event.ID}})
		c.fail(o, "rating: "+r.err.Error())
		return nil
	case r.err != nil:
		return r.err
	case r.dropped != "":
		c.drop(o, r.dropped)
		return nil
	}

	c.interests.set(&o.reader, r.queries)
	if o.Failure != "" || o.Rated && o.Rating == r.rating && o.Touches == r.touches {
		return nil
	}

	kind := Rated
	if !o.Rated {
		kind = Offered
	}
	c.modify(o, func() { o.Rated, o.Rating, o.Touches = true, r.rating, r.touches })
	c.appendRecord(o.record(kind, ""), 0)
	return nil
}

// schedule stops the board or starts offers, and notes whether the board rests. The ratings
// must be up to date.
func (c *controller) schedule(ctx context.Context) error {
	if err := c.checkUntil(ctx); err != nil {
		return err
	}

	c.countTime()
	switch {
	case !c.hasWork():
		c.Granted = 0
	case c.cfg.MaxSteps > 0 && c.Steps-c.StepsBefore >= c.cfg.MaxSteps:
		c.stop(reasonSteps)
	case c.outOfTime():
		c.stop(reasonTime)
	}

	for c.mayStart() {
		o := c.agenda.best(func(source string) bool { return c.freeWorker(source) != nil })
		if o == nil || o.Overtaken >= overtakenAlone && len(c.agenda.running) > 0 {
			break
		}

		c.start(o, c.freeWorker(o.Source))
		if err := c.commitIfFull(ctx); err != nil {
			return err
		}
	}

	c.Resting = len(c.agenda.running) == 0 && (c.agenda.ready == 0 || !c.mayStart())
	c.awaitsSources = !c.Resting && len(c.agenda.running) == 0 && c.agenda.best(func(source string) bool { return c.cfg.source(source) != nil }) == nil
	if !c.Stopped {
		c.Reason = ""
		if !c.Resting && len(c.agenda.running) == 0 {
			c.Reason = fmt.Sprintf("no node runs the action of source %q", c.agenda.best(func(string) bool { return true }).Source)
		}
	}
	return nil
}

func (c *controller) checkUntil(ctx context.Context) error {
	if c.cfg.Until == nil || c.Stopped || !c.stale[&c.until] {
		return nil
	}
	delete(c.stale, &c.until)

	holds, queries, err := evaluate(ctx, c.board, maxRatingTime, c.cfg.Until)
	switch {
	case isSourceFailure(err):
		c.Failure = shorten("the stop condition: " + err.Error())
		c.stop(reasonUntilFailed)
	case err != nil:
		return err
	case holds:
		c.stop(reasonUntil)
	}

	c.interests.set(&c.until, queries)
	return nil
}

func (c *controller) stop(reason string) {
	if c.Stopped {
		return
	}
	c.Stopped, c.Reason = true, reason

	r := c.board.newRecord(Stopped, 0)
	r.Note = reason
	c.appendRecord(r, 0)
}

// mayStart reports whether orders, budgets and the offers that run allow one more.
func (c *controller) mayStart() bool {
	running := len(c.agenda.running)
	switch {
	case c.Stopped:
		return false
	case c.Paused:
		return c.Granted > 0 && running == 0
	case c.cfg.MaxSteps > 0 && c.Steps-c.StepsBefore+running >= c.cfg.MaxSteps:
		return false
	case running == 1:
		for _, o := range c.agenda.running {
			return o.Overtaken < overtakenAlone
		}
	}
	return true
}

// freeWorker returns the least busy worker that has room for an action of a source, or nil.
func (c *controller) freeWorker(source string) (best *workerState) {
	for _, w := range c.workers {
		if w.running < w.Slots && (best == nil || w.running < best.running) && slices.Contains(w.Sources, source) {
			best = w
		}
	}
	return best
}

// start hands an offer to a worker.
func (c *controller) start(o *offer, w *workerState) {
	w.running++
	c.modify(o, func() {
		o.Worker, o.Node, o.Single = w.ID, w.Node, c.Paused
		o.Ticket = fmt.Sprint(c.Seq + 1) // the number of the record below
	})
	c.appendRecord(o.record(Started, ""), 0)

	j := job{Worker: w.ID, Ticket: o.Ticket, Offer: o.Offer}
	if c.cfg.MaxTime > 0 {
		j.TimeLeft = c.timeLeft()
	}
	c.write(j, func(stx *shared.Tx) {
		c.board.jobs.In(stx).Store(j.Offer.Step, j.Ticket)
		c.board.mail.In(stx).Write(j)
	})
}

// countTime adds the time since its last call to Elapsed, if the board has spent it.
func (c *controller) countTime() {
	now := time.Now()
	if c.spendsTime() {
		c.Elapsed += now.Sub(c.counted)
	}
	c.counted = now
}

// spendsTime reports whether the time that passes counts against Config.MaxTime.
func (c *controller) spendsTime() bool { return !c.Resting && !c.awaitsSources }

func (c *controller) hasWork() bool { return c.agenda.ready+len(c.agenda.running) > 0 }

func (c *controller) outOfTime() bool { return c.cfg.MaxTime > 0 && c.timeLeft() <= 0 }

func (c *controller) timeLeft() time.Duration { return c.cfg.MaxTime - (c.Elapsed - c.ElapsedBefore) }
