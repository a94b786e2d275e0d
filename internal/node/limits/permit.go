package limits

import (
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
)

// StartDelay is how long a worker waits after calling a user's function before it reports the start, unless the function
// returns earlier. Sent before the call, the message could overtake the start when the goroutine is preempted. The
// delay costs a hundredth of the rate, and saves short attempts a message.
const StartDelay = 10 * time.Millisecond

// Permit is the leave of one attempt at its worker. The attempt's goroutine calls its methods.
type Permit struct {
	client *Client
	ctx    *runner.Context
	claim  runlog.Ticket
	limits taskqueue.Gate

	wait  *Wait       // nil while the permit has no leave
	timer *time.Timer // reports the start
	begun bool        // written under Client.mu
}

// Acquire claims the ticket that has the name in claim, or else asks for a new one, and waits for its leave. It
// returns fault.ErrCancelled if ctx ends, and fault.ErrQueueTimeout when late is closed. limits are zero if only
// other nodes have limits for the action.
func (c *Client) Acquire(ctx *runner.Context, claim runlog.Ticket, limits taskqueue.Gate, late <-chan struct{}) (*Permit, error) {
	claim.Claimed = true
	p := &Permit{client: c, ctx: ctx, claim: claim, limits: limits}
	c.Declare(claim.Kind, limits)
	if err := p.awaitLeave(late); err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.permits[ctx] = p
	return p, nil
}

// awaitLeave sets p.wait to a ticket that has leave.
func (p *Permit) awaitLeave(late <-chan struct{}) error {
	ended := make(chan struct{})
	w := p.client.Ask(p.claim, func() { close(ended) })
	var err error
	select {
	case <-ended:
		time.Sleep(w.delay) // a fraction of a second
		if p.client.node.HasLeft() {
			err = fault.ErrLeft
		} else if p.ctx.Cancelled() != nil {
			err = fault.ErrCancelled
		}
	case <-p.ctx.Done():
		err = fault.ErrCancelled
	case <-late:
		err = fault.ErrQueueTimeout
	}

	if err != nil {
		w.Withdraw()
		return fmt.Errorf("%w: it has waited for the limits of %s", err, p.claim.Kind)
	}
	p.wait, p.claim.Name = w, ""
	return nil
}

func (p *Permit) mayHaveRate() bool { return p.limits.HasRate() || p.limits == taskqueue.Gate{} }

func (p *Permit) mayHaveConcurrency() bool {
	return p.limits.Running > 0 || p.limits.KeyRunning > 0 || p.limits == taskqueue.Gate{}
}

// PermitOf returns the permit that Acquire has returned for a context, or nil.
func (c *Client) PermitOf(ctx *runner.Context) *Permit {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.permits[ctx]
}

// Begin is called directly before the action. It waits for another leave if the session has lapsed meanwhile, or
// if a middleware calls the action a second time. After an error the action must not start.
func (p *Permit) Begin() error {
	for p.begun || p.wait == nil || !p.client.node.Ledger.LeaseValid(p.wait.session) {
		if p.begun {
			p.release(proto.TicketFinished)
		} else {
			p.release(proto.TicketWithdrawn)
		}
		if err := p.awaitLeave(nil); err != nil {
			return fault.Marked(err, fault.Mark{NeverRan: true})
		}
	}

	c, w := p.client, p.wait
	c.mu.Lock()
	p.begun = true
	c.mu.Unlock()

	if p.mayHaveRate() {
		p.timer = time.AfterFunc(StartDelay, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			w.notify(proto.TicketStarted)
		})
	}
	return nil
}

// End gives the leave back. The attempt counts as started even without Begin, which a handler may not call.
func (p *Permit) End() {
	p.release(proto.TicketFinished)
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	delete(p.client.permits, p.ctx)
}

// release ends the permit's ticket, if it has one.
func (p *Permit) release(how uint64) {
	if p.timer != nil {
		p.timer.Stop()
	}

	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if p.wait != nil {
		p.wait.notify(how)
	}
	p.wait, p.begun = nil, false
}
