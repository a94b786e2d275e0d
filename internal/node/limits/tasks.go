package limits

import (
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// AcquireForTask is Acquire for the attempt of a task. If the ticket has no leave at once, it returns the ticket's
// place in the line instead of a permit.
func (c *Client) AcquireForTask(ctx *runner.Context, kind string, limits taskqueue.Gate, r nodeapi.LeaveRequest) (*Permit, *Wait, error) {
	c.Declare(kind, limits)
	t := runlog.Ticket{Kind: kind, Key: r.Key, Name: r.Name}
	if r.Behind {
		return nil, c.ask(&Wait{ticket: t, ended: r.OnLeave, ofTask: true}), nil
	}

	try := c.try
	if r.Stays {
		try = c.tryUntilClaimed
	}
	w, err := try(ctx, t, r)
	if err == nil && c.node.HasLeft() {
		err = fault.ErrLeft
	}
	if err != nil {
		w.Withdraw()
		return nil, nil, fmt.Errorf("%w: it has waited for the limits of %s", err, kind)
	}
	if !w.isClaimed() {
		return nil, w, nil
	}

	time.Sleep(w.delay) // at most proto.MaxClaimDelay
	p := &Permit{client: c, ctx: ctx, claim: runlog.Ticket{Kind: kind, Key: r.Key, Claimed: true}, limits: limits, wait: w}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.permits[ctx] = p
	return p, nil, nil
}

// try sends proto.TicketTry, and waits for the answer.
func (c *Client) try(ctx *runner.Context, t runlog.Ticket, r nodeapi.LeaveRequest) (*Wait, error) {
	var impatient <-chan time.Time
	if r.Patience > 0 {
		timer := time.NewTimer(r.Patience)
		defer timer.Stop()
		impatient = timer.C
	}

	answered := make(chan struct{})
	w := c.ask(&Wait{ticket: t, ended: r.OnLeave, ofTask: true, answered: answered})
	select {
	case <-answered:
		return w, nil
	case <-ctx.Done():
		return w, fault.ErrCancelled
	case <-r.GiveBack:
		return w, fault.ErrQueueTimeout
	case <-impatient: // the answer may yet be a claim, which no attempt would use
		w.Withdraw()
		return c.ask(&Wait{ticket: t, ended: r.OnLeave, ofTask: true}), nil
	}
}

// tryUntilClaimed is try for an attempt that stays in its slot.
func (c *Client) tryUntilClaimed(ctx *runner.Context, t runlog.Ticket, r nodeapi.LeaveRequest) (*Wait, error) {
	for {
		hasLeave := make(chan struct{})
		r.OnLeave = func() { close(hasLeave) }
		w, err := c.try(ctx, t, r)
		if err != nil || w.isClaimed() {
			return w, err
		}

		select {
		case <-hasLeave:
		case <-ctx.Done():
			return w, fault.ErrCancelled
		case <-r.GiveBack:
			return w, fault.ErrQueueTimeout
		}
		if !w.hadLeave() {
			return w, fault.ErrLeft
		}
	}
}

func (w *Wait) hadLeave() bool { return w.Name() != "" }

func (w *Wait) isClaimed() bool {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	return w.ticket.Claimed
}

// endTrial lets try go on, if it waits. It is called with Client.mu held.
func (w *Wait) endTrial() {
	if w.answered != nil {
		close(w.answered)
		w.answered = nil
	}
}
