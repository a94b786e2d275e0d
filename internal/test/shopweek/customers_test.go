package shopweek

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// An answer is what the shop's front node knows about something that it has sent.
type answer string

const (
	accepted answer = "accepted"
	refused  answer = "refused"
	unknown  answer = "unknown"
)

// A purchase is an order and what its customer does and sees. The customer's goroutine owns the
// fields after finished until it sets that field.
type purchase struct {
	order
	booking     booking
	carrier     string
	delay       time.Duration   // until the webhook is sent
	twice       bool            // the webhook is repeated at once
	decideAfter time.Duration   // until an approval is sent
	decideWhen  <-chan struct{} // if not nil, customs decide only after it is closed
	cartNotes   []time.Duration // the pause before each note for the cart
	lateNotes   int             // notes that are sent when the run is about to end
	lateAfter   time.Duration   // from the run's last effect to the first of those

	awaitsRepair atomic.Bool // the run has failed at BrokenAt

	finished atomic.Bool
	answer   answer
	signals  []sentSignal
	ended    bool // the future has ended, with the next three fields
	receipt  receipt
	err      error
	endedAt  time.Time
}

type sentSignal struct {
	value  string
	answer answer
}

// A chore is a task with an ID, and what its submitter sees. Its fields are owned as in a purchase.
type chore struct {
	order
	executor *executor.Executor
	what     effect
	delay    time.Duration

	finished atomic.Bool
	answer   answer
	ended    bool
	number   int
	err      error
}

// drawPurchase returns the next ordinary order. Each kind comes once in twelve orders, so that the
// short week has them all under every seed.
func (w *week) drawPurchase(within time.Duration) *purchase {
	random := w.random
	p := &purchase{delay: drawTime(random, within), twice: random.IntN(8) == 0, decideAfter: drawTime(random, 3*time.Second)}
	p.Direct, p.Slow = random.IntN(4) == 0, random.IntN(10) == 0
	if random.IntN(4) == 0 {
		p.Hiccups = 1 + random.IntN(3)
	}
	if random.IntN(2) == 0 {
		p.lateNotes, p.lateAfter = []int{1, 2, 3, 12}[random.IntN(4)], drawTime(random, replyTime*3/2)
	}

	switch len(w.purchases) % 12 {
	case 0, 1:
		p.Cart = true
		for range 1 + random.IntN(8) {
			p.cartNotes = append(p.cartNotes, drawTime(random, cartTime/2))
		}
	case 2:
		p.Review, p.Rejected = true, random.IntN(3) == 0
	case 3:
		p.Customs, p.Returned = true, random.IntN(3) == 0
	case 4:
		p.FailsAt = confirm // undoes finished children, and the child of a child
	case 5:
		p.FailsAt, p.Direct = post, false // the child undoes its own charge
	case 6:
		p.FailsAt = []effect{charge, pack, label}[random.IntN(3)]
	case 7, 8:
		if p.carrier = brokenCarrier; !w.carrierMended {
			p.BrokenAt, p.Slow, p.lateNotes = mail, false, 0
		}
		if p.BrokenAt != "" && len(w.purchases)%12 == 8 {
			p.BrokenAt = []effect{label, confirm}[random.IntN(2)]
		}
	case 9:
		p.carrier = brokenCarrier // succeeds, so the repair must leave it alone
	case 10:
		p.booking = []booking{overtaken, abandoned}[len(w.purchases)/12%2]
	}

	if p.booking == raisedAlone && random.IntN(3) == 0 {
		p.booking = committed
	}
	return p
}

func drawTime(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
}

// trade sends the webhooks of ordinary orders within a time, and two tasks for three orders. It does not wait.
func (w *week) trade(orderCount int, within time.Duration) {
	for i := range orderCount {
		w.place(w.drawPurchase(within))

		// In the sale the hub may accept a statement and refuse its children, which rightly fails it.
		if i%6 == 1 && !w.onSale {
			w.assign(&chore{executor: backOffice(w.front), what: statement, delay: drawTime(w.random, within)})
		}
		if i%2 == 1 {
			continue
		}

		c := &chore{executor: backOffice(w.front), what: invoice, delay: drawTime(w.random, within)}
		if w.random.IntN(6) == 0 {
			c.what, c.Slow = export, true
		}
		w.assign(c)
	}
}

// place gives an order its ID and starts its customer.
func (w *week) place(p *purchase) *purchase {
	p.ID = fmt.Sprintf("order-%04d", len(w.purchases))
	p.Customer, p.Address, p.carrier = cmp.Or(p.Customer, customerName(len(w.purchases))), secret, cmp.Or(p.carrier, "van")
	w.purchases = append(w.purchases, p)
	w.spawn(func() {
		defer p.finished.Store(true)
		w.buy(p)
	})
	return p
}

// assign gives a task its ID and starts its submitter.
func (w *week) assign(c *chore) *chore {
	c.ID, c.Address = fmt.Sprintf("task-%04d", len(w.chores)), secret
	w.chores = append(w.chores, c)
	w.spawn(func() {
		defer c.finished.Store(true)
		pause(w.ctx, c.delay)

		var f *executor.Future[int]
		if f, c.answer = w.submit(c); c.answer == accepted {
			c.number, c.err = f.Wait(w.ctx)
			c.ended = w.ctx.Err() == nil
		}
	})
	return c
}

// buy sends the webhook of an order, then its signals and approvals, and waits for its end.
func (w *week) buy(p *purchase) {
	pause(w.ctx, p.delay)
	var f *distgear.Future[receipt]
	if f, p.answer = w.raise(p); p.answer != accepted {
		return
	}
	if p.twice {
		w.raise(p)
	}
	if p.booking == committed {
		defer w.book.awaitEffect(w.ctx, p.invoiceID(), invoice)
	}
	if p.BrokenAt != "" {
		var found answer
		if f, found = w.awaitRepair(p, f); found != accepted {
			return
		}
	}

	// The customer stops signalling and deciding when the run has ended, however it did.
	running, stop := context.WithCancel(w.ctx)
	var talking sync.WaitGroup
	talking.Go(func() { w.talk(running, p) })
	p.receipt, p.err = f.Wait(w.ctx)
	p.ended, p.endedAt = w.ctx.Err() == nil, time.Now()
	stop()
	talking.Wait()
}

// talk sends the signals and approvals of an order until ctx ends.
func (w *week) talk(ctx context.Context, p *purchase) {
	for _, d := range p.cartNotes {
		pause(ctx, d)
		w.sendNote(p)
	}
	if p.Review && pause(ctx, p.decideAfter) {
		w.decide(ctx, record.RunID(p.ID), "review", !p.Rejected)
	}

	if p.Customs && w.book.awaitEffect(ctx, p.ID, declare) {
		if p.decideWhen != nil {
			select {
			case <-p.decideWhen:
			case <-ctx.Done():
			}
		}
		pause(ctx, p.decideAfter)
		w.decide(ctx, w.book.page(p.ID).with(declare, done)[0].Run, "customs", !p.Returned)
	}

	// The last effect of an order is its confirmation, or the last undo of its rollback.
	if p.lateNotes > 0 {
		w.book.awaitEffect(ctx, p.ID, confirm, release)
		pause(ctx, p.lateAfter)
	}
	for range p.lateNotes {
		w.sendNote(p)
	}
}

// sendNote sends a signal with a value of its own, once.
func (w *week) sendNote(p *purchase) {
	ctx, cancel := context.WithTimeout(w.ctx, testkit.Patience)
	defer cancel()

	s := sentSignal{value: fmt.Sprint("note ", len(p.signals), " for ", secret), answer: refused}
	switch err := w.front.TellRun(ctx, record.RunID(p.ID), distgear.Signal{Name: "note", Value: s.value}); {
	case err == nil:
		s.answer = accepted
	case errors.Is(err, distgear.ErrUnknown), ctx.Err() != nil:
		s.answer = unknown
	case errors.Is(err, distgear.ErrOverloaded):
		w.noteRefusal("signals", err)
	case !errors.Is(err, distgear.ErrInvalid): // which means that the run has ended
		w.t.Errorf("signalling %s: %v", p.ID, err)
	}
	p.signals = append(p.signals, s)
}

// decide sends an approval until it is accepted or ctx ends.
func (w *week) decide(ctx context.Context, id record.RunID, name string, approved bool) {
	poll(ctx, retryPause, func() bool {
		err := w.front.ApproveRun(ctx, id, name, record.Approval{Approved: approved})
		switch {
		case err == nil, ctx.Err() != nil:
		case errors.Is(err, distgear.ErrUnknown):
			return false
		case errors.Is(err, distgear.ErrOverloaded):
			w.noteRefusal("approvals", err)
			return false
		case !errors.Is(err, distgear.ErrInvalid):
			w.t.Errorf("approving %s: %v", id, err)
		}
		return true
	})
}

func (w *week) raise(p *purchase) (*distgear.Future[receipt], answer) {
	return deliver(w, "orders", p.ID, func(ctx context.Context) (*distgear.Future[receipt], error) {
		if p.booking != raisedAlone {
			return w.raiseInTransaction(ctx, p)
		}
		return w.shop.order.Raise(ctx, w.front, p.order, p.options()...)
	})
}

func (w *week) submit(c *chore) (*executor.Future[int], answer) {
	return deliver(w, "tasks", c.ID, func(ctx context.Context) (*executor.Future[int], error) {
		return executor.Submit(ctx, c.executor, w.shop.actions[c.what], request{Order: c.order}, executor.ID(c.ID))
	})
}

const (
	retryPause  = 200 * time.Millisecond
	maxRefusals = 5 // after these a webhook is not sent again
)

// deliver sends a webhook as a provider does: again and again while the outcome is unknown, and a few
// times while it is refused.
func deliver[F any](w *week, kind, id string, send func(context.Context) (F, error)) (future F, result answer) {
	result = refused
	for refusals := 0; refusals < maxRefusals && w.ctx.Err() == nil; pause(w.ctx, retryPause) {
		ctx, cancel := context.WithTimeout(w.ctx, testkit.Patience)
		f, err := send(ctx)
		timedOut := ctx.Err() != nil
		cancel()

		switch {
		case err == nil:
			return f, accepted
		case errors.Is(err, errWithdrawn):
			return future, refused
		case errors.Is(err, distgear.ErrUnknown), timedOut:
			result = unknown
		case errors.Is(err, distgear.ErrOverloaded), errors.Is(err, executor.ErrFull):
			w.noteRefusal(kind, err)
			refusals++
		default:
			w.t.Errorf("sending %s: %v", id, err)
			return future, result
		}
	}
	return future, result
}

// noteRefusal counts a refusal, which is right only with shrunk bounds.
func (w *week) noteRefusal(kind string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refusals[kind]++; w.refusals[kind] > 1 {
		return
	}

	if shrunk() {
		w.t.Logf("the first refusal of %s: %v", kind, err)
	} else {
		w.t.Errorf("%s are refused, far below every limit: %v", kind, err)
	}
}

// findRun returns the record of a run. It asks again while hubs or nodes do not answer, and also
// works after the week has ended.
func (w *week) findRun(id record.RunID) (rec record.Run, err error) {
	ctx, cancel := w.patience()
	defer cancel()
	poll(ctx, retryPause, func() bool {
		rec, err = w.front.FindRun(ctx, id)
		return !errors.Is(err, distgear.ErrUnknown)
	})
	return rec, err
}

// patience returns the context for a question that the judge may ask after the week has ended.
func (w *week) patience() (context.Context, context.CancelFunc) {
	return context.WithTimeout(w.t.Context(), testkit.Patience)
}

// isUnanswered reports whether a query has failed because the hub was away or busy.
func isUnanswered(err error) bool {
	return errors.Is(err, distgear.ErrUnknown) || errors.Is(err, distgear.ErrNoNode)
}

// pause waits for d, and reports whether ctx has lasted that long.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// poll calls holds at intervals, and reports whether it has returned true before ctx ended.
func poll(ctx context.Context, interval time.Duration, holds func() bool) bool {
	for !holds() {
		if !pause(ctx, interval) {
			return false
		}
	}
	return true
}
