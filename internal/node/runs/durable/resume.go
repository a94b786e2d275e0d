package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

const (
	// resumeTimeout is how long to wait for a parked run to make progress or be parked again.
	resumeTimeout = 3 * time.Second
	// maxAwaitedOwners is how many owners awaitRetry waits for. A run that has resumed may change its owner without end.
	maxAwaitedOwners = 8
	// pollInterval is the time between two checks during these waits.
	pollInterval = 20 * time.Millisecond
)

// These waits end in an error, and are short. They count polls rather than time, so that one stall
// of this process does not use them up.
const (
	// joinPolls is how long to wait for a node that handles the event.
	joinPolls = 15
	// cancelPolls is how long a cancelled run may be parked and still be retried: its owner may
	// have parked it before it learned of the cancellation.
	cancelPolls = 10
)

// The errors of OperateAndWait: the run stays parked, or has ended before.
var (
	ErrParked = fmt.Errorf("%w: parked", fault.ErrInvalid)
	ErrEnded  = fmt.Errorf("%w: the run has ended", fault.ErrInvalid)
)

// ErrUnread comes with the error of a full disk when the ledger has not said in time whether it has
// the run: the hub cannot read while it reopens its store.
var ErrUnread = errors.New("the run could not be read either")

// CheckWritable returns fault.ErrOverloaded while the hub's disk is full. Operators' requests are
// refused then, whereas operations that follow from a plan wait for space.
func (c *Client) CheckWritable(ctx context.Context, id string) error {
	if err := c.exec.Object().CheckWritable(ctx); err != nil {
		return userError(id, err)
	}
	return nil
}

// IsDiskFull reports whether err means that the hub's disk is full.
func IsDiskFull(err error) bool {
	_, full := errors.AsType[*ledger.DiskFullError](err)
	return full
}

// OperateAndWait is Operate for Cancel or Adopt; bounded limits the wait for the ledger. If the
// run is parked, OperateAndWait then waits under ctx for the effect, and returns ErrParked with the
// reason if the run does not go on. If no node handles the event, nothing was done.
func (c *Client) OperateAndWait(bounded, ctx context.Context, id string, what uint64) error {
	before, err := c.Inspect(bounded, id)
	if err == nil && what == Adopt {
		before, err = c.awaitRetry(bounded, id, before)
	}
	if errors.Is(err, fault.ErrUnknown) && bounded.Err() != nil { // nothing was sent yet
		if full := c.CheckWritable(bounded, id); full != nil {
			return fmt.Errorf("%w; %w", full, ErrUnread)
		}
	}

	switch {
	case err != nil:
		return err
	case before.State == taskqueue.Ended && what == Cancel:
		return ErrEnded
	}

	parked := before.State == taskqueue.Parked
	needed := parked && (what != Cancel || len(before.Journal) > 0 || before.Round > 0) // cancelling a run that never began needs no handler
	if needed && !c.awaitHandler(ctx, before.Kind) {
		return fault.CleanPermanent(fmt.Errorf("%w: no node handles the event %q of run %s: start a program that does, and try again", ErrParked, before.Kind, id))
	}

	if err := c.CheckWritable(bounded, id); err != nil {
		return err
	}
	if err = c.Operate(bounded, id, what, ""); err != nil && what == Adopt && parked {
		if current, inspectErr := c.Inspect(bounded, id); inspectErr == nil && (IsBeingRetried(&current) || current.State == taskqueue.Parked && current.Epoch != before.Epoch) {
			return c.OperateAndWait(bounded, ctx, id, what) // a node has joined and tries it again
		}
	}
	if err != nil || !parked {
		return err
	}
	return c.awaitResumed(ctx, id, what, &before)
}

// awaitResumed waits up to resumeTimeout for the effect of an operation on a parked run. It returns
// ErrParked if a new owner parks the run again.
func (c *Client) awaitResumed(ctx context.Context, id string, what uint64, before *runlog.View) error {
	epoch, polls := before.Epoch, 0 // the latest owner, and the polls since it was first seen
	for end := time.Now().Add(resumeTimeout); time.Now().Before(end); {
		t := time.NewTimer(pollInterval)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return nil // the ledger has recorded the operation
		}

		current, err := c.Inspect(ctx, id)
		polls++
		if err == nil && current.Epoch != epoch {
			epoch, polls = current.Epoch, 0
		}
		switch {
		case err != nil:
			return nil //nolint:nilerr // the ledger has recorded the operation
		case current.State == taskqueue.Parked && current.Epoch != before.Epoch && (what != Cancel || polls >= cancelPolls):
			return fault.CleanPermanent(fmt.Errorf("%w again: run %s: %s", ErrParked, id, ParkedReason(&current)))
		case current.State == taskqueue.Ended, current.State == taskqueue.Delayed, current.State == taskqueue.Leased && len(current.Journal) > len(before.Journal):
			return nil
		}
	}
	return nil
}

// IsBeingRetried reports whether a run was parked and may be parked again in a moment. A node that
// joins retries parked runs.
func IsBeingRetried(v *runlog.View) bool {
	if v.State != taskqueue.Leased && v.State != taskqueue.Ready || len(v.Owners) == 0 {
		return false
	}
	last := v.Owners[len(v.Owners)-1]
	return !last.Lost && last.Text != ""
}

// InspectAfterRetry is Inspect, but first waits for the result if a node that has joined tries the parked run.
func (c *Client) InspectAfterRetry(ctx context.Context, id string) (runlog.View, error) {
	v, err := c.Inspect(ctx, id)
	if err != nil {
		return v, err
	}
	return c.awaitRetry(ctx, id, v)
}

// awaitRetry waits while a run is being retried, and returns its latest state. The nodes try the run in turn, and each
// gets resumeTimeout.
func (c *Client) awaitRetry(ctx context.Context, id string, v runlog.View) (runlog.View, error) {
	first := v.Epoch
	for end := time.Now().Add(resumeTimeout); IsBeingRetried(&v) && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(pollInterval)
		current, err := c.Inspect(ctx, id)
		if err != nil {
			return current, err
		}
		if current.Epoch != v.Epoch && current.Epoch-first <= maxAwaitedOwners {
			end = time.Now().Add(resumeTimeout)
		}
		v = current
	}
	return v, nil
}

// awaitHandler is hasHandler, but polls up to joinPolls times: a node that has just joined may not be
// known here yet.
func (c *Client) awaitHandler(ctx context.Context, kind string) bool {
	for polls := 0; !c.hasHandler(kind); polls++ {
		if polls == joinPolls || ctx.Err() != nil {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}

// hasHandler reports whether a live node handles a durable event.
func (c *Client) hasHandler(kind string) bool {
	c.mu.Lock()
	here := slices.Contains(c.kinds, kind)
	c.mu.Unlock()
	return here || c.node.MembersHandling != nil && len(c.node.MembersHandling(KindPrefix+kind)) > 0
}

// ParkedReason returns why a run is parked: the full text, if its owner has journaled one.
func ParkedReason(v *runlog.View) string {
	units, err := runlog.Units(v.Journal)
	if err != nil {
		return v.Reason
	}
	return cmp.Or(journal.FullParkedReason(units, v.Reason), v.Reason)
}
