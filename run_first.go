package distgear

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// SleepUntil is [Run.Sleep] until a time of the cluster's clock. It returns immediately if that time has passed. Take t
// from the input, from the result of a step or from [Run.Now].
func (r *Run) SleepUntil(ctx context.Context, t time.Time) error { return r.inner.SleepUntil(ctx, t) }

// First runs the branches concurrently, and returns the index and the error of the one that ends first. It cancels the
// context of the others, and waits until they have returned. When the handler of a durable run is called again, the same
// branch wins. A select statement cannot promise that, because Go's scheduler is not recorded.
//
//	var offer *distgear.Message
//	won, err := r.First(ctx,
//		func(ctx context.Context) (err error) { offer, err = r.Receive(ctx, "offer"); return err },
//		func(ctx context.Context) error { return r.Sleep(ctx, time.Hour) },
//	)
//
// A branch may run steps, sleep and wait for signals, and must pass its own context to these calls. It ends with the
// last of them, even if that fails. A branch that makes no such call and returns nil makes First fail with [ErrInvalid].
//
// In a durable run, the time that a branch spends between its calls decides nothing: its rivals wait for its next call.
// After 10 s the run is parked, so keep slow work in steps.
//
// A losing branch is cancelled like a run: its running plan is undone if it has Rollback, and what it had
// finished stays done. It takes no signal once another branch has ended. Use only the results of the winner.
//
// First returns -1 if it fails itself, as with [ErrSuspended]. A panic in a branch continues in the caller.
func (r *Run) First(ctx context.Context, branches ...func(context.Context) error) (int, error) {
	if len(branches) == 0 || slices.ContainsFunc(branches, func(f func(context.Context) error) bool { return f == nil }) {
		return -1, fmt.Errorf("%w: First needs at least one branch, and none may be nil", ErrInvalid)
	}
	return r.inner.First(ctx, branches)
}
