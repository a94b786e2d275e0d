package ledger

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/runner"
)

// ErrGone is the error of operations on an object that was destroyed or closed.
var ErrGone = errors.New("client: the object was destroyed")

// errTooManyObjects is the error of operations on an object for which the session has no handle left.
var errTooManyObjects = fmt.Errorf("a node can use at most %d shared objects at a time: destroy some, or keep such values in a Map", proto.MaxHandles)

// KindError is the error when the name of an object belongs to one of another
// kind, or to one that was made with another parameter. Nothing was changed.
type KindError struct {
	Name                 string
	Want, Have           proto.Kind
	WantParam, HaveParam uint64
	SameNode             bool // this node is known to use the object with HaveParam
}

// Error says what the name belongs to.
func (e *KindError) Error() string {
	have, want := describeKind(e.Have, e.HaveParam), describeKind(e.Want, e.WantParam)
	name, _ := proto.DisplayName(e.Have, e.Name)
	if e.OnlySizeDiffers() {
		return fmt.Sprintf("%q is %s of another size: %d, not %d", name, have, e.HaveParam, e.WantParam)
	}
	return fmt.Sprintf("%q is %s, not %s", name, have, want)
}

// OnlySizeDiffers reports whether the name belongs to an object of the same kind,
// with another size.
func (e *KindError) OnlySizeDiffers() bool {
	return describeKind(e.Have, e.HaveParam) == describeKind(e.Want, e.WantParam)
}

// describeKind returns what users call an object of a kind that was made with a
// parameter.
func describeKind(k proto.Kind, param uint64) string {
	switch {
	case k == proto.KindLock && param == 0:
		return "a mutex"
	case k == proto.KindLock:
		return "an RWMutex"
	case k == proto.KindCounter && param != 0:
		return "a Once"
	case k == proto.KindElection, k == proto.KindExecutor:
		return "an " + k.String()
	}
	return "a " + k.String()
}

// Sink receives what concerns an object as a whole. Its methods are called like
// those of a Receiver.
type Sink interface {
	Event(o *proto.Output) // an output that answers no request
	Lost()                 // the session was lost, and all that it held of the object
}

// Object is a shared object as one client knows it. It is safe for concurrent use.
//
// Entries name it by its handle, a number that means the object only within a
// session: the first operation in each session is VerbOpen, which gives the handle
// to the name.
type Object struct {
	c      *Client
	kind   proto.Kind
	name   string
	param  uint64
	sink   Sink
	handle uint64

	opening chan struct{} // 1: held by the goroutine that opens the object

	isOpenAlone atomic.Bool // DoAlone has opened it

	mu     sync.Mutex
	openIn machine.Session // in which the object is open
	gone   bool

	// Guarded by Client.sendLock.
	closed     bool
	openSentIn machine.Session // in which VerbOpen was last sent
}

// Object returns a new handle for the object with a name. The ledger makes the
// object when it is first used. A nil sink receives nothing. Object does no I/O.
func (c *Client) Object(kind proto.Kind, name string, param uint64, sink Sink) *Object {
	c.objectsMu.Lock()
	defer c.objectsMu.Unlock()
	o := &Object{c: c, kind: kind, name: name, param: param, sink: sink, opening: make(chan struct{}, 1)}
	if len(c.freeHandles) > minFreeHandles {
		o.handle = c.freeHandles[0]
		c.freeHandles = c.freeHandles[1:]
		c.objects[o.handle-1] = o
		return o
	}
	c.objects = append(c.objects, o)
	o.handle = uint64(len(c.objects))
	return o
}

// minFreeHandles is how many handles of closed objects are kept unused. An
// operation that names another object without Others, such as the end of a wait for a
// transfer, may be about to be sent when that object is closed.
const minFreeHandles = 1024

// objectByHandle returns the object that has a handle, or nil.
func (c *Client) objectByHandle(handle uint64) *Object {
	c.objectsMu.Lock()
	defer c.objectsMu.Unlock()
	if handle == 0 || handle > uint64(len(c.objects)) {
		return nil
	}
	return c.objects[handle-1]
}

// deliverEvent passes an output that answers no request to the sink of its object.
func (c *Client) deliverEvent(out *proto.Output) {
	o := c.objectByHandle(out.Handle)
	if o == nil {
		return
	}
	if out.Code == machine.Gone {
		o.markGone()
	}
	if o.sink != nil {
		o.sink.Event(out)
	}
}

// notifyObjectsLost notifies all objects that the session was lost.
func (c *Client) notifyObjectsLost() {
	c.objectsMu.Lock()
	sinks := make([]Sink, 0, len(c.objects))
	for _, o := range c.objects {
		if o != nil && o.sink != nil {
			sinks = append(sinks, o.sink)
		}
	}
	c.objectsMu.Unlock()

	for _, s := range sinks {
		s.Lost()
	}
}

// Name returns the object's name.
func (o *Object) Name() string { return o.name }

// Handle returns the object's handle, for operations on two objects.
func (o *Object) Handle() uint64 { return o.handle }

// Gone reports whether the object was destroyed, as far as this node knows, or
// closed.
func (o *Object) Gone() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.gone
}

func (o *Object) markGone() {
	o.mu.Lock()
	o.gone = true
	o.mu.Unlock()
}

// Open makes sure that the object is open in the current session, and returns
// that session.
func (o *Object) Open(ctx context.Context) (machine.Session, error) { return o.openUntil(ctx, nil) }

// openUntil is Open. It returns errNowFull if diskFull is closed before the
// object is open.
func (o *Object) openUntil(ctx context.Context, diskFull <-chan struct{}) (machine.Session, error) {
	if err := runner.BeforeEffect(ctx); err != nil {
		return 0, err
	}

	for {
		if err := o.c.readyUntil(ctx, diskFull); err != nil {
			return 0, err
		}
		current, ok := o.c.Session()
		if !ok {
			continue
		}

		o.mu.Lock()
		gone, open := o.gone, o.openIn == current
		o.mu.Unlock()
		switch {
		case gone:
			return 0, ErrGone
		case open:
			return current, nil
		}

		select {
		case o.opening <- struct{}{}:
		case <-diskFull:
			return 0, errNowFull
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
		err := o.sendOpen(ctx, current, diskFull)
		<-o.opening
		if err != nil && !errors.Is(err, ErrLost) {
			return 0, err
		}
	}
}

// sendOpen opens the object in a session, unless another goroutine has done so.
// The caller holds opening.
func (o *Object) sendOpen(ctx context.Context, in machine.Session, diskFull <-chan struct{}) error {
	o.mu.Lock()
	open := o.openIn == in
	o.mu.Unlock()
	if open {
		return nil
	}

	if o.handle > proto.MaxHandles {
		return errTooManyObjects
	}

	op := proto.Op{Verb: proto.VerbOpen, A: uint64(o.kind), B: o.param, Key: []byte(o.name)}
	a, err := o.doIn(ctx, in, op, once, nil, diskFull)
	if err != nil {
		return err
	}
	alreadyOpen := a.Code == machine.Invalid && a.Num == 0 // a kind in Num would be that of the other object
	if a.Code != machine.OK && !alreadyOpen {
		return o.kindError(&a)
	}

	o.mu.Lock()
	o.openIn = in
	o.mu.Unlock()
	return nil
}

// kindError returns the error for an answer that names the kind and parameter
// of the object that has the name.
func (o *Object) kindError(a *Answer) error {
	return &KindError{
		Name: o.name, Want: o.kind, Have: proto.Kind(a.Num), WantParam: o.param, HaveParam: a.Aux,
		SameNode: o.c.alone != nil || a.Key == proto.OwnSize,
	}
}

// Start sends operations in a session in which the object is open; see
// Client.Start. It sets their Handle if that is 0.
func (o *Object) Start(of machine.Session, r Receiver, ops ...proto.Op) (uint64, error) {
	for i := range ops {
		if ops[i].Handle == 0 {
			ops[i].Handle = o.handle
		}
	}
	return o.c.startFor(o, of, r, ops)
}

// sendLock returns the mutex to hold while sending an operation.
func (c *Client) sendLock() *sync.Mutex {
	if c.alone != nil {
		return &c.alone.mu
	}
	return &c.mu
}

// Others stands for the further objects whose handles a transfer or a transaction
// contains. If it is the Local of such an operation, the operation fails with ErrGone
// instead of being sent after one of them was closed: its handle may belong to
// another object by then.
type Others interface {
	Gone() bool // reports whether Object.Gone is true for any of them
}

// namesGone reports whether an operation has Others that are gone.
func namesGone(op *proto.Op) bool {
	if op.Verb != proto.VerbQueueTransfer && op.Verb.Kind() != proto.KindTransactions {
		return false
	}
	others, ok := op.Local.(Others)
	return ok && others.Gone()
}

// admit reports whether operations on the object may be sent. It is called with
// sendLock held, so nothing is sent after VerbClose and the handle can be reused. A
// nil object admits all.
func (o *Object) admit(of machine.Session, ops []proto.Op) bool {
	if o == nil {
		return true
	}
	if ops[0].Verb == proto.VerbOpen && !o.closed {
		o.openSentIn = of
	}
	return !o.closed && !namesGone(&ops[0])
}

// Close forgets the object, and the ledger frees what the session holds of it.
// Later operations return ErrGone. Close may be called more than once.
func (o *Object) Close() {
	o.markGone()
	lock := o.c.sendLock()
	lock.Lock()
	closed, openSentIn := o.closed, o.openSentIn
	o.closed = true
	lock.Unlock()
	if closed {
		return
	}

	c := o.c
	c.objectsMu.Lock()
	c.objects[o.handle-1] = nil
	c.objectsMu.Unlock()

	// The handle is free when the ledger has closed it. If the object was never
	// opened, or its session is lost, the ledger does not know the handle.
	if openSentIn != 0 {
		_, err := c.Start(openSentIn, &handleClose{c, o.handle}, proto.Op{Verb: proto.VerbClose, Handle: o.handle})
		if err == nil {
			return
		}
	}
	c.freeHandle(o.handle)
}

func (c *Client) freeHandle(handle uint64) {
	if handle > proto.MaxHandles { // it is of no use
		return
	}

	c.objectsMu.Lock()
	c.freeHandles = append(c.freeHandles, handle)
	c.objectsMu.Unlock()
}

// handleClose is the Receiver of VerbClose. Until the ledger has answered, it may
// send outputs of the object with this handle.
type handleClose struct {
	c      *Client
	handle uint64
}

// Output implements Receiver.
func (x *handleClose) Output(*proto.Output) bool { x.c.freeHandle(x.handle); return true }

// Lost implements Receiver.
func (x *handleClose) Lost() { x.c.freeHandle(x.handle) }
