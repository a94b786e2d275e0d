package distgear

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// childCommand is the command of a step that is a durable event, or of its undo. It only waits for the ledger,
// so Leave does not wait for it.
type childCommand struct {
	runner.Context
	wire.Command
	node     *Node
	parent   durable.Parent
	detach   context.CancelFunc
	receiver runs.ChildReceiver
}

// startChild implements runs.Host.StartChild.
func (n *Node) startChild(c *wire.Command, r runs.ChildReceiver) (sent runs.SentCommand, detach func()) {
	attached, detach := context.WithCancel(context.Background())
	child := &childCommand{Command: *c, node: n, receiver: r, detach: detach, parent: durable.Parent{Attached: attached, Awaits: r.Awaits}}
	if c.Run > 0 {
		child.SetDeadline(time.Now().Add(durations.FromMillis(int64(c.Run))))
	}

	n.pool.Go(child)
	return runs.SentCommand{Local: &child.Context}, detach
}

// Run implements runner.Task.
func (c *childCommand) Run() {
	defer c.detach()
	spec := &durable.RunSpec{
		ID: wire.KeyOf(&c.Command), Kind: c.Kind, Key: c.Ticket.Key(), Input: c.Input, Trace: c.Trace, FromDurableRun: c.Owner.Epoch != 0,
	}
	out, err := c.node.serveChild(&c.Context, c.parent, spec, c.Flags&wire.Undo != 0, true)

	// An earlier owner of the parent may have raised the child, so the step must not count as never run.
	for errors.Is(err, errHubBusy) && c.receiver.IsResumed() && c.parent.Attached.Err() == nil {
		time.Sleep(runs.PlacementRetry)
		out, err = c.node.serveChild(&c.Context, c.parent, spec, c.Flags&wire.Undo != 0, true)
	}

	switch {
	case c.parent.Attached.Err() != nil:
	case errors.Is(err, errHubBusy): // the step waits, as for a node that is busy
		c.receiver.Report(fault.NeverRan(err, fault.Refused))
	default:
		c.receiver.Report(fault.ResultReport(c.Cancelled(), out, err, broker.MaxObject))
	}
}

// errHubBusy is the error of a child that could not be handed to the ledger just now.
var errHubBusy = errors.New("the child is not with the hub yet")

// serveChild raises a run in the ledger and waits for its end, or undoes it. own says that the command is from
// this node; serveInbound has checked other senders.
func (n *Node) serveChild(ctx context.Context, p durable.Parent, spec *durable.RunSpec, undo, own bool) ([]byte, error) {
	kind := spec.Kind
	if err := n.checkDurableRaise(kind); own && err != nil {
		return nil, fault.CleanPermanent(err)
	}
	if undo {
		v, err := n.durableRuns.UndoRun(ctx, p, kind, spec.ID, spec.Input)
		if err != nil {
			return nil, err
		}
		return runs.KeptByChild(n.host, wire.DoKey(spec.ID), &v)
	}

	// A durable parent was accepted already. A hub's event has no caller who could react to a refusal.
	if !spec.FromDurableRun && !isHubEvent(kind) {
		if err := n.api.RequireStorage("event", kind); err != nil {
			return nil, fault.CleanPermanent(err)
		}
	}

	o, err := n.durableRuns.RaiseAndWait(ctx, p, spec)
	switch {
	case errors.Is(err, ErrOverloaded) || errors.Is(err, ErrNoNode):
		return nil, errors.Join(errHubBusy, err)
	case err != nil:
		return nil, err
	}
	return o.Report.Payload, o.MarkError(reportError(o.Report, cluster.NodeName(o.Node), kind))
}

// forwardToLedger serves a durable event that arrived as a plain command. Its sender did not know
// that the event is durable.
func (n *Node) forwardToLedger(ctx context.Context, c *Command) ([]byte, error) {
	spec := &durable.RunSpec{
		ID: c.Key, Kind: c.Kind, Key: c.limitKey, Input: c.Input, Trace: observe.Outgoing(ctx, n.cfg.Tracer), FromDurableRun: c.fromDurableRun,
	}
	undo, own := c.Undo, c.From == n.name
	if !own {
		spec.Input = append([]byte(nil), spec.Input...) // the message's buffer will be reused
	}
	if c.direct {
		recycleCommand(c)
	}
	return n.serveChild(ctx, durable.Parent{Attached: context.WithoutCancel(ctx)}, spec, undo, own)
}
