package distgear

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/limits"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Limits bound the runs of an [Event], or the attempts of an [Action], over all nodes of a cluster. Zero means no
// limit. Work beyond a limit waits, and the keys take turns: see [Key].
//
// The nodes that handle the event or action decide its limits, so a caller need not know them. While these nodes
// disagree, as during a deploy, the strictest value of each limit counts.
type Limits struct {
	// Concurrency is how many may run concurrently.
	Concurrency int

	// Rate is how many may start in a second, evenly spread. No second has more starts, wherever it begins. A rate
	// that is not whole holds for the time that the next whole number takes: 2.5 means 3 in any 1.2s, and
	// 1.0/60 means one in any minute.
	Rate float64

	// KeyConcurrency and KeyRate are the same for each key. They do not apply to work that has no key.
	KeyConcurrency int
	KeyRate        float64
}

// gate returns the limits as the ledger has them. l may be nil.
func (l *Limits) gate() taskqueue.Gate {
	if l == nil {
		return taskqueue.Gate{}
	}
	return taskqueue.Gate{Running: l.Concurrency, Rate: l.Rate, KeyRunning: l.KeyConcurrency, KeyRate: l.KeyRate}
}

// check returns an error that names each field that is out of range.
func (l *Limits) check() error {
	count := func(field string, n int) error {
		if n >= 0 {
			return nil
		}
		return fmt.Errorf("its Limits.%s %d is negative", field, n)
	}
	rate := func(field string, r float64) error {
		if r == 0 || r >= taskqueue.MinGateRate && r <= taskqueue.MaxGateRate {
			return nil
		}
		return fmt.Errorf("its Limits.%s %v is not from %v to %v a second", field, r, taskqueue.MinGateRate, taskqueue.MaxGateRate)
	}

	return errors.Join(count("Concurrency", l.Concurrency), rate("Rate", l.Rate), count("KeyConcurrency", l.KeyConcurrency), rate("KeyRate", l.KeyRate))
}

// limited is an Action or an Event of any type.
type limited interface{ declaredLimits() *Limits }

func (a *Action[In, Out]) declaredLimits() *Limits { return &a.Limits }

func (e *Event[In, Out]) declaredLimits() *Limits { return &e.Limits }

// limitsOf returns the limits of a handler, or nil if it has none.
func limitsOf(h any) *Limits {
	if l, ok := h.(limited); ok && *l.declaredLimits() != (Limits{}) {
		return l.declaredLimits()
	}
	return nil
}

// maxKey is the length of the longest key, in bytes.
const maxKey = 200

func checkKey(key string) error {
	switch {
	case key == "" || len(key) > maxKey:
		return fmt.Errorf("its Key has %d bytes, and must have 1 to %d", len(key), maxKey)
	case !utf8.ValidString(key) || strings.ContainsFunc(key, unicode.IsControl):
		return fmt.Errorf("its Key %q is not UTF-8, or has a control character", key)
	}
	return nil
}

type keyOption string

func (k keyOption) apply(o *raiseOptions) {
	if err := checkKey(string(k)); err != nil {
		o.faults = append(o.faults, err)
	}
	o.key = string(k)
}

// Key gives the run a key, such as its tenant: 1 to 200 bytes without control characters. [Limits] apply to each
// key, and the keys of durable runs take turns even without limits, so that the backlog of one delays no other. The
// run's steps, children, forks and later rounds inherit the key. The handler reads it with [Run.Key].
//
// This key does not deduplicate work: for that see [ID] and [IdempotencyKey].
func Key(key string) RaiseOption { return keyOption(key) }

// Key gives the step a key that replaces that of its run, and returns s. See [Key].
func (s *Step[Out]) Key(key string) *Step[Out] {
	if err := checkKey(key); err != nil {
		s.plan.faults = append(s.plan.faults, fmt.Errorf("step %d (%s): %w", s.index+1, s.inner.Kind, err))
	}
	s.inner.LimitKey = key
	return s
}

type callKey struct{}

// WithKey returns a context under which [Action.Call] and [Action.Send] have a key for [Limits]. See [Key].
// The key does not affect the action's [IdempotencyKey].
func WithKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, callKey{}, key)
}

// keyOfCall returns the key that WithKey has set, if any.
func keyOfCall(ctx context.Context, kind string) (string, error) {
	key, set := ctx.Value(callKey{}).(string)
	if !set {
		return "", nil
	}
	if err := checkKey(key); err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrInvalid, kind, err)
	}
	return key, nil
}

// hasBadKey reports whether keyOfCall fails.
func hasBadKey(ctx context.Context) bool {
	key, set := ctx.Value(callKey{}).(string)
	return set && checkKey(key) != nil
}

// initLimits creates the node's client for the limits of actions. n.api.Ledger must be set.
func (n *Node) initLimits() {
	n.limits = limits.New(&n.api, n.isLimited)
	n.host.IsLimited, n.host.AskForTicket = n.isLimited, n.limits.Ask
}

// isLimited reports whether a node handles an action with limits.
func (n *Node) isLimited(kind string) bool {
	if o := n.offers.Load().byKind[kind]; o != nil && o.isLimitedAction() {
		return true
	}
	s := n.session.Load()
	return s != nil && s.View().HandlesPrefixed(runlog.LimitedPrefix, kind)
}

func (o *offer) isLimitedAction() bool { return o.limits != nil && !o.event }

// declareLimits notifies the ledger of the limits of this node's actions.
func (n *Node) declareLimits() {
	for kind, o := range n.offers.Load().byKind {
		if o.isLimitedAction() {
			n.limits.Declare(kind, o.limits.gate())
		}
	}
}

// awaitLeave waits until a call of an action may be sent, and then chooses its node again. It sets call.ticket, and
// returns the wait, or nil if the action has no limits.
func (n *Node) awaitLeave(ctx context.Context, call *callState, kind string, queue time.Duration) (*limits.Wait, error) {
	key, err := keyOfCall(ctx, kind)
	if call.ticket = wire.NewTicket("", key); err != nil || !n.isLimited(kind) {
		return nil, err
	}
	return n.queueForLeave(ctx, call, kind, key, queue)
}

// queueForLeave is awaitLeave for an action that has limits. Its large frame would double the stack of each handler
// that calls any action.
func (n *Node) queueForLeave(ctx context.Context, call *callState, kind, key string, queue time.Duration) (_ *limits.Wait, err error) {
	var late <-chan time.Time
	if queue > 0 {
		t := time.NewTimer(queue)
		defer t.Stop()
		late = t.C
	}

	ended := make(chan struct{})
	w := n.limits.Ask(n.limits.TicketOfCall(ctx, uint64(n.id), kind, key), func() { close(ended) })
	select {
	case <-ended:
		call.at.Life, call.ticket = 0, wire.NewTicket(w.Name(), key)
		err = call.chooseNode(ctx, n, kind)
	case <-ctx.Done():
		err = fmt.Errorf("%w: %s has waited for its limits: %w", ErrQueueTimeout, kind, context.Cause(ctx))
	case <-late:
		err = fmt.Errorf("%w: %s exceeded its QueueTimeout of %s while waiting for its limits", ErrQueueTimeout, kind, queue)
	}

	if err != nil {
		w.Withdraw()
		return nil, err
	}
	return w, nil
}

// needsLeave reports whether a command must pass limits: those of this node, or those that its sender knows from others.
func (o *offer) needsLeave(w *wire.Command) bool {
	return !o.event && (o.limits != nil || w.Ticket.Name() != "")
}

// serveLimited is serve for an action that has limits. Its command has leave already, unless the sender did not
// know of the limits or has been slow.
func (n *Node) serveLimited(ctx *runner.Context, o *offer, w *wire.Command, from cluster.NodeName, how serveFlags) (wire.Report, *sendBuffer) {
	// The command must have started before its sender takes it for lost.
	late, undo := make(chan struct{}), w.Flags&wire.Undo != 0
	if patience := defaultQueue; w.Start != 0 || undo {
		if w.Start != 0 {
			patience = time.UnixMilli(w.Start).Sub(n.hubTime(time.Now()))
		}
		defer time.AfterFunc(patience, func() { close(late) }).Stop()
	}

	claim := runlog.Ticket{Kind: w.Kind, Key: w.Ticket.Key(), Name: w.Ticket.Name()}
	if len(claim.Key) > maxKey || len(claim.Name) > maxKey { // the ledger would not answer
		return n.refuseCommand(o, fmt.Errorf("%w: the key of %s is too long", ErrInvalid, w.Kind), fault.Permanent), nil
	}

	lapses := n.lapses.Load()
	permit, err := n.limits.Acquire(ctx, claim, o.limits.gate(), late)
	if err != nil {
		return n.refuseCommand(o, err, flagsOfNoLeave(err, undo || claim.Name != "")), nil
	}
	defer permit.End() // the handler may end this goroutine

	// A lapse does not cancel this node's own commands. But a durable run has moved on, and may have undone the step.
	if how&fromDurableRun != 0 && (n.mustRefuseForLapse(w, time.Now()) || !undo && n.lapses.Load() != lapses) {
		return lapsedReport(), nil
	}

	w.Start = 0
	return n.serve(ctx, w, from, time.Now(), how|admitted|hasLeave)
}

// flagsOfNoLeave returns the flags of the report for an error of limits.Client.Acquire. comesAgain says that a wait
// that was too long is no failure, because the sender goes on waiting.
func flagsOfNoLeave(err error, comesAgain bool) uint8 {
	switch {
	case errors.Is(err, ErrCancelled):
		return fault.Cancelled
	case errors.Is(err, ErrLeft), comesAgain:
		return fault.Refused
	}
	return 0
}

// beginLimited is called directly before Do or Undo of an action that has limits.
func (c *Command) beginLimited() error {
	if c.node == nil {
		return nil
	}
	if permit := c.node.limits.PermitOf(c.ctx); permit != nil {
		return permit.Begin()
	}
	return nil
}

// reportStart is called directly before the handler of a run that has a key, or whose event has a Rate.
func (r *Run) reportStart() { r.inner.ReportStart(r.node.durableRuns.ReportStart) }

// acquireForTask implements nodeapi.Execution.AcquireLeave.
func (n *Node) acquireForTask(ctx *runner.Context, h any, r nodeapi.LeaveRequest) (nodeapi.Permit, nodeapi.Place, wire.Report) {
	handler, l := h.(Handler), limitsOf(h) //nolint:forcetypeassert // only an Action has limits
	if err := l.check(); err != nil {
		return nil, nil, fault.NeverRan(fmt.Errorf("%w: %s: %w", ErrInvalid, handler.Kind(), err), fault.Permanent)
	}

	switch permit, place, err := n.limits.AcquireForTask(ctx, handler.Kind(), l.gate(), r); {
	case err != nil:
		return nil, nil, fault.NeverRan(err, flagsOfNoLeave(err, true))
	case place != nil:
		return nil, place, wire.Report{}
	default:
		return permit, nil, wire.Report{}
	}
}
