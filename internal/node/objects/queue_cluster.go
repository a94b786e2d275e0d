package objects

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// A QueueCore is the part of a Queue that does not depend on the type of its items, and so is compiled only
// once. It performs the operations of a cluster, on encoded items.
type QueueCore struct {
	*Base
	bound     machine.Bound
	lookahead atomic.Pointer[lookahead] // nil before the first take of a single item
}

// newQueueCore returns the core of a queue. typeFault is the result of codec.Of.EncodeFault for its items.
func newQueueCore(b *Base, bound machine.Bound, typeFault error) *QueueCore {
	if bound.Capacity < 0 || bound.Capacity > bound.Limit {
		b.Err = fmt.Errorf("%w: the capacity of queue %q is 0 to %d, not %d", ErrInvalid, b.Name, bound.Limit, bound.Capacity)
	}
	if b.Err == nil {
		b.Err = b.checkFault(typeFault, "the items")
	}
	return &QueueCore{Base: b, bound: bound}
}

// put adds an encoded item at the end. If there is no room, it waits or returns false.
func (q *QueueCore) put(ctx context.Context, item []byte, wait bool) (ok bool, err error) {
	op := proto.Op{Verb: proto.VerbQueuePut, A: proto.PutIsNew, Val: item}
	var a ledger.Answer
	if wait {
		a, err = q.object().Wait(ctx, op)
	} else {
		op.B = 1
		a, err = q.object().Do(ctx, op, false)
	}
	if err != nil {
		return false, q.userError("put", err)
	}
	return q.putResult(a.Code, wait)
}

// putResult returns the result of a Put for the answer of the ledger.
func (q *QueueCore) putResult(code machine.Code, wait bool) (bool, error) {
	switch {
	case code == machine.OK:
		return true, nil
	case code == machine.Refused && wait: // a queue without a capacity lets no putter wait
		return false, q.fullError()
	case code == machine.Refused:
		return false, nil
	}
	return false, fmt.Errorf("%w: put into queue %q", ErrInvalid, q.Name)
}

// fullError is the error of a queue that has no capacity, and as many items as a queue may have.
func (q *QueueCore) fullError() error {
	return fmt.Errorf("%w: queue %q has %d items", fault.ErrOverloaded, q.Name, q.bound.Limit)
}

// An itemTaker collects an answer with one item at most.
type itemTaker struct {
	code machine.Code
	item []byte
}

// Collect implements ledger.Collector.
func (t *itemTaker) Collect(_ machine.Session, o *proto.Output) (done bool) {
	t.code, t.item = o.Code, append(t.item[:0], o.Val...)
	return true
}

// peek returns the first item, and reports whether there is one.
func (q *QueueCore) peek(ctx context.Context) (item []byte, ok bool, err error) {
	t := &itemTaker{}
	err = q.object().DoInto(ctx, proto.Op{Verb: proto.VerbQueuePeek}, t, true)
	if err != nil {
		return nil, false, q.userError("peek", err)
	}

	switch t.code {
	case machine.OK:
		return t.item, true, nil
	case machine.Refused:
		return nil, false, nil
	}
	return nil, false, q.invalidError("peek")
}

func (q *QueueCore) len(ctx context.Context) (int, error) {
	a, err := q.Do(ctx, "len", proto.Op{Verb: proto.VerbQueueLen}, true)
	return int(a.Num), err
}

// transfer is Queue.Transfer.
func (q *QueueCore) transfer(ctx context.Context, to *QueueCore) ([]byte, error) {
	for {
		item, err := q.transferInSession(ctx, to)
		if !errors.Is(err, errTryAgain) {
			return item, err
		}
	}
}

// transferInSession asks the hub for a Transfer. It returns errTryAgain if the operation was not sent, or if
// the hub has answered that it may be possible now.
func (q *QueueCore) transferInSession(ctx context.Context, to *QueueCore) ([]byte, error) {
	from, into := q.object(), to.object()
	session, err := from.Open(ctx)
	if err != nil {
		return nil, q.userError("transfer", err)
	}
	intoSession, err := into.Open(ctx)
	if err != nil {
		return nil, to.userError("transfer", err)
	}
	if session != intoSession {
		return nil, errTryAgain
	}

	t := &itemTaker{}
	err = from.WaitInSession(ctx, session, proto.Op{Verb: proto.VerbQueueTransfer, A: into.Handle(), Local: into}, t)
	switch {
	case ledger.NotSent(err):
		return nil, errTryAgain
	case errors.Is(err, ledger.ErrGone):
		return nil, q.transferGone(ctx, to)
	case err != nil:
		return nil, q.userError("transfer", err)
	}

	switch t.code {
	case machine.OK:
		return t.item, nil
	case machine.Refused:
		return nil, to.fullError()
	case machine.Wake:
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		return nil, errTryAgain
	}
	return nil, fmt.Errorf("%w: transfer from queue %q to %q", ErrInvalid, q.Name, to.Name)
}

// transferGone returns the error of a Transfer between two queues of which one was destroyed. len notices
// which one it was and closes its handle, so that the next operation creates the queue again.
func (q *QueueCore) transferGone(ctx context.Context, to *QueueCore) error {
	err := q.userError("transfer", ledger.ErrGone)
	_, _ = q.len(ctx)
	_, _ = to.len(ctx)
	return err
}
