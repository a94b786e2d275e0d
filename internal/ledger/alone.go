package ledger

import (
	"bytes"
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/assert"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/runner"
)

// alone is the ledger of a process that is alone. It has the same state machine as
// a hub, but operations are applied by direct calls: nothing is encoded, and values
// are passed on as they are.
//
// The goroutine that starts an operation also delivers the outputs, unless another
// one is doing that already: so outputs are delivered in order, and a receiver may
// start operations. mu is not held meanwhile.
//
// Of its objects only executors and tuple spaces depend on the time, so only their operations advance it. Maps
// and queues of a process that is alone have their own state, in internal/node/objects.
type alone struct {
	mu         sync.Mutex
	state      stateMachine
	lastOp     uint64 // number of the last operation
	receivers  map[uint64]Receiver
	outputs    []proto.Output  // to be delivered
	spare      []proto.Output  // the buffer that outputs had before, for reuse
	delivering bool            // a goroutine delivers outputs
	awaiting   []chan struct{} // of AwaitOutputs; closed after the next batch of outputs
	timer      *time.Timer     // applies what is due; nil before the first use
	due        int64           // when the timer fires
	closed     bool

	// While DoAlone applies an operation, its outputs go to collector at once.
	collector Collector

	lanes []openLane
}

// stateMachine is a *fsm.State. As an interface it hides that type from the compiler, which would
// otherwise compile the generic machines again in each package that uses a node: see TestNode_HidesGenericTypes.
type stateMachine interface {
	Do(op *proto.Op)
	Apply(now int64, entry []byte)
	Due() int64
	Page(q proto.Query) (proto.Page, bool)
	Totals() (sessions, objects int)
	IdleSpace(handle uint64) (revision uint64, idle bool)
	SkipRevisions(handle, revision uint64)
}

// NewAlone returns a client whose ledger is in this process.
func NewAlone() *Client {
	a := &alone{receivers: map[uint64]Receiver{}}
	a.state = fsm.New(fsm.Config{RetainBytes: aloneRetainBytes, Violated: assert.InOwnTests(), Deliver: func(o *proto.Output) {
		if a.collector != nil && o.Req == a.lastOp {
			a.collector.Collect(1, o)
			return
		}
		a.outputs = append(a.outputs, *o)
		if len(o.Val) > 0 { // valid only during this call
			a.outputs[len(a.outputs)-1].Val = bytes.Clone(o.Val)
		}
	}})

	// Tokens grow from the current time on: they stay above those of the process's
	// earlier lives, and below those of a hub that it joins later.
	a.state.Apply(time.Now().UnixMilli(), nil)
	return &Client{alone: a, start: time.Now(), quit: make(chan struct{})}
}

// aloneRetainBytes returns the room for the ended runs and tasks of a process that is alone. Packed, half a
// GiB is about ten million small ones.
func aloneRetainBytes() int64 { return min(512<<20, debug.SetMemoryLimit(-1)/8) }

// Alone reports whether the ledger is in this process.
func (c *Client) Alone() bool { return c.alone != nil }

// start is Client.startFor.
func (a *alone) start(c *Client, o *Object, of machine.Session, r Receiver, ops []proto.Op) (uint64, error) {
	a.mu.Lock()
	if a.closed {
		a.mu.Unlock()
		return 0, ErrClosed
	}
	if !o.admit(of, ops) {
		a.mu.Unlock()
		return 0, ErrGone
	}

	kind := ops[0].Verb.Kind()
	if kind == 0 || kind == proto.KindSpace || kind == proto.KindTransactions {
		a.spillLanes()
	}
	if kind == proto.KindExecutor || kind == proto.KindSpace || kind == proto.KindTransactions {
		a.state.Apply(time.Now().UnixMilli(), nil)
	}
	for i := range ops {
		op := &ops[i]
		a.lastOp++
		op.Req = 0
		if r != nil && i == len(ops)-1 {
			op.Req = a.lastOp
			a.receivers[a.lastOp] = r
		}
		a.state.Do(op)
	}
	number := a.lastOp
	if due := a.state.Due(); due != a.due {
		a.setTimer(c, due)
	}
	a.deliver(c)
	return number, nil
}

// DoAlone applies an operation that is answered at once, in a process that is alone. It needs no other
// goroutine, so the caller may hold locks. into is called with the ledger's lock held, and must only
// copy.
func (o *Object) DoAlone(ctx context.Context, op *proto.Op, into Collector) error {
	if err := runner.BeforeEffect(ctx); err != nil {
		return err
	}
	if !o.isOpenAlone.Load() {
		if _, err := o.Open(ctx); err != nil {
			return err
		}
		o.isOpenAlone.Store(true)
	}

	a := o.c.alone
	a.mu.Lock()
	if a.closed || o.closed {
		err := ErrGone
		if a.closed {
			err = ErrClosed
		}
		a.mu.Unlock()
		return err
	}

	a.spillLanes()
	a.state.Apply(time.Now().UnixMilli(), nil)
	a.lastOp++
	op.Handle, op.Req, a.collector = o.handle, a.lastOp, into
	a.state.Do(op)
	a.collector = nil

	if due := a.state.Due(); due != a.due {
		a.setTimer(o.c, due)
	}
	a.deliver(o.c)
	return nil
}

// setTimer has the state advance at a time in ms since 1970; 0 is never. It is
// called with mu held.
func (a *alone) setTimer(c *Client, due int64) {
	a.due = due
	if due == 0 {
		return
	}

	// What waits for an event and not for a time, such as a run that waits for a
	// signal, is due in 2^50 ms: no Duration is that long. The timer fires too early
	// then, and is set again.
	const longest = int64(time.Hour / time.Millisecond)
	wait := time.Duration(min(max(due-time.Now().UnixMilli(), 1), longest)) * time.Millisecond
	if a.timer != nil {
		a.timer.Reset(wait)
		return
	}
	a.timer = time.AfterFunc(wait, func() {
		a.mu.Lock()
		if a.closed {
			a.mu.Unlock()
			return
		}
		a.state.Apply(time.Now().UnixMilli(), nil)
		a.setTimer(c, a.state.Due())
		a.deliver(c)
	})
}

// deliver delivers the outputs, unless another goroutine does. It is called with
// mu held, and unlocks it.
func (a *alone) deliver(c *Client) {
	if a.delivering {
		a.mu.Unlock()
		return
	}
	a.delivering = true
	for len(a.outputs)+len(a.awaiting) > 0 {
		outputs, awaiting := a.outputs, a.awaiting
		a.outputs, a.awaiting = a.spare[:0], nil
		for i := range outputs {
			o := &outputs[i]
			r := a.receivers[o.Req]
			delete(a.receivers, o.Req) // so that close does not notify r while it has the output
			a.mu.Unlock()
			a.deliverOne(c, r, o)
			a.mu.Lock()
			*o = proto.Output{} // for the garbage collector
		}
		a.spare = outputs

		for _, delivered := range awaiting {
			close(delivered)
		}
	}
	a.delivering = false
	a.mu.Unlock()
}

// AwaitOutputs waits until the outputs of all earlier operations are delivered, in a process
// that is alone. It returns false if ctx ends first. A receiver must not call it.
func (c *Client) AwaitOutputs(ctx context.Context) bool {
	a := c.alone
	a.mu.Lock()
	if !a.delivering {
		a.mu.Unlock()
		return true
	}
	delivered := make(chan struct{})
	a.awaiting = append(a.awaiting, delivered)
	a.mu.Unlock()

	select {
	case <-delivered:
		return true
	case <-ctx.Done():
		return false
	}
}

// deliverOne delivers an output to r, which is nil if none waits for it. It is
// called without mu.
func (a *alone) deliverOne(c *Client, r Receiver, o *proto.Output) {
	if o.Req == 0 {
		c.deliverEvent(o)
		return
	}
	if r == nil || r.Output(o) {
		return
	}

	a.mu.Lock()
	closed := a.closed
	if !closed {
		a.receivers[o.Req] = r
	}
	a.mu.Unlock()
	if closed {
		r.Lost()
	}
}

// close is Client.Close.
func (a *alone) close(c *Client) {
	a.mu.Lock()
	a.closed = true
	if a.timer != nil {
		a.timer.Stop()
	}
	receivers := a.receivers
	a.receivers = map[uint64]Receiver{}
	a.mu.Unlock()

	// The receivers first: a transaction may wait for one while it holds the lock of an object.
	for _, r := range receivers {
		r.Lost()
	}
	c.notifyObjectsLost()
}

// Page answers a query about the ledger of a process that is alone. Times in the
// page are ms since 1970.
func (c *Client) Page(q Query) proto.Page {
	c.alone.mu.Lock()
	defer c.alone.mu.Unlock()
	c.alone.spillLanes()
	p, _ := c.alone.state.Page(q)
	return p
}

// Inspect answers a query about the ledger of a process that is alone as a hub
// would.
func (c *Client) Inspect(_ context.Context, q Query) (in Inspection, err error) {
	a := c.alone
	if a == nil {
		return in, errors.New("client: not alone: ask the hub")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return in, ErrClosed
	}

	if q.What == Status {
		now := time.Now()
		in.Hub = &HubStatus{Time: now.UnixNano(), Ledger: LedgerStatus{Open: true, Now: now.UnixMilli(), Tier: "this process only"}}
		in.Hub.Ledger.Sessions, in.Hub.Ledger.Objects = a.state.Totals()
		return in, nil
	}
	a.spillLanes()
	var known bool
	if in.Page, known = a.state.Page(q); !known {
		in.Error = "there are no " + q.What
	}
	return in, nil
}
