package distgear

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/txwork"
)

// durableKindPrefix, followed by an event's name, is the kind by which a node announces that it
// handles the event durably.
const durableKindPrefix = runlog.DurablePrefix

// isDurable reports whether the nodes that handle an event declare it durable.
func (n *Node) isDurable(kind string) bool {
	if o := n.offers.Load().byKind[kind]; o != nil {
		return o.durable
	}
	s := n.session.Load()
	return s != nil && len(s.View().Handling(durableKindPrefix+kind)) > 0
}

// initDurableRuns creates the node's client for durable runs. n.api.Ledger must be set.
func (n *Node) initDurableRuns() {
	txwork.SetHost(&n.api, txwork.Host{Node: n, Cluster: n.cfg.Cluster})
	n.durableRuns = durable.New(durable.Config{
		Node: &n.api, Runs: n.runs, Serve: n.serveDurableRun, Now: n.host.Clock, CheckRaise: n.checkDurableRaise,
		Life: func() uint64 { return uint64(n.id) }, ScheduledRun: scheduledRun, Actions: n.handledActions, AskAboutName: n.runs.AskAboutName,
	})

	n.host.StartChild, n.host.ClaimOutcome, n.host.InCluster = n.startChild, n.durableRuns.ClaimOutcome, !n.api.Ledger.Alone()
	n.host.LacksKey, n.host.RetryMisfitsWhen = n.lacksKey, n.durableRuns.RetryMisfitsWhen
	n.host.Pauses, n.api.IsDurable = n.durableRuns.PauseSet, n.isDurable
	n.host.InspectRun = n.durableRuns.InspectRun
	n.initLimits()
	n.runs.Outcomes.SetDepositor(n.durableRuns)
	n.runs.Audit = func(audit func(context.Context, runs.FindFunc)) {
		n.durableRuns.Background(func(ctx context.Context) { audit(ctx, n.finder().Find) })
	}
}

// offerToLedger notifies the ledger of the durable events whose runs this node can own, and of all limits.
func (n *Node) offerToLedger() {
	n.declareLimits()

	var limits []taskqueue.KindGate
	var events []runlog.Retention
	for _, k := range n.offeredKinds() {
		if k, ok := strings.CutPrefix(k, durableKindPrefix); ok {
			o := n.offers.Load().byKind[k]
			if events = append(events, o.retention); o.limits != nil {
				limits = append(limits, taskqueue.KindGate{Kind: k, Gate: o.limits.gate()})
			}
			n.warnOfDurableHubEvent(k)
		}
	}

	if n.durableRuns != nil && len(events) > 0 {
		n.durableRuns.OfferEvents(events, limits...)
	}
}

// mayServeDurableRuns reports whether a command of a durable run has come to this node, or may be on its way.
func (n *Node) mayServeDurableRuns() bool {
	if n.runs.Outcomes.Used() {
		return true
	}

	isDurableKind := func(kind string) bool { return strings.HasPrefix(kind, durableKindPrefix) }
	ownsRuns := func(m *members.Member) bool { return slices.ContainsFunc(m.Kinds, isDurableKind) }
	return len(n.offers.Load().byKind) > 0 && slices.ContainsFunc(n.placement.Members(), ownsRuns)
}

// depositOutcomes ends this node's work for durable runs when it leaves: see runs.OutcomeTable.Close.
func (n *Node) depositOutcomes(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()

	// Without the deposit, an outcome that no owner has journaled is unknown, as after a kill.
	if err := n.runs.Outcomes.Close(ctx); err != nil {
		n.cfg.Logger.Debug("the hub has not accepted the outcomes of durable runs' commands", "err", err)
	}
}

// serveDurableRun calls the handler of a run that the ledger has leased to this node.
func (n *Node) serveDurableRun(ctx *runner.Context, l *durable.Lease) error {
	o := n.offers.Load().byKind[l.Kind]
	if o == nil || n.draining.Load() && n.endpoint != nil && !n.durableRuns.Keeps(l.Kind) {
		return fmt.Errorf("%w: %q", ErrNoNode, l.Kind)
	}

	o.inFlight.Add(1)
	defer o.inFlight.Add(-1)

	w := wire.Command{Kind: l.Kind, Key: l.ID, Flags: wire.Event, Input: l.Input}
	if strings.Contains(l.ID, "/") {
		w.Flags |= wire.Nested
	}
	c := n.newCommand(ctx, o, &w, n.name)
	c.lease, c.limitKey, ctx.Scope = &l.Lease, l.Key, o.scope
	if n.cfg.Tracer != nil {
		return n.serveLeaseTraced(ctx, l, o.handler, c)
	}

	_, _, err := serveRecovering(ctx, o.handler, c)
	return err
}

// startTime returns the time from which the timeout of the command's run counts.
func (c *Command) startTime() time.Time {
	if c.lease != nil && !c.lease.Started.IsZero() {
		return c.lease.Started
	}
	return time.Now()
}

// isUnstored implements nodeapi.Node.IsUnstored.
func (n *Node) isUnstored() bool {
	if s := n.session.Load(); s != nil {
		return s.IsUnstored()
	}
	return n.api.Ledger.Alone()
}
