package ledger

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// Answer is the answer to an operation.
type Answer struct {
	Code machine.Code
	Num  uint64
	Aux  uint64
	Key  string
	Val  []byte
	X    any // instead of Val, in a process that is alone
}

// answerOf copies an output.
func answerOf(o *proto.Output) Answer {
	a := Answer{Code: o.Code, Num: o.Num, Aux: o.Aux, Key: string(o.Key), X: o.Local}
	if len(o.Val) > 0 {
		a.Val = append([]byte(nil), o.Val...)
	}
	return a
}

// Collector collects the outputs of one operation, of which there may be several.
type Collector interface {
	// Collect handles an output like Receiver.Output, and reports whether it is
	// the last one. of is the session in which the operation was sent.
	Collect(of machine.Session, o *proto.Output) (done bool)
}

// Do sends an operation that is answered at once, and returns its only answer.
//
// After ErrLost, or the cause of ctx, it is unknown whether the operation was
// applied. With retry it is sent again in the next session instead of ErrLost:
// that is for operations that change nothing.
func (o *Object) Do(ctx context.Context, op proto.Op, retry bool) (Answer, error) {
	return o.do(ctx, op, doMode(retry), nil)
}

// DoInto is Do for an operation with several outputs. It returns when into has
// the last one.
//
// With retry, into may get outputs of a second session after some of the first.
// After an error that is the cause of ctx, into may still be called, unless
// it is a Returner.
func (o *Object) DoInto(ctx context.Context, op proto.Op, into Collector, retry bool) error {
	_, err := o.do(ctx, op, doMode(retry), into)
	return err
}

// Wait sends an operation that may be answered much later, and returns its only
// answer.
//
// When ctx ends first, Wait abandons the operation (VerbAbandon) and waits for the
// hub to confirm that. The error is the cause of ctx if nothing was done, and
// ErrNoAnswer if the hub does not answer in time. If the operation was done
// before, Wait returns its answer and no error.
func (o *Object) Wait(ctx context.Context, op proto.Op) (Answer, error) {
	return o.do(ctx, op, cancellable, nil)
}

// WaitInto is Wait for an operation with several outputs. It returns when into
// has the last one, and into is not called after that.
func (o *Object) WaitInto(ctx context.Context, op proto.Op, into Collector) error {
	_, err := o.do(ctx, op, cancellable, into)
	return err
}

// WaitInSession is WaitInto in a session in which the object is open. If that
// session has ended before, NotSent reports true for the error.
func (o *Object) WaitInSession(ctx context.Context, of machine.Session, op proto.Op, into Collector) error {
	_, err := o.doIn(ctx, of, op, cancellable, into, nil)
	return err
}

// DoInSession is DoInto, without retry, in a session in which the object is open. If that
// session has ended before, NotSent reports true for the error.
func (o *Object) DoInSession(ctx context.Context, of machine.Session, op proto.Op, into Collector) error {
	_, err := o.doIn(ctx, of, op, once, into, nil)
	return err
}

// Confirm is DoInSession for an operation that confirms what was taken. It is sent even if ctx has ended or
// the node leaves. When ctx ends, Confirm waits for the hub as Wait does, and may return ErrNoAnswer.
func (o *Object) Confirm(ctx context.Context, of machine.Session, op proto.Op, into Collector) error {
	_, err := o.doIn(ctx, of, op, confirming, into, nil)
	return err
}

// A Returner is a Collector for an operation that takes something. For outputs that come when the caller has
// stopped waiting, Return is called instead of Collect. It returns the operations that give back what was taken.
type Returner interface {
	Return(o *proto.Output) (ops []proto.Op, done bool)
}

// callMode says what happens to an operation when its session is lost or its
// context ends.
type callMode uint8

const (
	once        callMode = iota // its outcome is unknown
	repeatable                  // it is sent again in the next session; a context ends only the wait
	cancellable                 // it is abandoned when its context ends
	returning                   // like once, but it gives something back: see alwaysAccepted
	confirming                  // like returning, but its answer is awaited for a moment after its context has ended
)

func doMode(retry bool) callMode {
	if retry {
		return repeatable
	}
	return once
}

// do sends an operation in the current session, or in the next one if that is
// lost before. While the hub's disk is full, operations that read are answered
// beside the log, some that write are refused, and all others wait for room.
func (o *Object) do(ctx context.Context, op proto.Op, mode callMode, into Collector) (Answer, error) {
	for {
		if ctx.Err() != nil {
			return Answer{}, context.Cause(ctx)
		}

		diskFull := o.c.whenDiskFull()
		if isClosed(diskFull) {
			switch {
			case op.ReadOnly():
				a, err := o.read(ctx, op, into)
				if errors.Is(err, errNotSent) {
					continue
				}
				return a, err
			case o.isRefused(&op):
				return Answer{}, errDiskFull
			}
			diskFull = nil // wait until there is room
		}

		of, err := o.openUntil(ctx, diskFull)
		if errors.Is(err, errNowFull) {
			continue
		}
		if err != nil {
			return Answer{}, err
		}

		if !op.ReadOnly() { // once it is sent, it may be in the log: only its answer tells
			diskFull = nil
		}
		a, err := o.doIn(ctx, of, op, mode, into, diskFull)
		if errors.Is(err, errNowFull) || errors.Is(err, errNotSent) || mode == repeatable && errors.Is(err, ErrLost) {
			continue
		}
		return a, err
	}
}

// doIn sends an operation in a session in which the object is open, and waits for
// its answer: the last output for into, or with a nil into the only one. If
// diskFull is closed first, it returns errNowFull, and into is not called after
// that.
func (o *Object) doIn(ctx context.Context, of machine.Session, op proto.Op, mode callMode, into Collector, diskFull <-chan struct{}) (Answer, error) {
	op.Handle = o.handle
	a, err := o.exchange(ctx, of, op, mode, into, diskFull)
	if !isNoMemory(err) || !IsWork(ctx) {
		return a, err
	}

	op.Handle += proto.ByWork
	for pause := time.Duration(0); isNoMemory(err) && o.c.pauseForMemory(ctx, &pause); {
		a, err = o.exchange(ctx, of, op, mode, into, diskFull)
	}
	return a, err
}

// exchange is one attempt of doIn, for an operation that has its handle.
func (o *Object) exchange(ctx context.Context, of machine.Session, op proto.Op, mode callMode, into Collector, diskFull <-chan struct{}) (Answer, error) {
	w := o.c.newCall()
	w.o, w.into, w.of = o, into, of
	w.mode, w.movesItems, w.transferTo = mode, movesItems(&op, mode), 0
	if op.Verb == proto.VerbQueueTransfer {
		w.transferTo = op.A
	}
	req, err := o.c.startFor(o, of, w, []proto.Op{op})
	if err != nil {
		o.c.recycleCall(w)
		if errors.Is(err, ErrLost) {
			err = errNotSent
		}
		return Answer{}, err
	}

	cancelled := false
	select {
	case <-w.done:
	case <-diskFull:
		if w.giveUp() {
			return Answer{}, errNowFull
		}
		<-w.done
	case <-ctx.Done():
		if mode != cancellable && mode != confirming && (op.ReadOnly() || op.Verb == proto.VerbOpen || !o.c.leaving.Load()) {
			if !w.takesItems() || w.giveUp() {
				return Answer{}, context.Cause(ctx) // w may still get outputs, so it is not recycled
			}
			<-w.done // the items have just come
			break
		}
		cancelled = mode == cancellable
		if !o.abandon(w, req) {
			return Answer{}, NoAnswer(ctx)
		}
	}

	a, lost := w.answer, w.lost
	o.c.recycleCall(w)
	switch {
	case lost && mode == cancellable && o.c.alone != nil: // only Close ends that session
		return a, ErrClosed
	case lost && cancelled:
		return a, errors.Join(context.Cause(ctx), ErrLost)
	case lost:
		return a, ErrLost
	case isRefusal(a.Code, a.Aux):
		if op.Verb == proto.VerbOpen {
			o.forgetOpen(of)
		}
		if proto.RefusedUnder(a.Code, a.Num, a.Aux) != proto.MemoryAmple {
			return Answer{}, &NoMemoryError{ErrOverloaded}
		}
		return Answer{}, &RefusalError{a.Key}
	case cancelled && a.Code == machine.Refused: // it was abandoned before anything was done
		return a, context.Cause(ctx)
	case mode == cancellable && a.Code == machine.Refused && o.c.settling.Load(): // likewise, by Settle
		return a, ErrClosed
	case a.Code == machine.Gone:
		o.markGone()
		return a, ErrGone
	}
	return a, nil
}

// abandon asks the ledger to end the operation of w, if that is a wait, and waits
// for its last output. It reports false if the hub does not answer in time.
func (o *Object) abandon(w *call, req uint64) (answered bool) {
	if end, waits := w.Abandon(req); waits {
		_, _ = o.c.startFor(o, w.of, nil, []proto.Op{end}) // an error means that the session is lost: w is notified of that
	}

	select {
	case <-w.done:
	case <-o.c.AnswerTimeout():
		if w.mode != cancellable && !w.takesItems() || w.giveUp() { // other operations go on collecting, as DoInto says
			return false
		}
		<-w.done
	}
	return true
}

// errNotSent is ErrLost for an operation that was not sent.
var errNotSent = fmt.Errorf("%w before it was used", ErrLost)

// NotSent reports whether an error means that an operation was not sent, because
// its session was lost before. It may be sent in the next one.
func NotSent(err error) bool { return errors.Is(err, errNotSent) }

// ErrNoAnswer is the error of a wait whose context has ended, joined with the
// cause, when the hub does not say in time whether the operation was done.
var ErrNoAnswer = errors.New("client: the hub does not answer")

// NoAnswer returns ErrNoAnswer with the cause of a context that has ended.
func NoAnswer(ctx context.Context) error {
	return fmt.Errorf("%w: %w", ErrNoAnswer, context.Cause(ctx))
}

// AnswerTimeout returns a channel that fires when a cancelled wait should stop
// waiting for the hub to confirm that. The hub needs one message and its answer,
// so the time is several times what the latest operations took. In a process that
// is alone the channel is nil: the answer comes at once.
func (c *Client) AnswerTimeout() <-chan time.Time {
	const (
		shortest  = 100 * time.Millisecond
		longest   = time.Second
		latencies = 4
	)
	if c.alone != nil {
		return nil
	}
	if c.leaving.Load() {
		return time.After(longest)
	}
	return time.After(min(max(latencies*time.Duration(c.latency.Load()), shortest), longest))
}

// call waits for the outputs of an operation.
type call struct {
	o    *Object
	of   machine.Session
	into Collector     // nil: the only output becomes answer
	done chan struct{} // 1: the goroutine that waits may be gone

	mode       callMode
	movesItems bool
	transferTo uint64 // the handle of the other queue of a transfer

	mu      sync.Mutex
	answer  Answer // with into, only the code of the last output
	lost    bool
	givenUp bool // nobody waits any more
}

// newCall returns an unused call.
func (c *Client) newCall() *call {
	if w, ok := c.calls.Get().(*call); ok {
		return w
	}
	return &call{done: make(chan struct{}, 1)}
}

// recycleCall keeps w for reuse. It must not get any more outputs.
func (c *Client) recycleCall(w *call) {
	w.o, w.into, w.answer, w.lost = nil, nil, Answer{}, false
	c.calls.Put(w)
}

// Output implements Receiver.
func (w *call) Output(o *proto.Output) (done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.givenUp {
		return w.returnItems(o)
	}

	if w.into != nil && !isRefusal(o.Code, o.Aux) {
		w.answer.Code = o.Code
		if !w.into.Collect(w.of, o) {
			return false
		}
	} else {
		w.answer = answerOf(o)
	}
	w.done <- struct{}{}
	return true
}

// Lost implements Receiver.
func (w *call) Lost() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost = true
	w.done <- struct{}{} // never blocks: Output has not sent
}

// takesItems reports whether the answer has items, which must go back if the caller is gone.
func (w *call) takesItems() bool { return w.movesItems && w.mode != returning }

// giveUp ends the wait, and reports false if the last output has come meanwhile.
func (w *call) giveUp() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.givenUp = len(w.done) == 0
	return w.givenUp
}

// returnItems puts items back that a queue or a tuple space delivers to a wait that was given up.
func (w *call) returnItems(o *proto.Output) (done bool) {
	r, ok := w.into.(Returner)
	if !ok {
		return true
	}

	ops, done := r.Return(o)
	for _, op := range ops {
		w.o.Return(w.of, op)
	}
	return done
}

// Return sends an operation that gives back what was taken. It does not wait, but Settle does.
func (o *Object) Return(of machine.Session, op proto.Op) {
	_, _ = o.Start(of, itemReturn{}, op) // an error means that the session is lost, and its claims have ended
}

// itemReturn is the Receiver of items that are put back.
type itemReturn struct{}

// Output implements Receiver.
func (itemReturn) Output(*proto.Output) bool { return true }

// Lost implements Receiver.
func (itemReturn) Lost() {}

// EndRequest sends an operation that ends request req, such as the end of a
// subscription, and forgets the request's receiver when the ledger has answered.
func (o *Object) EndRequest(of machine.Session, req uint64, op proto.Op) {
	_, _ = o.Start(of, &requestEnd{o.c, of, req}, op) // an error means that the session is lost, and the request with it
}

// requestEnd is the Receiver of an operation that ends a request.
type requestEnd struct {
	c   *Client
	of  machine.Session
	req uint64
}

// Output implements Receiver.
func (e *requestEnd) Output(*proto.Output) bool {
	e.c.forgetReceiver(e.of, e.req)
	return true
}

// Lost implements Receiver.
func (e *requestEnd) Lost() {}

// forgetReceiver removes the receiver of a request.
func (c *Client) forgetReceiver(of machine.Session, req uint64) {
	if a := c.alone; a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.receivers, req)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.session; s != nil && s.id == of {
		delete(s.receivers, req)
	}
}
