package durable

import (
	"slices"

	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
)

// A leaving node of a cluster owns no runs, with one exception. Leave waits for running work. If that work waits for
// a run which no other node can handle, both would wait until a successor joins. So meanwhile the node keeps taking
// the runs of the events that only it handles: the ledger cannot lease one run alone, and that run may have children.

// awaitedRun is a run for which running work of this node waits.
type awaitedRun struct {
	kind     string
	waiters  int
	commands []*runner.Context // each may wait until it returns: see AddWaitingCommand
}

// AddWaiters adds delta to the number of running handlers and tasks that wait for a run. It does nothing unless the
// client watches the run.
func (c *Client) AddWaiters(id, kind string, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.watches[id]) == 0 {
		return
	}

	run := c.awaited[id]
	run.kind, run.waiters = kind, max(run.waiters+delta, 0)
	c.setAwaited(id, run)
	c.updateKept()
}

// AddWaitingCommand is AddWaiters for a wait whose end is not known. It counts until ForgetReturned finds that
// the command has returned.
func (c *Client) AddWaitingCommand(id, kind string, command *runner.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	run := c.awaited[id]
	if len(c.watches[id]) == 0 || slices.Contains(run.commands, command) {
		return
	}

	run.kind, run.commands = kind, append(run.commands, command)
	c.setAwaited(id, run)
	c.updateKept()
}

// ForgetReturned ends the waits of the commands that no longer run. A leaving node calls it now and then: a signal
// from each command's end would cost every call something. running is called with mu held, so that it misses no
// command that has added a wait.
func (c *Client) ForgetReturned(running func() map[*runner.Context]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.awaited) == 0 {
		return
	}

	isRunning := running()
	for id, run := range c.awaited {
		run.commands = slices.DeleteFunc(run.commands, func(command *runner.Context) bool { return !isRunning[command] })
		c.setAwaited(id, run)
	}
	c.updateKept()
}

// StopKeeping hands over the kept runs, and takes no others. The node calls it when it no longer waits for its work.
func (c *Client) StopKeeping() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.withdrawn = nil
	c.updateKept()
}

// setAwaited records who waits for a run. It is called with mu held.
func (c *Client) setAwaited(id string, run awaitedRun) {
	if run.waiters+len(run.commands) > 0 {
		c.awaited[id] = run
	} else {
		delete(c.awaited, id)
	}
}

// Keeps reports whether this node takes runs of an event although it leaves.
func (c *Client) Keeps(kind string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.kept, kind)
}

// updateKept changes the offer of a leaving node if other events are to be kept now. It is called with mu held.
func (c *Client) updateKept() {
	if !c.leaving || c.leftErr != nil {
		return
	}
	if kept := c.kindsToKeep(); !slices.Equal(kept, c.kept) {
		c.keepOnly(kept)
	}
}

// kindsToKeep returns the events that only this node handles, if a run of one of them is awaited. It is called with
// mu held.
func (c *Client) kindsToKeep() []string {
	if len(c.awaited) == 0 {
		return nil
	}

	isOther := func(m *members.Member) bool { return m.Life != c.cfg.Life() }
	onlyHere := slices.DeleteFunc(slices.Clone(c.withdrawn), func(kind string) bool {
		return slices.ContainsFunc(c.node.MembersHandling(KindPrefix+kind), isOther)
	})
	for _, run := range c.awaited {
		if slices.Contains(onlyHere, run.kind) {
			return onlyHere
		}
	}
	return nil
}

// keepOnly offers some events, and hands over the owned runs of all others. It is called with mu held.
func (c *Client) keepOnly(kinds []string) {
	c.kept = kinds
	c.sendOffer()

	for _, r := range c.leases {
		if !slices.Contains(kinds, r.granted.Kind) {
			c.node.Pool.Go((*handOverTask)(r))
		}
	}
}
