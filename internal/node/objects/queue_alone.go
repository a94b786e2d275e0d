package objects

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// An aloneQueue is the state of a queue in a process that is alone. It uses the same machine as the hub, with
// items as they are.
//
// Each queue is a session of its own for its machine. Transfers have session 0, because two queues know them.
// If two queues are locked, the one with the lower id is locked first.
type aloneQueue[T any] struct {
	q       *Queue[T]
	numbers *aloneNumbers
	id      machine.Session

	aloneLock // its mu guards what follows
	machine   machine.Queue[T]
	out       machine.Out[T] // what the machine reports; empty while mu is free
	lastReq   uint64
	waiting   map[uint64]*queueWaiter[T] // by the numbers of their requests

	dropped      uint64                          // see head
	transactions map[*queuePart[T]]chan struct{} // that wait until what they have read changes
}

// A queueWaiter is a goroutine that waits for the answer to its request.
type queueWaiter[T any] struct {
	code     machine.Code // 0 if the node has left
	item     T
	answered chan struct{} // has room for one, so that notify does not block
}

// aloneNumbers are shared by all maps, queues and locks of a node.
type aloneNumbers struct {
	objects   atomic.Uint64
	transfers atomic.Uint64

	// The highest numbers of the maps and locks that were destroyed. A new object of the name continues above them.
	revisions, tokens floor
}

// A floor is a number that never falls.
type floor struct{ atomic.Uint64 }

func (f *floor) raise(to uint64) {
	for now := f.Load(); now < to && !f.CompareAndSwap(now, to); {
		now = f.Load()
	}
}

type aloneNumbersKey struct{}

func getAloneNumbers(h Host) *aloneNumbers {
	return h.Node.Value(aloneNumbersKey{}, func() any { return &aloneNumbers{} }).(*aloneNumbers)
}

func newAloneQueue[T any](q *Queue[T], numbers *aloneNumbers) *aloneQueue[T] {
	return &aloneQueue[T]{
		q: q, numbers: numbers, id: machine.Session(numbers.objects.Add(1)),
		aloneLock: aloneLock{base: q.Core.Base}, waiting: map[uint64]*queueWaiter[T]{},
	}
}

// newRequest returns who asks, for the next operation.
func (a *aloneQueue[T]) newRequest() machine.Who {
	a.lastReq++
	return machine.Who{Session: a.id, Req: a.lastReq}
}

// notify passes an effect to the goroutine that waits for it, if it waits at this queue. The caller holds mu.
func (a *aloneQueue[T]) notify(e *machine.Effect[T]) {
	if len(a.waiting) == 0 || e.To.Session != a.id && e.To.Session != 0 {
		return
	}
	if w := a.waiting[e.To.Req]; w != nil {
		delete(a.waiting, e.To.Req)
		w.code, w.item = e.Code, e.Val
		w.answered <- struct{}{}
	}
}

// head returns a number that changes whenever the first item does. The caller holds mu.
func (a *aloneQueue[T]) head() uint64 { return a.dropped + a.machine.Popped() }

// wakeTransactions signals the waiting transactions whose reads do not hold any more. The caller holds mu.
func (a *aloneQueue[T]) wakeTransactions() {
	if len(a.transactions) == 0 {
		return
	}
	for p, changed := range a.transactions {
		if a.closed || p.conflict() != nil {
			signal(changed)
		}
	}
}

// readAnswer returns the answer to who, or 0 if who has to wait. It notifies the other goroutines.
func (a *aloneQueue[T]) readAnswer(who machine.Who) (code machine.Code, item T) {
	for i := range a.out.Effects {
		e := &a.out.Effects[i]
		if i == 0 && e.To == who {
			code, item = e.Code, e.Val
		} else {
			a.notify(e)
		}
	}
	a.out.Reset()
	a.wakeTransactions()
	return code, item
}

// wait waits for the answer to who. The caller holds mu, and wait unlocks it.
func (a *aloneQueue[T]) wait(ctx context.Context, who machine.Who, what string) (item T, code machine.Code, err error) {
	w := &queueWaiter[T]{answered: make(chan struct{}, 1)}
	a.waiting[who.Req] = w
	a.mu.Unlock()

	select {
	case <-w.answered:
	case <-ctx.Done():
		if a.abandon(who) {
			return item, 0, context.Cause(ctx)
		}
		<-w.answered
	}

	switch w.code {
	case 0:
		return item, 0, fault.ErrLeft
	case machine.Gone:
		return item, 0, a.q.Core.userError(what, ledger.ErrGone)
	}
	return w.item, w.code, nil
}

// abandon cancels a wait. It returns false if the wait was answered before.
func (a *aloneQueue[T]) abandon(who machine.Who) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.machine.Abandon(&a.out, who)
	cancelled := len(a.out.Effects) > 0
	a.out.Reset()
	if cancelled {
		delete(a.waiting, who.Req)
	}
	return cancelled
}

func (a *aloneQueue[T]) put(ctx context.Context, item T, wait bool) (bool, error) {
	if err := a.lock(ctx, "put"); err != nil {
		return false, err
	}

	who := a.newRequest()
	a.machine.Put(&a.out, who, item, a.q.Core.bound, wait)
	code, _ := a.readAnswer(who)
	if code != 0 || !wait {
		a.mu.Unlock()
		return a.q.Core.putResult(code, wait)
	}

	_, code, err := a.wait(ctx, who, "put")
	if err != nil {
		return false, err
	}
	return a.q.Core.putResult(code, wait)
}

func (a *aloneQueue[T]) take(ctx context.Context, wait bool) (item T, ok bool, err error) {
	if err := a.lock(ctx, "take"); err != nil {
		return item, false, err
	}

	who := a.newRequest()
	a.machine.Take(&a.out, who, 1, wait)
	code, item := a.readAnswer(who)
	if code != 0 {
		a.mu.Unlock()
		return item, code == machine.OK, nil
	}

	item, code, err = a.wait(ctx, who, "take")
	return item, code == machine.OK, err
}

// takeSome removes up to limit items. With wait, it waits while there is none, and then returns one.
func (a *aloneQueue[T]) takeSome(ctx context.Context, limit int, wait bool) ([]T, error) {
	if err := a.lock(ctx, "take"); err != nil {
		return nil, err
	}

	who := a.newRequest()
	a.machine.Take(&a.out, who, limit, wait)
	if len(a.out.Effects) == 0 {
		item, code, err := a.wait(ctx, who, "take")
		if err != nil || code != machine.OK {
			return nil, err
		}
		return []T{item}, nil
	}
	defer a.mu.Unlock()

	var items []T
	for i := range a.out.Effects {
		e := &a.out.Effects[i]
		switch {
		case e.To != who:
			a.notify(e)
		case e.Code == machine.OK:
			if items == nil {
				items = make([]T, 0, e.Num)
			}
			items = append(items, e.Val)
		}
	}
	a.out.Reset()
	a.wakeTransactions()
	return items, nil
}

// claim is Queue.Claim.
func (a *aloneQueue[T]) claim(ctx context.Context, wait bool) (item T, c *QueueClaim, err error) {
	if err := a.lock(ctx, "claim"); err != nil {
		return item, nil, err
	}

	who := a.newRequest()
	a.machine.Claim(&a.out, who, 1, wait)
	code, item := a.readAnswer(who)
	if code == 0 {
		if item, _, err = a.wait(ctx, who, "claim"); err != nil {
			return item, nil, err
		}
		a.mu.Lock()
	}
	defer a.mu.Unlock()

	if code == machine.Refused {
		return item, nil, nil
	}
	return item, &QueueClaim{Attempts: max(a.machine.Attempts(who), 1), who: who}, nil // 0 if the queue was just destroyed
}

// endClaim is Queue.EndClaim.
func (a *aloneQueue[T]) endClaim(claim machine.Who, verb proto.Verb) (held bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	switch {
	case a.closed:
		return false, fault.ErrLeft
	case verb == proto.VerbQueueRelease:
		held = a.machine.Release(&a.out, claim)
	default:
		held = a.machine.Confirm(&a.out, claim, nil)
	}
	a.readAnswer(machine.Who{})
	return held, nil
}

func (a *aloneQueue[T]) holds(claim machine.Who) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.machine.Holds(claim)
}

func (a *aloneQueue[T]) peek(ctx context.Context) (item T, ok bool, err error) {
	if err := a.lock(ctx, "peek"); err != nil {
		return item, false, err
	}
	defer a.mu.Unlock()

	who := a.newRequest()
	a.machine.Peek(&a.out, who)
	code, item := a.readAnswer(who)
	return item, code == machine.OK, nil
}

func (a *aloneQueue[T]) len(ctx context.Context) (int, error) {
	if err := a.lock(ctx, "len"); err != nil {
		return 0, err
	}
	defer a.mu.Unlock()
	return a.machine.Length(), nil
}

func (a *aloneQueue[T]) size() (length, claimed, takers, putters int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	takers, putters = a.machine.Waiting()
	claimed, _ = a.machine.Held()
	return a.machine.Length(), claimed, takers, putters
}

// lockBoth locks a and b, which may be the same queue.
func (a *aloneQueue[T]) lockBoth(ctx context.Context, b *aloneQueue[T]) error {
	first, second := a, b
	if b.id < a.id {
		first, second = b, a
	}

	if err := first.lock(ctx, "transfer"); err != nil || a == b {
		return err
	}
	if err := second.lock(ctx, "transfer"); err != nil {
		first.mu.Unlock()
		return err
	}
	return nil
}

// unlockOther unlocks b, unless it is the same queue as a.
func (a *aloneQueue[T]) unlockOther(b *aloneQueue[T]) {
	if b != a {
		b.mu.Unlock()
	}
}

func (a *aloneQueue[T]) transfer(ctx context.Context, to *aloneQueue[T]) (item T, err error) {
	for {
		if err := a.lockBoth(ctx, to); err != nil {
			return item, err
		}

		// The numbers of transfers are above those of all other requests.
		who := machine.Who{Req: 1<<63 + a.numbers.transfers.Add(1)}
		machine.Transfer(&a.out, &a.machine, &to.machine, who, to.q.Core.bound, true)

		var code machine.Code
		for i := range a.out.Effects {
			e := &a.out.Effects[i]
			if e.To == who {
				code, item = e.Code, e.Val
				continue
			}
			a.notify(e) // one of the queues knows who waits for it
			if a != to {
				to.notify(e)
			}
		}
		a.out.Reset()
		a.wakeTransactions()
		to.wakeTransactions()

		if code != 0 {
			a.unlockOther(to)
			a.mu.Unlock()
			return item, a.transferError(to, code)
		}
		if err := a.waitForTransfer(ctx, who, to); err != nil {
			return item, err
		}
	}
}

func (a *aloneQueue[T]) transferError(to *aloneQueue[T], code machine.Code) error {
	switch code {
	case machine.OK:
		return nil
	case machine.Refused:
		return to.q.Core.fullError()
	}
	return fmt.Errorf("%w: transfer from queue %q to %q", ErrInvalid, a.q.Core.Name, to.q.Core.Name)
}

// waitForTransfer waits until a transfer may be possible. The caller holds mu of both queues, and
// waitForTransfer unlocks them.
func (a *aloneQueue[T]) waitForTransfer(ctx context.Context, who machine.Who, to *aloneQueue[T]) error {
	// The transfer waits at a if that is empty, and otherwise at the full queue.
	at, other := a, to
	if a.machine.Length() > 0 {
		at, other = to, a
	}
	at.unlockOther(other)

	_, _, err := at.wait(ctx, who, "transfer")
	return err
}

// destroy empties the queue after its name was given up. The queue can be used again.
func (a *aloneQueue[T]) destroy() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.hasName, a.dropped = false, a.head()+1
	a.base.unpin()
	a.machine.Destroy(&a.out)
	a.wakeTransactions()
	for i := range a.out.Effects {
		a.notify(&a.out.Effects[i])
	}
	a.out.Reset()
}

// close ends the queue because the node has left.
func (a *aloneQueue[T]) close() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.closed = true
	a.wakeTransactions()
	for req, w := range a.waiting {
		delete(a.waiting, req)
		w.answered <- struct{}{}
	}
}
