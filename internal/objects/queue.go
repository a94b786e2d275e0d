package objects

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Queue is a named queue at a node. Its items are in the ledger, and every operation goes there. In a
// process that is alone, an aloneQueue has the items.
type Queue[T any] struct {
	*Base

	items codec.Of[T]
	bound machine.Bound
	alone *aloneQueue[T] // nil in a cluster
}

// GetQueue returns the node's queue with the given name and capacity, and creates it on first use. maxItems
// is the maximum capacity, and the maximum number of items in a queue without a capacity. If the name already
// has a queue with other items, all operations of the result return ErrMismatch.
func GetQueue[T any](h Host, name string, capacity, maxItems int) *Queue[T] {
	numbers := getAloneNumbers(h)
	id := ID{Kind: proto.KindQueue, Name: name, Param: uint64(capacity)}

	existing := Share(h, id, func() *Queue[T] {
		q := &Queue[T]{items: codec.ForRoundTrip[T](), bound: machine.Bound{Capacity: capacity, Limit: maxItems}}
		q.Base = NewBase(h, id, q)
		if capacity < 0 || capacity > maxItems {
			q.Err = fmt.Errorf("%w: the capacity of queue %q is 0 to %d, not %d", ErrInvalid, name, maxItems, capacity)
		}
		if q.Err == nil {
			q.Err = CheckType[T](q.Base, "the items")
		}
		if h.Node.Ledger.Alone() {
			q.alone = newAloneQueue(q, numbers)
		}
		return q
	})
	if q, ok := existing.(*Queue[T]); ok {
		if q.alone != nil {
			q.pin()
		}
		return q
	}

	q := &Queue[T]{Base: NewBase(h, id, nil)}
	q.Err = fmt.Errorf("%w: queue %q has another type of items in this process: %s, not %v", ErrMismatch, name, existing, q)
	return q
}

// String returns the type of the items.
func (q *Queue[T]) String() string { return reflect.TypeFor[T]().String() }

// Event implements ledger.Sink. The ledger reports to each operation that waits, so there is nothing to do
// for the queue as a whole.
func (q *Queue[T]) Event(*proto.Output) {}

// Lost implements ledger.Sink.
func (q *Queue[T]) Lost() {
	if q.alone != nil {
		q.alone.close()
	}
}

// Destroy destroys the queue for all nodes.
func (q *Queue[T]) Destroy(ctx context.Context) error {
	if err := q.Base.Destroy(ctx); err != nil {
		return err
	}
	if q.alone != nil {
		q.alone.destroy()
	}
	return nil
}

// Size describes the queue of a process that is alone.
func (q *Queue[T]) Size() Size {
	s := Size{Kind: q.Kind, Name: q.Name}
	if q.alone != nil {
		s.Length, s.Takers, s.Putters = q.alone.size()
	}
	return s
}

// encodeBuffers are reused for encoded items, since an item is copied when it is sent.
var encodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Put adds an item at the end. If there is no room, it waits or returns false.
func (q *Queue[T]) Put(ctx context.Context, item T, wait bool) (bool, error) {
	if q.Err != nil {
		return false, q.Err
	}
	if q.alone != nil {
		item, err := AsSent(q.Base, q.items, item, 0)
		if err != nil {
			return false, err
		}
		return q.alone.put(ctx, item, wait)
	}

	buf := encodeBuffers.Get().(*[]byte)
	defer encodeBuffers.Put(buf)
	var err error
	if *buf, err = q.items.Append((*buf)[:0], item); err != nil {
		return false, fmt.Errorf("%w: item: %w", ErrInvalid, err)
	}

	op := proto.Op{Verb: proto.VerbQueuePut, Val: *buf}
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
func (q *Queue[T]) putResult(code machine.Code, wait bool) (bool, error) {
	switch {
	case code == machine.OK:
		return true, nil
	case code == machine.Refused && wait: // a queue without a capacity does not let anybody wait
		return false, q.fullError()
	case code == machine.Refused:
		return false, nil
	}
	return false, fmt.Errorf("%w: put into queue %q", ErrInvalid, q.Name)
}

// fullError is the error of a queue that has no capacity, and as many items as a queue may have.
func (q *Queue[T]) fullError() error {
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

// Take removes the first item and returns it. If there is none, it waits or returns false.
func (q *Queue[T]) Take(ctx context.Context, wait bool) (v T, ok bool, err error) {
	switch {
	case q.Err != nil:
		return v, false, q.Err
	case q.alone != nil:
		return q.alone.take(ctx, wait)
	case wait:
		return q.askItem(ctx, "take", proto.Op{Verb: proto.VerbQueueTake, A: 1}, true)
	}
	return q.askItem(ctx, "take", proto.Op{Verb: proto.VerbQueueTake, A: 1, B: 1}, false)
}

// Peek returns the first item.
func (q *Queue[T]) Peek(ctx context.Context) (v T, ok bool, err error) {
	switch {
	case q.Err != nil:
		return v, false, q.Err
	case q.alone != nil:
		if v, ok, err = q.alone.peek(ctx); ok {
			v, err = AsSent(q.Base, q.items, v, 0)
		}
		return v, ok, err
	}
	return q.askItem(ctx, "peek", proto.Op{Verb: proto.VerbQueuePeek}, false)
}

// askItem sends an operation that is answered with an item, or with Refused if there is none.
func (q *Queue[T]) askItem(ctx context.Context, what string, op proto.Op, wait bool) (v T, ok bool, err error) {
	t := &itemTaker{}
	if wait {
		err = q.object().WaitInto(ctx, op, t)
	} else {
		readsOnly := op.Verb == proto.VerbQueuePeek
		err = q.object().DoInto(ctx, op, t, readsOnly)
	}
	if err != nil {
		return v, false, q.userError(what, err)
	}

	switch t.code {
	case machine.OK:
		v, err = q.decode(t.item)
		return v, err == nil, err
	case machine.Refused:
		return v, false, nil
	}
	return v, false, fmt.Errorf("%w: %s of queue %q", ErrInvalid, what, q.Name)
}

func (q *Queue[T]) decode(b []byte) (T, error) {
	v, err := q.items.New(b)
	if err != nil {
		err = fmt.Errorf("%w: an item of queue %q: %w", ErrInvalid, q.Name, err)
	}
	return v, err
}

// Len returns the number of items.
func (q *Queue[T]) Len(ctx context.Context) (int, error) {
	switch {
	case q.Err != nil:
		return 0, q.Err
	case q.alone != nil:
		return q.alone.len(ctx)
	}
	a, err := q.Do(ctx, "len", proto.Op{Verb: proto.VerbQueueLen}, true)
	return int(a.Num), err
}

// An itemsTaker collects an answer with several items.
type itemsTaker struct {
	mu   sync.Mutex // outputs may still come when the context has ended
	code machine.Code
	data []byte
	ends []int // of each item in data
}

// Collect implements ledger.Collector.
func (t *itemsTaker) Collect(_ machine.Session, o *proto.Output) (done bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.code = o.Code
	if o.Code != machine.OK {
		return true
	}
	t.data = append(t.data, o.Val...)
	t.ends = append(t.ends, len(t.data))
	isLast := o.Aux == 0
	return isLast
}

// TakeSome removes up to limit items and returns them. verb is VerbQueueTake or VerbQueueDrain. With wait, it waits while
// there is no item. It may return items together with an error.
func (q *Queue[T]) TakeSome(ctx context.Context, verb proto.Verb, limit int, wait bool) ([]T, error) {
	if q.Err != nil {
		return nil, q.Err
	}
	if q.alone != nil {
		return q.alone.takeSome(ctx, limit, wait)
	}

	t := &itemsTaker{}
	op := proto.Op{Verb: verb, A: uint64(limit)}
	var err error
	if wait {
		err = q.object().WaitInto(ctx, op, t)
	} else {
		err = q.object().DoInto(ctx, op, t, false)
	}
	if err != nil {
		err = q.userError("take", err)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && t.code != machine.OK && t.code != machine.Refused {
		return nil, fmt.Errorf("%w: take of queue %q", ErrInvalid, q.Name)
	}

	items := make([]T, 0, len(t.ends))
	start := 0
	for _, end := range t.ends {
		v, decodeErr := q.decode(t.data[start:end:end])
		start = end
		if decodeErr != nil {
			err = errors.Join(err, decodeErr)
			continue
		}
		items = append(items, v)
	}
	return items, err
}

// Transfer moves the first item to the end of another queue of the same node, and returns it. It waits while
// that is not possible.
func (q *Queue[T]) Transfer(ctx context.Context, to *Queue[T]) (v T, err error) {
	if err := errors.Join(q.Err, to.Err); err != nil {
		return v, err
	}
	if q.alone != nil {
		return q.alone.transfer(ctx, to.alone)
	}

	for {
		v, err := q.transferInSession(ctx, to)
		if !errors.Is(err, errTryAgain) {
			return v, err
		}
	}
}

// transferInSession asks the hub for a Transfer. It returns errTryAgain if the operation was not sent, or if
// the hub has answered that it may be possible now.
func (q *Queue[T]) transferInSession(ctx context.Context, to *Queue[T]) (v T, err error) {
	from, into := q.object(), to.object()
	session, err := from.Open(ctx)
	if err != nil {
		return v, q.userError("transfer", err)
	}
	intoSession, err := into.Open(ctx)
	if err != nil {
		return v, to.userError("transfer", err)
	}
	if session != intoSession {
		return v, errTryAgain
	}

	t := &itemTaker{}
	err = from.WaitInSession(ctx, session, proto.Op{Verb: proto.VerbQueueTransfer, A: into.Handle(), Local: into}, t)
	switch {
	case ledger.NotSent(err):
		return v, errTryAgain
	case errors.Is(err, ledger.ErrGone):
		return v, q.transferGone(ctx, to)
	case err != nil:
		return v, q.userError("transfer", err)
	}

	switch t.code {
	case machine.OK:
		return q.decode(t.item)
	case machine.Refused:
		return v, to.fullError()
	case machine.Wake:
		if err := context.Cause(ctx); err != nil {
			return v, err
		}
		return v, errTryAgain
	}
	return v, fmt.Errorf("%w: transfer from queue %q to %q", ErrInvalid, q.Name, to.Name)
}

// transferGone returns the error of a Transfer between two queues of which one was destroyed. Len notices
// which one it was and closes its handle, so that the next operation creates the queue again.
func (q *Queue[T]) transferGone(ctx context.Context, to *Queue[T]) error {
	err := q.userError("transfer", ledger.ErrGone)
	_, _ = q.Len(ctx)
	_, _ = to.Len(ctx)
	return err
}
