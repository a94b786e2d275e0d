package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/runs/journal"
)

const (
	// resumeTime is how long it is waited for that a parked run gets on, or is parked again.
	resumeTime = 3 * time.Second
	// joinTime is how long a node that handles the event is waited for.
	joinTime = 300 * time.Millisecond
	// resumeLook is how often that is looked at.
	resumeLook = 20 * time.Millisecond
	// cancelTime is how long a cancelled run stays parked before nobody is expected to try it again: its owner may have parked
	// it before it heard of the cancellation.
	cancelTime = 10 * resumeLook
)

// ErrParked is that of a parked run which does not get on; ErrEnded is that of one which has ended.
var (
	ErrParked = fmt.Errorf("%w: parked", fault.ErrInvalid)
	ErrEnded  = fmt.Errorf("%w: the run has ended", fault.ErrInvalid)
)

// Refusal returns fault.ErrOverloaded while the hub's disk is full: what a person does with a run is refused then. What
// follows from a plan waits until there is room.
func (d *Client) CheckWritable(ctx context.Context, id string) error {
	if err := d.obj.CheckWritable(ctx); err != nil {
		return fmt.Errorf("run %s: %w", id, ledger.WrapOverloaded(fault.ErrOverloaded, err))
	}
	return nil
}

// Refused reports whether err is that of Refusal.
func IsDiskFull(err error) bool {
	_, full := errors.AsType[*ledger.DiskFullError](err)
	return full
}

// Resume does what Do does, Cancel or Adopt, once the ledger has answered within bounded. Of a
// parked run it also tells whether that is of use: ErrParked says why not. If no node handles the
// event, nothing was done.
func (d *Client) OperateAndWait(bounded, ctx context.Context, id string, what uint64) error {
	v, err := d.Inspect(bounded, id)
	if err == nil && what == Adopt {
		v, err = d.atRest(bounded, id, v)
	}
	switch {
	case err != nil:
		return err
	case v.State == taskqueue.Ended && what == Cancel:
		return ErrEnded
	}
	parked := v.State == taskqueue.Parked
	needed := parked && (what != Cancel || len(v.Journal) > 0) // one that never began needs nobody
	if needed && !d.handledSoon(ctx, v.Kind) {
		return fault.Useless(fmt.Errorf("%w: no node handles the event %q of run %s: start a program that does, and try again", ErrParked, v.Kind, id))
	}
	if err := d.CheckWritable(bounded, id); err != nil {
		return err
	}
	if err = d.Operate(bounded, id, what, ""); err != nil && what == Adopt && parked {
		if is, lookErr := d.Inspect(bounded, id); lookErr == nil && triedAgain(&is) {
			return d.OperateAndWait(bounded, ctx, id, what) // a node has joined and tries it again
		}
	}
	if err != nil || !parked {
		return err
	}
	var parkedAt time.Time // when it was first seen parked again
	epoch := v.Epoch       // by which owner
	for end := time.Now().Add(resumeTime); time.Now().Before(end); {
		t := time.NewTimer(resumeLook)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return nil // the ledger has it
		}
		is, err := d.Inspect(ctx, id)
		if err == nil && is.Epoch != epoch {
			epoch, parkedAt = is.Epoch, time.Now()
		}
		switch {
		case err != nil:
			return nil //nolint:nilerr // the ledger has it
		case is.State == taskqueue.Parked && is.Epoch != v.Epoch && (what != Cancel || time.Since(parkedAt) > cancelTime):
			return fault.Useless(fmt.Errorf("%w again: run %s: %s", ErrParked, id, ParkedReason(&is)))
		case is.State == taskqueue.Ended, is.State == taskqueue.Delayed, is.State == taskqueue.Leased && len(is.Journal) > len(v.Journal):
			return nil
		}
	}
	return nil
}

// triedAgain reports whether a run was parked and may be so again in a moment. A node that joins has parked runs tried again.
func triedAgain(v *runlog.View) bool {
	if v.State != taskqueue.Leased && v.State != taskqueue.Ready || len(v.Owners) == 0 {
		return false
	}
	last := v.Owners[len(v.Owners)-1]
	return !last.Lost && last.Text != ""
}

// atRest returns the state of a run that was parked once it is parked again or goes on, or after resumeTime.
func (d *Client) atRest(ctx context.Context, id string, v runlog.View) (runlog.View, error) {
	for end := time.Now().Add(resumeTime); triedAgain(&v) && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(resumeLook)
		var err error
		if v, err = d.Inspect(ctx, id); err != nil {
			return v, err
		}
	}
	return v, nil
}

// handledSoon reports whether a live node handles a durable event. One that has just joined may not
// be known here yet.
func (d *Client) handledSoon(ctx context.Context, kind string) bool {
	for end := time.Now().Add(joinTime); !d.handled(kind); {
		if time.Now().After(end) || ctx.Err() != nil {
			return false
		}
		time.Sleep(resumeLook)
	}
	return true
}

// handled reports whether a live node handles a durable event.
func (d *Client) handled(kind string) bool {
	d.mu.Lock()
	here := slices.Contains(d.kinds, kind)
	d.mu.Unlock()
	return here || d.h.Room.MembersHandling != nil && len(d.h.Room.MembersHandling(KindPrefix+kind)) > 0
}

// Reason is why a run is parked: the whole text, if its owner has said so.
func ParkedReason(v *runlog.View) string {
	units, err := runlog.Units(v.Journal)
	if err != nil {
		return v.Reason
	}
	return cmp.Or(journal.FullParkedReason(units, v.Reason), v.Reason)
}
