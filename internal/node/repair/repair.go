// Package repair applies an operator's decision to many runs, tasks or items, and counts the results.
//
//	ids := … // all of them, so that the repair never meets what follows from its own work
//	sum, err := repair.Run(ctx, "runs", len(ids), repair.Each(repair.ChangesAtOnce, repairOne, ids), progress)
//
// A repair keeps no state anywhere, and stops with its caller. See docs/adr/search-and-repair.md.
//
// # Guarantees
//
// Run returns nil only if each of the matches was done or skipped. No goroutine of it outlives the call.
package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/record"
)

const (
	// ChangesAtOnce is how many runs or tasks a repair works on together, so that they share the ledger's rounds.
	ChangesAtOnce = 256

	// DeletionsAtOnce replaces ChangesAtOnce for deletions. Each may compress a block of the archive again, and other
	// operations wait for the whole round.
	DeletionsAtOnce = 32

	// maxRepaired is how many runs or tasks one repair takes. It holds their IDs in memory.
	maxRepaired = 1_000_000

	// timeout limits the work on one run, whose journal may have to be fetched and stored.
	timeout = time.Minute
)

// A Skip is the reason why a repair does not apply to a run or task.
type Skip string

func (s Skip) Error() string { return string(s) }

// These skips apply to runs and tasks alike.
const (
	ErrNoMatch Skip = "it does not match any more"
	ErrNotKept Skip = "it is not kept any more"

	// ErrReplaced is for a match of a deletion. Only an ID can be deleted, with all that is stored under it.
	ErrReplaced Skip = "it has expired but is still stored, and later work has taken its ID: delete that ID, which deletes both, or wait until the hub has dropped it"
)

// An Outcome is the result for one run or task, or for several items.
type Outcome struct {
	ID    string
	State string // before the repair
	Note  string // what a dry run reports although the repair applies
	Err   error  // nil, a Skip, or why the repair has failed
	Count int    // of the items; zero means one
}

// Work does a repair. It sends each outcome, and returns when it is done or ctx has ended.
type Work func(ctx context.Context, outcomes chan<- Outcome)

// Run does work on so many matches, which are called noun, and calls progress with each outcome. progress may be nil.
func Run(ctx context.Context, noun string, matched int, work Work, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	working, stop := context.WithCancel(ctx)
	outcomes := make(chan Outcome)
	go func() {
		defer close(outcomes)
		work(working, outcomes)
	}()

	// progress runs on the caller's goroutine, and may panic or end it.
	defer func() {
		stop()
		for range outcomes { // wait for the workers
		}
	}()

	sum := record.RepairSummary{Matched: matched}
	var firstFailure error
	for o := range outcomes {
		r, count := record.Repaired{ID: record.RunID(o.ID), State: record.RunState(o.State)}, max(o.Count, 1)
		switch _, skipped := errors.AsType[Skip](o.Err); {
		case o.Err == nil:
			r.Result, r.Why = record.RepairDone, o.Note
			sum.Done += count
		case skipped:
			r.Result, r.Why = record.RepairSkipped, o.Err.Error()
			sum.Skipped += count
		default:
			r.Result, r.Why = record.RepairFailed, o.Err.Error()
			sum.Failed += count
			firstFailure = cmp.Or(firstFailure, o.Err)
		}
		if progress != nil {
			progress(r, sum)
		}
	}

	switch settled := sum.Done + sum.Skipped; {
	case ctx.Err() != nil && settled < matched:
		return sum, fmt.Errorf("the repair was interrupted after %d of %d %s: %w", settled, matched, noun, context.Cause(ctx))
	case firstFailure != nil:
		return sum, fmt.Errorf("%d of %d %s were not repaired, the first because: %w", matched-settled, matched, noun, firstFailure)
	}
	return sum, nil
}

// Each returns the work that calls one with each ID, for up to atOnce of them concurrently. A stage begins when the
// one before has ended. The work ends early if each further call would wait for the hub in vain.
func Each(atOnce int, one func(ctx context.Context, id string) Outcome, stages ...[]string) Work {
	return func(ctx context.Context, outcomes chan<- Outcome) {
		var hopeless atomic.Bool
		for _, ids := range stages {
			var taken atomic.Int64
			var wg sync.WaitGroup
			for range min(atOnce, len(ids)) {
				wg.Go(func() {
					for i := taken.Add(1); i <= int64(len(ids)) && ctx.Err() == nil && !hopeless.Load(); i = taken.Add(1) {
						bounded, cancel := context.WithTimeout(ctx, timeout)
						o := one(bounded, ids[i-1])
						cancel()

						_, isFull := errors.AsType[*ledger.DiskFullError](o.Err)
						if isFull || errors.Is(o.Err, context.DeadlineExceeded) || errors.Is(o.Err, fault.ErrLeft) {
							hopeless.Store(true)
						}
						o.ID = ids[i-1]
						outcomes <- o
					}
				})
			}
			wg.Wait()
		}
	}
}

// CheckSelection returns the faults in how a repair selects. filter is the name of its field with a filter.
func CheckSelection[ID ~string](noun, filter string, hasFilter bool, ids []ID, all bool) error {
	switch hasIDs := len(ids) > 0; {
	case !hasFilter && !hasIDs && !all:
		return fmt.Errorf("field %s is empty, and would match every %s: set All if that is meant", filter, noun)
	case hasFilter && hasIDs || all && (hasFilter || hasIDs):
		return fmt.Errorf("fields %s, IDs and All exclude each other", filter)
	case len(ids) > maxRepaired || slices.Contains(ids, ""):
		return errors.New("field IDs has an empty ID, or more than a million")
	}
	return nil
}

// CheckCount returns an error if a repair has found more runs or tasks than it may hold.
func CheckCount(noun string, found int) error {
	if found > bounds.Of(maxRepaired, 1000) {
		return fmt.Errorf("%w: more than a million %s match: repair them in parts, by state or time", fault.ErrInvalid, noun)
	}
	return nil
}

// An UnknownError is a fault.ErrInvalid for a name that the cluster does not know.
type UnknownError string

func (e UnknownError) Error() string { return string(e) }

// Unwrap returns fault.ErrInvalid.
func (UnknownError) Unwrap() error { return fault.ErrInvalid }
