package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// How much PutSome sends before it waits for the answers.
const (
	maxPutItems = 4096
	maxPutBytes = 4 << 20
)

// putSome is Queue.PutSome for so many items. appendItem appends the encoded item with index i to dst.
func (q *QueueCore) putSome(ctx context.Context, count int, appendItem func(dst []byte, i int) ([]byte, error)) (int, error) {
	n, err := q.putTogether(ctx, count, appendItem)
	if !errors.Is(err, errPutAlone) {
		return n, err
	}

	// A single put may use the hub's reserve of memory, or else returns the hub's reason.
	item, err := appendItem(nil, n)
	if err != nil {
		return n, fmt.Errorf("%w: item: %w", ErrInvalid, err)
	}
	if _, err := q.put(ctx, item, true); err != nil {
		return n, err
	}
	return n + 1, nil
}

// errPutAlone means that the hub has refused the rest of a batch for lack of memory.
var errPutAlone = errors.New("the hub has refused the rest of the batch")

// codeNoMemory stands for that refusal among the answers of a putBatch. The ledger has no such code.
const codeNoMemory = ^machine.Code(0)

// putTogether sends one batch of items, and returns how many were put.
func (q *QueueCore) putTogether(ctx context.Context, count int, appendItem func(dst []byte, i int) ([]byte, error)) (int, error) {
	obj := q.object()
	session, err := obj.OpenFor(ctx, proto.Op{Verb: proto.VerbQueuePut})
	if err != nil {
		return 0, q.userError("put", err)
	}

	b := newPutBatch(obj.Handle(), min(count, maxPutItems))
	sendErr := q.sendPuts(b, obj, session, appendItem)
	if errors.Is(sendErr, errTryAgain) {
		return 0, context.Cause(ctx)
	}

	if b.allAnswered() {
		return q.putSomeResult(ctx, b.codes[:b.sent()], sendErr)
	}
	select {
	case <-b.done:
		return q.putSomeResult(ctx, b.codes[:b.sent()], sendErr)
	case <-ctx.Done():
	}

	// Cancel the last ones first, so that those that are put in the meantime are the first items.
	for _, request := range slices.Backward(b.requests) {
		_, _ = obj.Start(session, nil, proto.Op{Verb: proto.VerbAbandon, A: request}) // if the session is lost, the wait is over
	}

	select {
	case <-b.done:
		return q.putSomeResult(ctx, b.codes[:b.sent()], sendErr)
	case <-q.Node.Ledger.AnswerTimeout():
		n, err := q.putSomeResult(ctx, b.firstAnswers(), sendErr)
		if err == nil && n < b.sent() {
			err = q.userError("put", ledger.NoAnswer(ctx))
		}
		return n, err
	}
}

// sendPuts sends items until the batch is full. It returns why it has stopped earlier, if the caller has to
// know: errTryAgain if nothing was sent because the session was lost.
func (q *QueueCore) sendPuts(b *putBatch, obj *ledger.Object, session machine.Session, appendItem func(dst []byte, i int) ([]byte, error)) (err error) {
	var buf []byte
	bytes := 0
	for i := range b.receivers {
		if buf, err = appendItem(buf[:0], i); err != nil {
			return fmt.Errorf("%w: item: %w", ErrInvalid, err)
		}
		bytes += len(buf)
		if bytes > maxPutBytes && i > 0 {
			return nil
		}

		put := proto.Op{Verb: proto.VerbQueuePut, A: proto.PutIsNew, Val: buf}
		if i > 0 {
			put.A = proto.PutAfter(b.requests[0])
		}

		request, err := obj.Start(session, &b.receivers[i], put)
		switch {
		case err == nil:
			b.requests = append(b.requests, request)
		case errors.Is(err, ledger.ErrLost) && i == 0:
			return errTryAgain
		case errors.Is(err, ledger.ErrOverloaded) && i > 0:
			return nil // the others can be sent when these are answered
		default:
			return q.userError("put", err)
		}
	}
	return nil
}

// putSomeResult returns the result of PutSome for the answers to its puts. sendErr is why no more items were
// sent.
func (q *QueueCore) putSomeResult(ctx context.Context, codes []machine.Code, sendErr error) (int, error) {
	for i, code := range codes {
		switch code {
		case machine.OK:
			continue
		case 0:
			return i, q.userError("put", ledger.ErrLost)
		case machine.Gone:
			return i, q.userError("put", ledger.ErrGone)
		case codeNoMemory:
			return i, errPutAlone
		default:
		}

		if cause := context.Cause(ctx); cause != nil && code == machine.Refused {
			return i, cause // the put was cancelled
		}
		if code == machine.Refused && q.Node.Ledger.Settling() {
			return i, q.userError("put", ledger.ErrClosed)
		}
		_, err := q.putResult(code, true)
		return i, err
	}
	return len(codes), sendErr
}

// A putBatch collects the answers to several puts.
type putBatch struct {
	handle    uint64 // of the queue
	receivers []putReceiver
	requests  []uint64      // the numbers of the puts that were sent
	done      chan struct{} // closed when all of them are answered, unless allAnswered has returned true

	mu      sync.Mutex
	codes   []machine.Code // the answers; 0 means that the session was lost, or that there is no answer yet
	missing int            // number of answers that are still to come
}

func newPutBatch(handle uint64, size int) *putBatch {
	b := &putBatch{
		handle: handle, receivers: make([]putReceiver, size), requests: make([]uint64, 0, size),
		done: make(chan struct{}), codes: make([]machine.Code, size), missing: size,
	}
	for i := range b.receivers {
		b.receivers[i] = putReceiver{b, i}
	}
	return b
}

func (b *putBatch) sent() int { return len(b.requests) }

// allAnswered reports whether all puts are answered. It is called once, after the last put was sent.
func (b *putBatch) allAnswered() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.missing -= len(b.receivers) - b.sent() // those that were not sent
	return b.missing == 0
}

// firstAnswers returns the answers before the first one that is missing.
func (b *putBatch) firstAnswers() []machine.Code {
	b.mu.Lock()
	defer b.mu.Unlock()

	n := slices.Index(b.codes[:b.sent()], 0)
	if n < 0 {
		n = b.sent()
	}
	return slices.Clone(b.codes[:n])
}

func (b *putBatch) setAnswer(i int, code machine.Code) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.codes[i] = code
	b.missing--
	if b.missing == 0 {
		close(b.done)
	}
}

// A putReceiver receives the answer to one put of a batch.
type putReceiver struct {
	batch *putBatch
	index int
}

// Output implements ledger.Receiver.
func (r *putReceiver) Output(o *proto.Output) (done bool) {
	code := o.Code
	if proto.RefusedUnder(o.Code, o.Num, o.Aux) != proto.MemoryAmple {
		code = codeNoMemory
	}
	r.batch.setAnswer(r.index, code)
	return true
}

// Lost implements ledger.Receiver.
func (r *putReceiver) Lost() { r.batch.setAnswer(r.index, 0) }
