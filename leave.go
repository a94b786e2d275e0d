package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// The times of Leave. docs/reference/hubs/leaving.md states them.
const (
	// stopTimeout is how long Leave waits for a function whose context has ended, and for the hub's last answers.
	stopTimeout = 5 * time.Second

	// briefTimeout is how long Leave waits for work that it cancels after it has waited for that work in vain,
	// and for a lease. It also replaces stopTimeout when the context of Leave has ended.
	briefTimeout = time.Second
)

// Leave shuts the node down gracefully. It stops accepting new work, and waits for the work in flight until
// ctx ends. It cancels what remains. Then it cancels and awaits the functions that hold a lock, permits,
// a leadership or a Once, waits for the responses to operations on shared objects, and only then ends
// its session with the hub. So no lock has two holders, and no item of a queue or a space is lost.
//
// Leave may take a few seconds longer than ctx allows. A function that ignores its context cannot
// delay it indefinitely: docs/reference/hubs/leaving.md has the steps and their times. The error says what was
// abandoned. What such a function holds stays taken until the session has expired, as after a kill.
// That includes a function that has itself called Leave.
//
// The error wraps [ErrDropped] if accepted work ends with the node: tasks and delayed raises that are not durable,
// sends that it has not started, and stuck runs that are not durable. So it does for the work and the shared data of
// a hub that the node hosts without a [Config.Dir].
//
// Later calls wait for the first one and return nil, or the cause of their ctx if it ends first.
//
// In a cluster, other nodes take over this node's durable runs, and Leave does not wait for their
// children. A step of a durable run that Leave has to cancel runs again without losing an attempt,
// if it is idempotent or fails clean. Any other such step fails.
//
// The durable runs of a node that is alone and works [InMemory] end with it.
// Leave then waits for those that have begun, even through a [Run.Sleep] of any length, so pass a ctx
// with a deadline. It does not wait for delayed raises or for runs that wait for a signal or an
// approval: these are dropped. Schedules end without an error, so declare them at each start. With a
// Dir, unfinished durable runs resume at the next start.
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

	n.api.Ledger.BeginLeave() // first: the end of Grace cancels contexts while the node still drains

	// Owners that leave at the same time withdraw their events, so this is asked before and after.
	servesRuns := n.mayServeDurableRuns()
	timeout := n.refuseWork(ctx)
	workErr := n.drain(ctx)
	n.durableRuns.StopKeeping()

	servesRuns = n.session.Load() != nil && (servesRuns || n.mayServeDurableRuns())
	if servesRuns {
		n.runs.Outcomes.CancelRunning() // before the tasks, or steps that wait for those would fail with their errors
	}
	tasksErr := n.stopTasks(ctx)
	if servesRuns {
		n.depositOutcomes(ctx, timeout)
	}
	n.noteDroppedRuns()
	hostedErr := n.checkHostedData(ctx)
	close(n.stop)
	n.active.Close()

	// The membership ends before commands are cancelled. Their callers then learn that the node is gone,
	// and try another one, rather than that the command has failed.
	n.flushProgress()
	hubAnswers := n.endMembership(ctx, timeout)
	if hostedErr != nil && hubAnswers && n.otherHubsContinue(ctx) {
		hostedErr = nil
	}
	if hubAnswers && workErr == nil {
		if why := n.awaitWork(ctx); why != nil { // an undo may have come meanwhile (S13)
			workErr = n.unfinishedError(why)
		}
	}
	if s := n.session.Load(); s != nil && !hubAnswers {
		n.api.Drops().Add(n.endpoint.CountSentSince(s.HeardAt()), "nodes at which sends may not have arrived, because the hub does not respond")
	}
	n.cancelCommands(ctx)

	stillHeld, holdersErr := n.stopHolders(ctx)
	stillHeld = stillHeld || n.runsDurableTasks()
	if stillHeld {
		n.api.ReleaseIdle()
	}
	n.settle(ctx, hubAnswers)
	if stillHeld {
		n.api.Ledger.LetExpire()
	}
	n.disconnect()

	n.mu.Lock()
	n.err = ErrLeft
	n.mu.Unlock()
	n.left.Store(true)
	close(n.done)

	n.stopGoroutines(errors.Join(workErr, tasksErr, holdersErr) == nil) // which ends the delayed raises
	return errors.Join(workErr, tasksErr, holdersErr, hostedErr, n.api.Drops().Err())
}

// refuseWork refuses new work, and withdraws this node's kinds so that others send none. It returns the
// timeout for further requests to the hub.
func (n *Node) refuseWork(ctx context.Context) time.Duration {
	n.noteFoundWork()
	n.draining.Store(true)
	if n.session.Load() != nil {
		n.runs.Outcomes.BeginLeave()
	}
	n.durableRuns.ForgetReturned(n.runningCommands)
	n.api.NotifyLeaving()

	s, timeout := n.session.Load(), hubTimeout
	if s == nil {
		return timeout
	}
	if !n.conn.Up() {
		timeout = unreachableHubTimeout
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if s.SetKinds(ctx) != nil { // an unreachable hub will find out by itself
		return unreachableHubTimeout
	}
	return timeout
}

// drain waits until no work is in flight on this node. If it gives up, the error says how much is.
func (n *Node) drain(ctx context.Context) error {
	var why error
	asleep, ok := n.durableRuns.Drain(ctx, func(ctx context.Context) bool {
		why = n.awaitWork(ctx)
		return why == nil
	})

	switch why = cmp.Or(why, context.Cause(ctx)); {
	case ok:
		return nil
	case asleep == 0:
		return n.unfinishedError(why)
	default:
		return fmt.Errorf("left with %d commands and %d sleeping durable runs unfinished: %w", n.active.Count(), asleep, why)
	}
}

// unfinishedError returns the error of a Leave that has stopped waiting for the work in flight.
func (n *Node) unfinishedError(why error) error {
	return fmt.Errorf("left with %d commands unfinished: %w", n.active.Count(), why)
}

// stopTasks cancels the tasks that still run, and waits for them.
func (n *Node) stopTasks(ctx context.Context) error {
	ctx, cancel := stopContext(ctx)
	defer cancel()
	if unfinished := n.api.RunStage(ctx, nodeapi.StopTasks); unfinished > 0 {
		return fmt.Errorf("left with %d tasks that did not return when they were cancelled", unfinished)
	}
	return nil
}

// runsDurableTasks reports whether a task still runs that another node would start when the session ends.
func (n *Node) runsDurableTasks() bool {
	isDurable := func(t nodeapi.RunningTask) bool { return t.Durable }
	return !n.api.Ledger.Alone() && slices.ContainsFunc(n.api.RunningTasks(), isDurable)
}

// endMembership ends the node's membership, and keeps refusing commands until all members know of that. It
// reports whether the hub has answered; otherwise the hub will declare the node lost.
func (n *Node) endMembership(ctx context.Context, timeout time.Duration) bool {
	s := n.session.Load()
	if s == nil {
		return false
	}

	asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if s.Leave(asking) != nil {
		return false
	}
	n.farewell.Wait(context.WithoutCancel(ctx), n.otherAliveMembers)
	return true
}

// cancelCommands cancels the commands and handlers that still run, and waits briefly for them.
func (n *Node) cancelCommands(ctx context.Context) {
	n.runs.CancelAll()
	n.runs.Outcomes.CancelRunning()
	n.api.NotifyLeft()
	if n.endpoint != nil {
		n.endpoint.CancelRunning(func(*transport.Inbound) bool { return true })
	}
	for _, running := range n.pool.Running() {
		running.Cancel(context.Canceled)
	}
	n.closeLinks() // which also ends their waits for other nodes

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), briefTimeout)
	defer cancel()
	n.active.Drained(ctx)
}

// stopHolders cancels and awaits the holders of locks and the like. It reports whether a function still holds one.
//
// A lease that is not released in time passes on with the session. Many programs lead until they leave, and rely on
// a quick successor. Unlike a function, a lease does not tell whether its holder is still at work.
func (n *Node) stopHolders(ctx context.Context) (stillHeld bool, err error) {
	ctx, cancel := stopContext(ctx)
	defer cancel()

	alone, leasePatience := n.api.Ledger.Alone(), briefTimeout
	if alone { // no other node waits for a lease
		leasePatience = 0
	}
	held := n.api.StopHolders(ctx, leasePatience)

	if len(held.ByLeases) > 0 && !alone {
		n.cfg.Logger.Warn("left without releasing what the program holds; other nodes get it now", "held", listObjects(held.ByLeases))
	}
	if len(held.ByFunctions) > 0 {
		err = fmt.Errorf("left while functions that did not return held %s", listObjects(held.ByFunctions))
		if stillHeld = !alone; stillHeld {
			err = fmt.Errorf("%w: other nodes get that when this node's session has expired", err)
		}
	}
	if len(held.ByBystanders) > 0 {
		err = errors.Join(err, fmt.Errorf("left while functions that did not return were counted in %s", listObjects(held.ByBystanders)))
	}
	return stillHeld, err
}

// listObjects returns the first descriptions of objects as one text.
func listObjects(described []string) string {
	const most = 5
	if len(described) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(described[:most], ", "), len(described)-most)
	}
	return strings.Join(described, ", ")
}

// settle ends the waits on shared objects, and waits for the answers to all operations.
func (n *Node) settle(ctx context.Context, hubAnswers bool) {
	patience := stopTimeout
	if !hubAnswers || n.api.Ledger.DiskFull() {
		patience = unreachableHubTimeout
	}

	ctx, cancel := stopContext(ctx)
	defer cancel()
	n.api.Drops().Add(n.api.Ledger.Settle(ctx, patience), "takes that the hub has not answered, whose items may be lost")
}

// stopContext returns a context that ends after stopTimeout, or briefTimeout after ctx if that is earlier.
func stopContext(ctx context.Context) (context.Context, context.CancelFunc) {
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	detach := context.AfterFunc(ctx, func() {
		defer cancel()
		brief, cancelBrief := context.WithTimeout(stopping, briefTimeout)
		defer cancelBrief()
		<-brief.Done()
	})
	return stopping, func() { detach(); cancel() }
}

// stopGoroutines ends the goroutines of commands and delayed raises. With wait, it waits for them, but not for
// long: some may run functions that were abandoned.
func (n *Node) stopGoroutines(wait bool) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		n.pool.Close()
		n.delayedRaises.Wait()
	}()

	if wait {
		select {
		case <-stopped:
		case <-time.After(stopTimeout):
		}
	}
}

// closeLinks closes the node's connections to the other members. Its ledger does not need them.
func (n *Node) closeLinks() {
	if s := n.session.Load(); s != nil {
		s.Close()
	}
	if n.endpoint != nil {
		n.endpoint.Close()
	}
}

// disconnect closes everything that connect opened.
func (n *Node) disconnect() {
	n.closeLinks()
	if n.api.Ledger != nil {
		n.api.Ledger.Close()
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
