package ledger

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// While the disk of a single hub is full, its log accepts nothing. The hub says so
// to every session (proto.Frame.Full). Until there is room:
//
//   - New operations that are Refusable return ErrOverloaded at once; see Object.OpenFor.
//   - Operations that only read are answered from what the log holds; see Object.read.
//   - All others wait. So do operations that were sent before the client knew: they
//     may be in the log already.
//
// The hub drops what it receives meanwhile. The session sends it again when there
// is room.

// DiskFullError is ErrOverloaded because the hub's disk is full. Nothing was done.
type DiskFullError struct {
	sentinel error // ErrOverloaded, or fault.ErrOverloaded after UserError
}

var errDiskFull = &DiskFullError{ErrOverloaded}

// Error says what to do.
func (*DiskFullError) Error() string {
	return "the hub's disk is full, or cannot be written: changes are refused until it has free space"
}

// Unwrap returns the sentinel.
func (e *DiskFullError) Unwrap() error { return e.sentinel }

// errNowFull ends a wait for the log when the hub says that its disk is full. The
// caller then decides anew what to do with the operation.
var errNowFull = errors.New("client: the hub's disk is full now")

// whenDiskFull returns a channel that is closed while the hub's disk is full. It
// returns nil in a process that is alone.
func (c *Client) whenDiskFull() <-chan struct{} {
	if c.alone != nil {
		return nil
	}
	return *c.diskFull.Load()
}

// DiskFull reports whether the hub has said that its disk is full.
func (c *Client) DiskFull() bool { return isClosed(c.whenDiskFull()) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// noteDisk records what a frame says about the hub's disk. It is called with mu
// held.
//
// There is room when the log has an entry that was sent after the hub had said that
// its disk is full. Another frame without Full proves nothing: it may have been on
// its way before.
func (c *Client) noteDisk(s *session, f *proto.Frame) {
	switch {
	case f.Full:
		c.setDiskFull(s, max(c.now(), 1))
	case s.fullAt != 0 && int64(f.Stamp) >= s.fullAt:
		c.setDiskFull(s, 0)
		s.resend() // the hub has dropped what was sent meanwhile
	}
}

// setDiskFull records when the hub last said that its disk is full; at is 0 when
// there is room. It is called with mu held.
func (c *Client) setDiskFull(s *session, at int64) {
	switch {
	case at != 0 && s.fullAt == 0:
		close(*c.diskFull.Load())
	case at == 0 && s.fullAt != 0:
		c.diskFull.Store(new(make(chan struct{})))
	}
	s.fullAt = at
}

// isDiskFull reports whether s is the current session and the hub's disk is full.
func (c *Client) isDiskFull(s *session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session == s && s != nil && s.fullAt != 0
}

// isRefused reports whether an operation is refused while the hub's disk is full.
// The operation that marks a Once as done is not: without the mark its function
// would run again.
func (o *Object) isRefused(op *proto.Op) bool {
	isOnce := o.kind == proto.KindCounter && o.param != 0
	return op.RefusedWhenFull() && !isOnce
}

// OpenFor is Open, before op is sent. While the hub's disk is full it returns
// ErrOverloaded if op is Refusable.
func (o *Object) OpenFor(ctx context.Context, op proto.Op) (machine.Session, error) {
	if !o.isRefused(&op) {
		return o.Open(ctx)
	}

	diskFull := o.c.whenDiskFull()
	if !isClosed(diskFull) {
		of, err := o.openUntil(ctx, diskFull)
		if !errors.Is(err, errNowFull) {
			return of, err
		}
	}
	return 0, errDiskFull
}

// CheckWritable returns ErrOverloaded while the hub's disk is full, and nil
// otherwise. It is for changes that another goroutine sends later: that goroutine
// handles all other errors.
func (o *Object) CheckWritable(ctx context.Context) error {
	if o.c.alone != nil {
		return nil
	}
	// Opening the object waits until the session knows about the disk.
	_, err := o.OpenFor(ctx, proto.Op{Verb: proto.VerbTaskSubmit})
	if errors.Is(err, ErrOverloaded) {
		return err
	}
	return nil
}

// readRequest is an operation that reads while the hub's disk is full. The hub
// answers it from what the log holds, and does not write it there.
type readRequest struct {
	into Collector     // nil: the only output becomes answer
	done chan struct{} // closed when the last output is there

	mu     sync.Mutex
	over   bool // the last output is there, or nobody waits any more
	answer Answer
}

// handleAnswer handles the outputs of a frame.
func (r *readRequest) handleAnswer(f *proto.Frame) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var o proto.Output
	for !r.over && f.Next(&o) {
		r.answer = answerOf(&o)
		if r.into == nil || r.isOtherKind() || r.into.Collect(0, &o) {
			r.over = true
			close(r.done)
		}
	}
}

// isOtherKind reports whether the answer says that the name belongs to an object
// of another kind.
func (r *readRequest) isOtherKind() bool {
	return r.answer.Code == machine.Invalid && r.answer.Num != 0
}

// giveUp ends the wait, and reports false if the last output is there.
func (r *readRequest) giveUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	givenUp := !r.over
	r.over = true
	return givenUp
}

// read asks the hub, whose disk is full, for what its log holds. The object need
// not be open. errNotSent means that there is room again, or that the session was
// lost: then the caller sends the operation as usual.
func (o *Object) read(ctx context.Context, op proto.Op, into Collector) (Answer, error) {
	if o.Gone() {
		return Answer{}, ErrGone
	}

	c := o.c
	r := &readRequest{into: into, done: make(chan struct{})}
	s, number := c.addRead(r)
	defer c.removeRead(number)

	again := time.NewTicker(resendAfter)
	defer again.Stop()
	for c.isDiskFull(s) {
		entry := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryRead, Session: s.id, Stamp: number})
		entry = proto.AppendOp(entry, &proto.Op{Verb: proto.VerbOpen, A: uint64(o.kind), B: o.param, Key: []byte(o.name)})
		_ = c.cfg.Conn.Publish(EntrySubject(c.cfg.Prefix), proto.AppendOp(entry, &op)) // a lost entry is sent again

		var err error
		select {
		case <-r.done:
		case <-again.C:
			continue
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-c.quit:
			err = ErrClosed
		}
		if err != nil && r.giveUp() {
			return Answer{}, err
		}
		if r.isOtherKind() {
			return Answer{}, o.kindError(&r.answer)
		}
		return r.answer, nil
	}
	r.giveUp()
	return Answer{}, errNotSent
}

// addRead registers a read request, and returns its number and the session in
// which to ask.
func (c *Client) addRead(r *readRequest) (s *session, number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRead++
	if c.reads == nil {
		c.reads = map[uint64]*readRequest{}
	}
	c.reads[c.lastRead] = r
	return c.session, c.lastRead
}

func (c *Client) removeRead(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.reads, number)
}
