package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A Handler serves the commands of one kind. [*Action] and [*Event] are Handlers.
//
// A Handler that has the method FormerKinds() []string also serves the commands of those kinds.
type Handler interface {
	// Kind returns the name by which commands address the handler. It has 1 to 128 bytes, contains
	// no slash or white space, and does not start with an underscore.
	Kind() string

	// Serve runs one command and returns its encoded result. ctx ends when the command times out
	// or is cancelled.
	Serve(ctx context.Context, c *Command) ([]byte, error)
}

// A Command is one request to run an action or event. It is passed to [Handler.Serve], and is valid
// only until Serve returns.
type Command struct {
	Kind    string           // the name of the action or event
	Key     string           // idempotency key, the same for all attempts; empty for a plain Call
	Undo    bool             // the command asks for the inverse
	Attempt int              // counted from 1
	From    cluster.NodeName // the sender
	Input   []byte           // encoded; see Decode

	node   *Node
	ctx    *runner.Context
	nested bool           // the command is an event that is a step of another run
	raised bool           // the command was sent as an event
	direct bool           // the handler is a bare Event, which recycles the command itself
	lease  *journal.Lease // of a durable run that this node owns; otherwise nil

	fromDurableRun bool // the command is a step of a durable run, or its undo
	isStored       bool // it is such a step or a durable task, whose values another version may have written

	hasTicket bool   // its sender has waited for limits, which this node may lack
	limitKey  string // see Key

	lender Handler     // the handler that may return its result in a pooled buffer, if any
	lent   *sendBuffer // that buffer; released once the report is sent
}

// Decode decodes the command's input into v. It is not for commands with Undo set.
//
// If the input does not fit v and Serve returns the error, the command goes to another node.
func (c *Command) Decode(v any) error {
	change, err := codec.ReadAny(c.Input, v)
	if change == nil {
		return err
	}
	return cmp.Or(c.judge("the input of "+c.Kind, c.Input, change))
}

// IdempotencyKey returns the idempotency key of the command that ctx belongs to. The key is unique to
// the command, and the same in all its attempts, so another service can use it to recognize a repeated
// request. The Do and the Undo of a step have different keys; see [StepIdempotencyKey]. The key is empty
// for a plain [Action.Call] and outside of handlers.
//
// If the raiser or submitter has chosen the ID, the key of a handler, step or task has a checksum of the work: of the run's
// event or the task's executor and action, and of its tenant's [Key] and its input. So an ID that is used again, in another
// executor or after its retention, gets the same keys only for the same work.
//
// DistGear chooses this key, and its form may change. It is not the key that [Key] and [WithKey] set for [Limits].
func IdempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(runner.Key{}).(string)
	return key
}

// StepIdempotencyKey returns the idempotency key that the Do and the Undo of a step share, in all their
// attempts. With it an Undo can name the request that Do made, even if Do's result never arrived:
//
//	Do: func(ctx context.Context, o Order) (Receipt, error) {
//		return bank.Charge(ctx, distgear.StepIdempotencyKey(ctx), o.Price)
//	},
//	Undo: func(ctx context.Context, _ distgear.Did[Order, Receipt]) error {
//		return bank.Refund(ctx, distgear.StepIdempotencyKey(ctx))
//	},
//
// It is [IdempotencyKey] without a final "/do" or "/undo". So it is empty for a plain [Action.Call] and
// outside of handlers.
func StepIdempotencyKey(ctx context.Context) string { return wire.StepKey(IdempotencyKey(ctx)) }

// offers is an immutable snapshot of the handlers of a node.
type offers struct{ byKind map[string]*offer }

// An offer is a handler that the node has registered.
type offer struct {
	handler  Handler      // wrapped by Config.Wrap
	plain    Handler      // as the user gave it; nil with Config.Wrap, which must not be bypassed
	event    bool         // the handler is an Event, or embeds one
	durable  bool         // that Event is durable
	direct   bool         // the handler is a bare Event: neither embedded nor wrapped
	inFlight atomic.Int64 // commands being served

	retention runlog.Retention // of a durable Event
	limits    *Limits          // nil if it has none

	scope *observe.Scope // of its commands
	meter *observe.Meter // of its kind
}

// durableEvent is an Event of any type.
type durableEvent interface {
	durable() bool
	retention() runlog.Retention
}

// Handle adds handlers to the node. When it returns, the hub knows of them; a hub that cannot be
// reached is informed later, and the node takes no runs or tasks until then.
//
// If any handler is invalid, none is added, and the error wraps [ErrInvalid] and lists all
// problems. It wraps [ErrRefused] if another node has an unrelated handler of the same name: see
// [Action.SharesName]. Handle panics if a handler is nil.
func (n *Node) Handle(hs ...Handler) error {
	release, err := n.claimNames("", hs)
	if err != nil {
		return err
	}
	if err := n.addOffers(hs); err != nil {
		release()
		return err
	}

	n.announceKinds()

	// Join does this when it is ready, and judgeClaimsLate when the hub has responded.
	if n.session.Load() != nil && n.claims.unjudged.Load() == 0 || n.api.Ledger != nil && n.endpoint == nil {
		n.offerToLedger()
	}
	return nil
}

// addOffers registers all of hs, or none. It calls the user's Kind and Wrap with mu held; they may
// panic or end the goroutine, so the unlock must be deferred.
func (n *Node) addOffers(hs []Handler) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.offers.Load().byKind
	m := make(map[string]*offer, len(old)+len(hs))
	for k, o := range old {
		m[k] = o
	}

	var faults []error
	for _, h := range hs {
		if err := errors.Join(checkHandler(h), n.checkHandlerTypes(h)); err != nil {
			faults = append(faults, err)
			continue
		}

		wrapped := h
		if n.cfg.Wrap != nil {
			wrapped = n.cfg.Wrap(h)
		}
		for _, k := range nodeapi.KindsOf(h) {
			if m[k] != nil {
				faults = append(faults, fmt.Errorf("kind %q is handled here already", k))
				continue
			}
			m[k] = n.newOffer(k, h, wrapped)
		}
	}

	if n.leaving {
		faults = append(faults, ErrLeft)
	}
	if len(faults) > 0 {
		return fmt.Errorf("%w: %w", ErrInvalid, errors.Join(faults...))
	}
	n.offers.Store(&offers{m})
	for _, h := range hs {
		n.api.Names.Add(h, m[h.Kind()].event)
	}
	return nil
}

// newOffer returns the offer of h under one of its kinds.
func (n *Node) newOffer(kind string, h, wrapped Handler) *offer {
	o := &offer{handler: wrapped, limits: limitsOf(h), scope: n.newScope(observe.Action), meter: n.api.Meters.Commands.Of(kind)}
	if n.cfg.Wrap == nil {
		o.plain = h
	}

	if e, ok := h.(interface{ event() Handler }); ok {
		o.event, o.direct = true, e.event() == h && n.cfg.Wrap == nil
		o.scope = n.newScope(observe.Event)
		if e, ok := e.event().(durableEvent); ok {
			o.durable, o.retention = e.durable(), e.retention()
			o.retention.Kind, o.scope.DurableRun = kind, o.durable
		}
	}
	return o
}

// announceTimeout limits the wait until the hub knows of a change of the node's kinds.
const announceTimeout = 5 * time.Second

// announceKinds sends the hub the kinds that this node offers now.
func (n *Node) announceKinds() {
	s := n.session.Load()
	if s == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	err := s.SetKinds(ctx)
	if err != nil {
		n.cfg.Logger.Warn("the hub does not know of new handlers yet", "err", err)
	}

	// The session may outlast the outage, and then no join brings the kinds.
	if errors.Is(err, context.DeadlineExceeded) {
		n.durableRuns.Background(func(ctx context.Context) { _ = s.SetKinds(ctx) }) // claimNames handles a refusal
	}
}

// checkHandler validates the kinds of a handler, and the fields of an Action or Event.
func checkHandler(h Handler) error {
	kinds := nodeapi.KindsOf(h)
	for i, k := range kinds {
		if k == "" || len(k) > 128 || strings.HasPrefix(k, "_") || strings.ContainsAny(k, "/ \t\r\n") {
			return fmt.Errorf("kind %q: at most 128 bytes, without blanks or /, not starting with _", k)
		}
		if slices.Contains(kinds[:i], k) {
			return fmt.Errorf("%s: its Formerly repeats the name %q", kinds[0], k)
		}
	}

	if v, ok := h.(interface{ validate() error }); ok {
		if err := v.validate(); err != nil {
			return fmt.Errorf("%s: %w", kinds[0], err)
		}
	}
	return nil
}

// checkHandlerTypes returns an error if the values of h cannot be sent between nodes.
func (n *Node) checkHandlerTypes(h Handler) error {
	v, ok := h.(interface{ checkTypes() error })
	if !ok {
		return nil
	}

	if err := v.checkTypes(); err != nil {
		return fmt.Errorf("%s: %w", h.Kind(), err)
	}
	return nil
}

// offeredKinds returns the sorted kinds to announce to the hub. A draining node offers none, but
// must still be asked about the IDs of its runs, and still has its keys.
func (n *Node) offeredKinds() []string {
	m, keys := n.offers.Load().byKind, n.api.Keys.Kinds()
	if n.draining.Load() {
		for _, o := range m {
			if o.event && !o.durable {
				keys = append(keys, membership.KindLeaving)
				break
			}
		}
		for _, kind := range n.api.OfferedKinds() {
			if strings.HasPrefix(kind, nodeapi.SoleSubmitterPrefix) {
				keys = append(keys, kind)
			}
		}
		slices.Sort(keys)
		return keys
	}

	ks := append(make([]string, 0, len(m)), keys...)
	hasOrdinaryEvents := false
	for k, o := range m {
		if isHubEvent(k) && n.cfg.isAlone() && n.cfg.Dir != "" { // only the distgear command joins and leaves
			continue
		}
		ks = append(ks, k)
		if o.durable {
			ks = append(ks, durableKindPrefix+k)
		}
		if o.isLimitedAction() {
			ks = append(ks, runlog.LimitedPrefix+k)
		}
		hasOrdinaryEvents = hasOrdinaryEvents || o.event && !o.durable && !isHubEvent(k)
	}
	if hasOrdinaryEvents {
		ks = append(ks, membership.KindOrdinaryEvents)
	}
	ks = append(ks, n.api.OfferedKinds()...)
	ks, _ = members.WithTraits(ks, n.claims.list()) // claimNames has checked that they fit
	return ks
}
