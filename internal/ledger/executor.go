package ledger

import (
	"context"
	"encoding/binary"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/cron"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
)

// reopenDelay is the pause before an executor that could not be opened is tried again.
const reopenDelay = time.Second

// ExecutorConfig connects an Executor to its owner. All fields are required unless they say
// otherwise. No callback may block.
type ExecutorConfig struct {
	Name   string
	Pool   *runner.Pool
	Logger *slog.Logger

	// Lock and Unlock are those of the owner's mutex. It is held during the next five callbacks.
	Lock, Unlock func()

	// Needed reports whether the owner has anything to send or to wait for.
	Needed func() bool
	// Opened is called when the executor is open in a new session, which knows nothing of the
	// owner's offers and watches.
	Opened func()
	// OpenFailed is called when the executor cannot be opened. It reports whether to try again
	// after a pause.
	OpenFailed func(err error) (retry bool)
	// Lost is called when a session is lost, with its leases and unanswered operations. It may
	// return a function, which is called after Unlock.
	Lost func() (unlocked func())
	// Destroyed is called when the executor was destroyed with all its tasks. It is then made
	// anew when it is needed. With a nil Destroyed, it stays destroyed.
	Destroyed func()

	// Message handles a message of the executor, whose Aux is a taskqueue.Code, and returns an
	// error if it is malformed. It is called without the mutex.
	Message func(o *proto.Output) error

	// Defer calls functions in order on another goroutine. It is needed only in a process that is
	// alone: there the ledger delivers outputs on the sender's goroutine, which may hold the mutex.
	Defer func(func())
}

// Executor is a node's client of one executor in the ledger. It keeps the executor open, from one
// session to the next, while its owner needs it. The owners are the queues of durable tasks and
// the client of durable runs.
//
//	closed ── EnsureOpen ──► opening ── Opened ──► open
//	   ▲                        │                    │
//	   └────── OpenFailed ──────┴── Lost, Destroyed ─┘
//
// An Executor has no mutex of its own but uses its owner's, so that the session and what the owner
// has sent in it change in one step. EnsureOpen, Session, Start, Send and Request need that mutex
// held; the other methods do not.
type Executor struct {
	c      *Client
	cfg    ExecutorConfig
	obj    atomic.Pointer[Object] // replaced when the executor is destroyed
	ctx    context.Context
	cancel context.CancelCauseFunc

	// Guarded by the owner's mutex.
	session  machine.Session // in which the executor is open; 0: none
	opening  bool            // an executorOpener runs
	declared map[string]bool // see SetScheduleOp
}

// Executor returns a new client of an executor. It does no I/O.
func (c *Client) Executor(cfg ExecutorConfig) *Executor {
	e := &Executor{c: c, cfg: cfg}
	e.ctx, e.cancel = context.WithCancelCause(context.Background())
	e.obj.Store(e.newObject())
	return e
}

func (e *Executor) newObject() *Object {
	return e.c.Object(proto.KindExecutor, e.cfg.Name, 0, (*executorSink)(e))
}

// Object returns the executor's object, for operations that wait or name their own session.
func (e *Executor) Object() *Object { return e.obj.Load() }

// Context returns a context that Stop cancels, for the owner's work in the background.
func (e *Executor) Context() context.Context { return e.ctx }

// Stop cancels Context with fault.ErrLeft, which also ends a wait for a session. The owner calls
// it when the node has left; Needed must report false by then.
func (e *Executor) Stop() { e.cancel(fault.ErrLeft) }

// Session returns the session in which the executor is open, or 0.
func (e *Executor) Session() machine.Session { return e.session }

// EnsureOpen reports whether the executor is open. If it is not, and is needed, EnsureOpen begins
// to open it in the background.
func (e *Executor) EnsureOpen() bool {
	if e.session == 0 && !e.opening && e.cfg.Needed() {
		e.opening = true
		e.cfg.Pool.Go((*executorOpener)(e))
	}
	return e.session != 0
}

// Start is Object.Start in the session in which the executor is open. Without one it returns
// ErrLost.
func (e *Executor) Start(r Receiver, op proto.Op) (uint64, error) {
	if e.session == 0 {
		return 0, ErrLost
	}
	return e.Object().Start(e.session, r, op)
}

// Send sends an operation that has no answer. Without a session the operation is dropped: the
// owner sends what still matters when Opened is called.
func (e *Executor) Send(op proto.Op) { _, _ = e.Start(nil, op) }

// Request sends an operation that has one answer; its errors are those of Start. handle gets the
// answer with the mutex held. It is not called if the session has ended by then.
func (e *Executor) Request(op proto.Op, handle func(*proto.Output)) error {
	_, err := e.Start(&executorRequest{e, e.session, handle}, op)
	return err
}

// AnswerNextTime answers the message taskqueue.AskNextTime with the time at which a schedule is
// due next. The ledger knows only times; nodes read the cron texts. It returns an error if the
// message is malformed.
func (e *Executor) AnswerNextTime(message []byte) error {
	q, err := taskqueue.ParseNextTimeQuery(message)
	if err != nil {
		return err
	}

	next, err := cron.After(q.Timetable, q.Last, q.After)
	if err != nil { // next is -1, which tells the ledger so
		e.cfg.Logger.Error("a schedule cannot be read here; another node is asked", "executor", e.cfg.Name, "schedule", q.Name, "err", err)
	}

	op := proto.Op{Verb: proto.VerbScheduleNext, Key: []byte(q.Name), A: uint64(q.Last), B: uint64(next)}
	if missed := cron.CountBetween(q.Timetable, q.Last, q.After); missed > 0 {
		op.Val = binary.AppendUvarint(nil, missed)
	}
	_, _ = e.Object().Start(0, nil, op) // if the session is lost, the ledger asks another one
	return nil
}

// deferOutput calls handle with a copy of an in-process ledger's output, through Defer. That
// ledger does not reuse the bytes of a value.
func (e *Executor) deferOutput(o *proto.Output, handle func(*proto.Output)) {
	copied := *o
	e.cfg.Defer(func() { handle(&copied) })
}

// executorOpener waits for a session and opens the executor in it.
type executorOpener Executor

// Run implements runner.Task.
func (o *executorOpener) Run() {
	e := (*Executor)(o)
	session, err := e.Object().Open(e.ctx)

	e.cfg.Lock()
	defer e.cfg.Unlock()
	e.opening = false
	if err != nil {
		if e.cfg.OpenFailed(err) {
			time.AfterFunc(reopenDelay, e.reopen)
		}
		return
	}

	// The session may be lost already, and Lost may have been called before the mutex was free.
	if current, ok := e.c.Session(); !ok || current != session {
		e.EnsureOpen()
		return
	}

	e.session = session
	e.declareAgain()
	e.cfg.Opened()
}

func (e *Executor) reopen() {
	e.cfg.Lock()
	defer e.cfg.Unlock()
	e.EnsureOpen()
}

// executorSink is an Executor as the Sink of its object.
type executorSink Executor

// Lost implements Sink.
func (s *executorSink) Lost() {
	e := (*Executor)(s)
	e.cfg.Lock()
	e.session = 0
	unlocked := e.cfg.Lost()
	e.EnsureOpen()
	e.cfg.Unlock()

	if unlocked != nil {
		unlocked()
	}
}

// Event implements Sink.
func (s *executorSink) Event(o *proto.Output) {
	e := (*Executor)(s)
	if e.c.Alone() {
		e.deferOutput(o, e.handleEvent)
	} else {
		e.handleEvent(o)
	}
}

func (e *Executor) handleEvent(o *proto.Output) {
	switch {
	case o.Code == machine.Message:
		if err := e.cfg.Message(o); err != nil {
			e.cfg.Logger.Warn("dropped a malformed message from the ledger; does the hub have another version?", "executor", e.cfg.Name, "err", err)
		}

	case o.Code == machine.Gone && e.cfg.Destroyed != nil:
		e.cfg.Lock()
		defer e.cfg.Unlock()
		e.session = 0
		e.cfg.Destroyed()
		e.obj.Swap(e.newObject()).Close()
		e.EnsureOpen()
	}
}

// executorRequest is the Receiver of Executor.Request.
type executorRequest struct {
	e       *Executor
	session machine.Session
	handle  func(*proto.Output)
}

// Output implements Receiver.
func (r *executorRequest) Output(o *proto.Output) bool {
	if r.e.c.Alone() {
		r.e.deferOutput(o, r.deliver)
	} else {
		r.deliver(o)
	}
	return true
}

// Lost implements Receiver. The owner learns of the loss through ExecutorConfig.Lost.
func (r *executorRequest) Lost() {}

func (r *executorRequest) deliver(o *proto.Output) {
	r.e.cfg.Lock()
	defer r.e.cfg.Unlock()
	if r.session == r.e.session {
		r.handle(o)
	}
}
