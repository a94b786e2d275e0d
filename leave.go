package distgear

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/membership/members"
	"github.com/distgear/distgear/internal/nodeapi"
	"github.com/distgear/distgear/internal/transport"
	"github.com/distgear/distgear/internal/transport/wire"
)

// Leave stops accepting new work, waits for the work in flight, and leaves the cluster. If ctx ends
// first, the remaining work is cancelled and abandoned, and the error says how much there was.
// Later calls wait for the first one and return nil, or the cause of their ctx if it ends first.
//
// In a cluster, other nodes take over this node's durable runs, and Leave does not wait for their
// children. A step of a durable run that Leave has to cancel runs again without losing an attempt,
// if it is idempotent or fails clean. Any other such step fails.
//
// A node that is alone keeps its durable runs in memory, and they end with it. Leave then waits for
// those that have begun, even through a [Run.Sleep] of any length, so pass a ctx with a deadline. It
// does not wait for delayed raises or for runs that wait for a signal or an approval: these are lost.
func (n *Node) Leave(ctx context.Context) error {
	n.mu.Lock()
	if n.leaving {
		n.mu.Unlock()
		select {
		case <-n.done:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	n.leaving = true
	n.mu.Unlock()

	// Owners that leave at the same time withdraw their events, so this is asked before and after.
	servesRuns := n.mayServeDurableRuns()

	// Refuse new work, and withdraw this node's kinds so that others send none.
	n.draining.Store(true)
	n.api.NotifyLeaving()
	s, timeout := n.session.Load(), hubTimeout
	if s != nil {
		if !n.conn.Up() {
			timeout = unreachableHubTimeout
		}
		sctx, cancel := context.WithTimeout(ctx, timeout)
		if s.SetKinds(sctx) != nil { // an unreachable hub will find out by itself
			timeout = unreachableHubTimeout
		}
		cancel()
	}

	err := n.drain(ctx)
	stopCtx, cancelStop := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	n.api.RunStage(stopCtx, nodeapi.StopTasks)
	cancelStop()
	if s != nil && (servesRuns || n.mayServeDurableRuns()) {
		n.depositOutcomes(ctx, timeout)
	}
	close(n.stop)
	n.active.Close()

	// End the session, and keep refusing commands until all members know of that.
	if s != nil {
		sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		if s.Leave(sctx) == nil { // otherwise the hub will declare the node lost
			n.farewell.Wait(context.WithoutCancel(ctx), n.otherAliveMembers)
			n.active.Drained(ctx) // an undo may have come meanwhile (S13)
		}
		cancel()
	}

	// Cancel whatever is still running.
	n.runs.CancelAll()
	n.runs.Outcomes.CancelRunning()
	n.api.NotifyLeft()
	if n.endpoint != nil {
		n.endpoint.CancelRunning(func(*transport.Inbound) bool { return true })
	}
	n.disconnect()

	n.mu.Lock()
	n.err = ErrLeft
	n.mu.Unlock()
	n.left.Store(true)
	close(n.done)

	if err != nil {
		go n.stopGoroutines() // abandoned handlers may be slow to notice their cancellation
		return err
	}
	n.stopGoroutines()
	return nil
}

// drain waits until no work is in flight on this node. If ctx ends first, the error says how much
// is.
func (n *Node) drain(ctx context.Context) error {
	switch asleep, ok := n.durableRuns.Drain(ctx, n.active.Drained); {
	case ok:
		return nil
	case asleep == 0:
		return fmt.Errorf("left with %d commands unfinished: %w", n.active.Count(), context.Cause(ctx))
	default:
		return fmt.Errorf("left with %d commands and %d sleeping durable runs unfinished: %w", n.active.Count(), asleep, context.Cause(ctx))
	}
}

// stopGoroutines waits until the goroutines of commands and delayed raises have ended.
func (n *Node) stopGoroutines() {
	n.pool.Close()
	n.delayedRaises.Wait()
}

// disconnect closes everything that connect opened.
func (n *Node) disconnect() {
	if s := n.session.Load(); s != nil {
		s.Close()
	}
	if n.api.Ledger != nil {
		n.api.Ledger.Close()
	}
	if n.endpoint != nil {
		n.endpoint.Close()
	}
	if n.conn != nil {
		n.conn.Close()
	}
	if n.hub != nil {
		n.hub.Close()
	}
}

// kindLeaveAck is the last command that a member sends to a node that has left.
const kindLeaveAck = "_heard"

// serveLeaveAck records that the sender knows that this node has left.
func (n *Node) serveLeaveAck(_ context.Context, from cluster.NodeName, _ *wire.Command) ([]byte, error) {
	n.farewell.Heard(string(from))
	return nil, nil
}

// otherAliveMembers returns the members whose acknowledgement Leave waits for. Until they know of
// the leave they may send commands, and this node must report that those never ran.
func (n *Node) otherAliveMembers() (names []string) {
	for _, m := range n.placement.Members() {
		if transport.ID(m.Life) != n.id && m.State == members.Alive {
			names = append(names, m.Name)
		}
	}
	return names
}

// acknowledgeLeave sends kindLeaveAck to a node that has left.
func (n *Node) acknowledgeLeave(life uint64) {
	// Do not block. If the link is full, the leaving node waits until its timeout.
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.endpoint.Send(noWait, transport.ID(life), &wire.Command{Kind: kindLeaveAck})
}
