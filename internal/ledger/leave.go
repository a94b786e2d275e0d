package ledger

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A node that leaves ends its client in three steps:
//
//  1. BeginLeave, before the node cancels contexts. A call whose context ends then waits for its answer.
//  2. Settle refuses new operations, abandons the waits, and waits for all answers. So no item is on
//     its way to a taker when the session ends.
//  3. Close ends the session, or LetExpire leaves that to the hub.

// settleInterval is how often Settle looks at what is unanswered. A signal from each answer would
// cost every operation something.
const settleInterval = time.Millisecond

// BeginLeave makes calls whose context ends wait for their answers, for the longest AnswerTimeout.
func (c *Client) BeginLeave() { c.leaving.Store(true) }

// Settling reports whether Settle has been called.
func (c *Client) Settling() bool { return c.settling.Load() }

// An Awaited is a Receiver whose answer Settle waits for.
type Awaited interface {
	// Abandon returns the operation that ends the wait of request req. It returns false if the
	// request is answered at once anyway.
	Abandon(req uint64) (proto.Op, bool)
}

// Abandon implements Awaited.
func (w *call) Abandon(req uint64) (proto.Op, bool) {
	return proto.Op{Verb: proto.VerbAbandon, Handle: w.o.handle, A: req, B: w.transferTo}, w.mode == cancellable
}

// Abandon implements Awaited. An item that goes back waits for room as long as it can.
func (itemReturn) Abandon(uint64) (proto.Op, bool) { return proto.Op{}, false }

// BeginTake makes Settle wait for EndTake. It is for a taker that may still call GiveBack or Confirm
// after it has its answer.
func (c *Client) BeginTake() { c.takers.Add(1) }

// EndTake ends what BeginTake began.
func (c *Client) EndTake() { c.takers.Add(-1) }

// GiveBack is Do for an operation that returns what was taken. It is accepted during Settle.
func (o *Object) GiveBack(ctx context.Context, op proto.Op) error {
	_, err := o.do(ctx, op, returning, nil)
	return err
}

// Settle makes the session quiet. From now on Start returns ErrClosed, except for operations that give
// something back. Each wait is abandoned: it returns ErrClosed, or its answer if that came first.
//
// Settle returns when the hub has answered all operations, or when ctx ends. After patience it waits only
// for takes, whose items would be lost. It returns how many of those have no answer.
func (c *Client) Settle(ctx context.Context, patience time.Duration) (takes int) {
	if c.alone != nil { // it answers at once, and its objects end with it
		return 0
	}
	c.abandonWaits()

	began := time.Now()
	tick := time.NewTicker(settleInterval)
	defer tick.Stop()
	for {
		takes, quiet := c.unanswered()
		if quiet || ctx.Err() != nil || takes == 0 && time.Since(began) >= patience {
			return takes
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// abandonWaits refuses new operations, and asks the ledger to end those that wait.
func (c *Client) abandonWaits() {
	c.deliverMu.Lock() // without it, a call may have its answer and be reused while it is in receivers
	defer c.deliverMu.Unlock()

	c.mu.Lock()
	c.settling.Store(true)
	s := c.session
	var ends []proto.Op
	if s != nil {
		// The last one first, so that the puts of a batch that succeed meanwhile are its first ones.
		for _, req := range slices.Backward(slices.Sorted(maps.Keys(s.receivers))) {
			if r, ok := s.receivers[req].(Awaited); ok {
				if end, waits := r.Abandon(req); waits {
					ends = append(ends, end)
				}
			}
		}
	}
	c.mu.Unlock()

	for _, end := range ends {
		_, _ = c.Start(s.id, nil, end) // an error means that the session is lost, and the wait with it
	}
}

// unanswered returns how many operations that take or return items have no answer yet, and reports
// whether there is nothing at all to wait for.
func (c *Client) unanswered() (takes int, quiet bool) {
	c.deliverMu.Lock() // as in abandonWaits
	defer c.deliverMu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.session
	if s == nil || !s.isLive() {
		return 0, true
	}

	quiet = s.applied == s.lastOp && c.takers.Load() == 0
	for _, r := range s.receivers {
		if _, ok := r.(Awaited); !ok {
			continue
		}
		quiet = false
		if w, isCall := r.(*call); r == (itemReturn{}) || isCall && w.movesItems && !isKept(w.into) {
			takes++
		}
	}
	return takes, quiet
}

// A Claimer is a Collector for a take whose items the hub may keep until the node confirms them.
type Claimer interface {
	// IsKept reports whether the hub certainly does, so that the take loses nothing without its answer.
	IsKept() bool
}

func isKept(into Collector) bool {
	c, ok := into.(Claimer)
	return ok && c.IsKept()
}

// movesItems reports whether items are lost if the session ends before op is answered.
func movesItems(op *proto.Op, mode callMode) bool {
	return op.Verb == proto.VerbQueueTake || op.Verb == proto.VerbQueueDrain || op.Verb == proto.VerbSpaceFind && op.A != 0 || mode == returning || mode == confirming
}

// LetExpire is Close without a word to the hub. As after a kill, the hub frees what the session holds
// when its time-to-live is over.
func (c *Client) LetExpire() { c.close(false) }
