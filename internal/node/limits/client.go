// Package limits is a node's side of the limits of actions. An attempt of such an action starts only with a ticket
// to which the ledger has given leave. See docs/adr/limits.md.
//
// The sender waits for the leave, so that waiting occupies no worker:
//
//	w := c.Ask(runlog.Ticket{Kind: "charge", Key: "ann", Name: name}, send) // send names the ticket in its command
//
// The worker claims the ticket, or waits for one of its own:
//
//	p, err := c.Acquire(ctx, claim, gate, late)
//	defer p.End()
//	err = p.Begin() // directly before the action
//
// # Guarantees
//
// Begin returns nil only while the session that holds the leave is valid. The ledger learns of a start only after
// it. If the session is lost while an attempt holds a place of a concurrency, the attempt's context is cancelled.
//
// # Failures
//
// Waits outlive sessions: each new session asks again. They end when the node has left.
//
// # Files
//
//	client.go  the Client, its session, and the waits of senders
//	permit.go  the leave that a worker holds
//	tasks.go   the tickets of tasks, which wait without a slot
package limits

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Client asks for the tickets of one node. It is safe for concurrent use. It sends nothing until it is first used.
//
// The callbacks of waits run on the node's pool, so callers may hold locks that their callbacks take.
type Client struct {
	node      *nodeapi.Node
	exec      *ledger.Executor
	isLimited func(kind string) bool

	mu          sync.Mutex
	left        bool
	declared    map[string]taskqueue.Gate
	admission   nodeapi.Admission
	lastRequest uint64
	waits       map[uint64]*Wait            // by request; those that have no leave yet
	permits     map[*runner.Context]*Permit // by the context of their attempt
}

// New returns the client of a node. isLimited reports whether a node handles an action with limits.
func New(node *nodeapi.Node, isLimited func(kind string) bool) *Client {
	c := &Client{
		node: node, isLimited: isLimited,
		declared: map[string]taskqueue.Gate{}, waits: map[uint64]*Wait{}, permits: map[*runner.Context]*Permit{},
	}

	c.exec = node.Ledger.Executor(ledger.ExecutorConfig{
		Name:       proto.LimitsExecutor,
		Pool:       node.Pool,
		Logger:     node.Logger,
		Lock:       c.mu.Lock,
		Unlock:     c.mu.Unlock,
		Needed:     func() bool { return !c.left && len(c.declared)+len(c.waits) > 0 },
		Opened:     c.handleOpened,
		OpenFailed: c.handleOpenError,
		Lost:       c.handleLost,
		Destroyed:  func() {},
		Message:    c.handleMessage,
		Defer:      func(f func()) { node.Pool.Go(call(f)) },
	})
	node.AddListener((*nodeListener)(c))
	return c
}

// call is a function as a runner.Task.
type call func()

// Run implements runner.Task.
func (f call) Run() { f() }

// Declare sends the ledger the limits with which this node runs an action. They hold while the node's session lasts.
func (c *Client) Declare(kind string, limits taskqueue.Gate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.declare(kind, limits)
}

// declare is Declare with mu held. One node may run an action with different limits, by Handle and by Work.
func (c *Client) declare(kind string, limits taskqueue.Gate) {
	old := c.declared[kind]
	if limits = limits.Stricter(old); limits == old {
		return
	}

	c.declared[kind] = limits
	if c.exec.EnsureOpen() {
		c.sendDeclaration(kind)
	}
}

func (c *Client) sendDeclarations() {
	for kind := range c.declared {
		c.sendDeclaration(kind)
	}
}

func (c *Client) sendDeclaration(kind string) {
	if !c.admission.Check(c.node, &c.mu, c.sendDeclarations) {
		return
	}

	list := taskqueue.AppendKindGate(nil, taskqueue.KindGate{Kind: kind, Gate: c.declared[kind]})
	c.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: proto.LimitsDeclare, Val: list})
}

// handleOpened sends the declarations and the waits to a new session. It is called with mu held.
func (c *Client) handleOpened() {
	c.sendDeclarations()
	for _, request := range slices.Sorted(maps.Keys(c.waits)) {
		c.waits[request].send()
	}
}

func (c *Client) handleOpenError(err error) (retry bool) {
	if c.left || errors.Is(err, ledger.ErrClosed) {
		return false
	}
	c.node.Logger.Error("actions with limits cannot start; it is tried again", "err", err)
	return true
}

// handleLost cancels the attempts whose places the ledger gives to others. It is called with mu held.
func (c *Client) handleLost() (unlocked func()) {
	var lost []*runner.Context
	for ctx, p := range c.permits {
		if p.begun && p.mayHaveConcurrency() {
			lost = append(lost, ctx)
		}
	}

	return func() {
		for _, ctx := range lost {
			ctx.Cancel(context.Canceled)
		}
	}
}

// claimLead is how long before its attempt may start a sender goes on. The ledger gives leave earlier, to wake the run.
// A worker that claimed at once would have more claims when it is killed, and each holds a share of the rate until the
// worker's session ends.
const claimLead = 40 * time.Millisecond

func (c *Client) handleMessage(o *proto.Output) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.waits[o.Num]
	if o.Aux != proto.AuxTicket || w == nil {
		return nil
	}

	isTrial := w.answered != nil
	defer w.endTrial()
	if len(o.Val) == 0 {
		return nil
	}

	delay, _ := binary.Uvarint(o.Val)
	w.hasLeave, w.delay = true, time.Duration(delay)*time.Millisecond
	if isTrial && delay <= proto.MaxClaimDelay {
		w.ticket.Claimed = true
		delete(c.waits, w.request)
		return nil
	}

	lead := claimLead
	if w.ofTask { // the rest would be spent in a slot
		lead = 0
	}
	if w.ticket.Claimed || w.delay <= lead {
		w.end()
		return nil
	}

	time.AfterFunc(w.delay-lead, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.waits[w.request] != nil {
			w.end()
		}
	})
	return nil
}

// Wait is a ticket that this node has asked for. Client.mu guards it.
type Wait struct {
	client  *Client
	ticket  runlog.Ticket
	request uint64
	session machine.Session // in which it was sent last; 0: none
	ended   func()
	delay   time.Duration // from its leave until the attempt may start

	hasLeave bool

	ofTask   bool          // see tasks.go
	answered chan struct{} // not nil while proto.TicketTry has had no answer
}

// Ask asks for a ticket, and calls ended when the sender may go on. That is when the ticket has leave, when no
// handler of the action has limits any more, or when this node has left. A worker checks in any case.
func (c *Client) Ask(t runlog.Ticket, ended func()) *Wait {
	return c.ask(&Wait{ticket: t, ended: ended})
}

func (c *Client) ask(w *Wait) *Wait {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRequest++
	w.client, w.request = c, c.lastRequest
	c.waits[w.request] = w

	switch {
	case c.left || w.isLifted(): // Changed may have come since the caller has looked
		w.end()
	case c.exec.EnsureOpen():
		w.send()
	}
	return w
}

// TicketOfCall returns a ticket with a new name. life is that of this node. If an attempt of the same action makes
// the call, the new attempt works in its place: otherwise the two would wait for each other.
func (c *Client) TicketOfCall(ctx context.Context, life uint64, kind, key string) runlog.Ticket {
	caller := runner.CommandOf(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRequest++
	t := runlog.Ticket{Kind: kind, Key: key, Name: strconv.FormatUint(life, 36) + "." + strconv.FormatUint(c.lastRequest, 36)}

	if p := c.permits[caller]; p != nil && p.claim.Kind == kind {
		t.Nested, t.SharesKey = true, p.claim.Key == key
	}
	return t
}

// isLifted reports whether the wait is that of a sender, and no handler of its action has limits.
func (w *Wait) isLifted() bool {
	return !w.ticket.Claimed && !w.ofTask && !w.client.isLimited(w.ticket.Kind)
}

func (w *Wait) send() {
	what := uint64(proto.TicketAsk)
	if w.answered != nil {
		what = proto.TicketTry
	}
	w.session = w.client.exec.Session()
	w.client.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: what, B: w.request, Val: runlog.AppendTicket(nil, &w.ticket)})
}

func (w *Wait) end() {
	w.endTrial()
	delete(w.client.waits, w.request)
	w.client.node.Pool.Go(call(w.ended))
}

// notify sends one of the operations on a ticket, unless the session that has asked for it is over.
func (w *Wait) notify(what uint64) {
	if w.session != 0 && w.session == w.client.exec.Session() {
		w.client.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: what, B: w.request})
	}
}

// Name returns the name for the command of a wait that has ended. It is empty if the ticket has got no leave.
func (w *Wait) Name() string {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	if !w.hasLeave {
		return ""
	}
	return w.ticket.Name
}

// Withdraw gives the ticket up, with or without leave, unless a worker has claimed it. The callback may still come.
func (w *Wait) Withdraw() {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	delete(w.client.waits, w.request)
	w.notify(proto.TicketWithdrawn)
}

// Detach stops waiting, and leaves the ticket in its line for the next owner of its run, or the next worker
// of its task.
func (w *Wait) Detach() {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	delete(w.client.waits, w.request)
}

// nodeListener is the Client as a nodeapi.Listener.
type nodeListener Client

// Changed implements nodeapi.Listener. It lets the senders go on whose action has lost its limits or its handlers.
func (l *nodeListener) Changed() {
	c := (*Client)(l)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.waits {
		if w.isLifted() {
			w.notify(proto.TicketWithdrawn)
			w.end()
		}
	}
}

// Leaving implements nodeapi.Listener. The node's running work still needs its tickets.
func (l *nodeListener) Leaving() {}

// Left implements nodeapi.Listener. It ends all waits.
func (l *nodeListener) Left() {
	c := (*Client)(l)
	c.mu.Lock()
	c.left = true
	for _, w := range c.waits {
		w.end()
	}
	c.mu.Unlock()
	c.exec.Stop()
}
