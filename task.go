package distgear

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// newExecution returns this node's interface for package tasks.
func (n *Node) newExecution() nodeapi.Execution {
	return nodeapi.Execution{
		Pool:          n.pool,
		Wrapped:       n.cfg.Wrap != nil,
		Encoded:       n.cfg.EncodeAll,
		Labels:        n.cfg.Labels,
		Hold:          n.active.Hold,
		Release:       n.active.Done,
		AnnounceKinds: n.announceKinds,
		ClaimActions:  n.claimActions,
		CheckHandler:  checkAction,
		DescribeInput: describeInput,
		IsIdempotent:  isIdempotent,
		TimeoutOf:     timeoutOf,
		HasLimits:     func(h any) bool { return limitsOf(h) != nil },
		AcquireLeave:  n.acquireForTask,
		Serve:         n.serveTask,
		FailureReport: func(c *runner.Context, err error) wire.Report { return fault.FailureReport(c.Cancelled(), err) },
		ReportError:   func(r wire.Report, node, kind string) error { return reportError(r, cluster.NodeName(node), kind) },
		MembersHandling: func(kind string) []*members.Member {
			if s := n.session.Load(); s != nil {
				return s.View().Handling(kind)
			}
			return nil
		},
		LiveMembers: func() []*members.Member {
			return slices.DeleteFunc(n.placement.Members(), func(m *members.Member) bool { return !m.State.Live() })
		},
		LeaseValid: n.mayTakeWork,
	}
}

// checkAction is checkHandler for the handler of tasks, which must not be an event.
func checkAction(h any) error {
	if e, ok := h.(interface{ event() Handler }); ok {
		return fmt.Errorf("%q is an event: tasks are actions", e.event().Kind())
	}
	return checkHandler(h.(Handler)) //nolint:forcetypeassert // callers pass only Handlers
}

func isIdempotent(h any) bool {
	a, ok := h.(interface{ idempotent() bool })
	return ok && a.idempotent()
}

func timeoutOf(h any) (timeout time.Duration, set bool) {
	if a, ok := h.(interface{ ownTimeout() (time.Duration, bool) }); ok {
		return a.ownTimeout()
	}
	return 0, false
}

// ownTimeout returns the action's Timeout, and reports whether it or a Heartbeat takes the place of the default.
func (a *Action[In, Out]) ownTimeout() (time.Duration, bool) {
	return a.Timeout, a.Timeout != 0 || a.Heartbeat != 0
}

// describeInput implements nodeapi.Execution.DescribeInput. Only an Action shows its type, so any other handler is like
// no second one.
func describeInput(h any) string {
	if a, ok := h.(interface{ describeInput() string }); ok {
		return a.describeInput()
	}
	return rand.Text()
}

func (a *Action[In, Out]) describeInput() string { return a.codecs.Get().In.Describe() }

// serveTask runs the command of a task. The action gets ctx, which is derived from c.
func (n *Node) serveTask(ctx context.Context, c *runner.Context, h any, w *wire.Command, from string, isStored bool) wire.Report {
	o := &offer{handler: h.(Handler)} //nolint:forcetypeassert // checkAction saw it
	if n.cfg.Wrap != nil {
		o.handler = n.cfg.Wrap(o.handler)
	}

	cmd := n.newCommand(c, o, w, cluster.NodeName(from))
	cmd.isStored = isStored
	out, _, err := serveRecovering(ctx, o.handler, cmd)
	return fault.ResultReport(c.Cancelled(), out, err, broker.MaxObject) // large results go to the object store
}
