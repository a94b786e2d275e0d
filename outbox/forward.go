package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/nodeapi"
)

const (
	// shortestPause is the pause between two looks at a table that has just had rows.
	shortestPause = time.Millisecond

	// failurePause is the longest pause after a round that has failed.
	failurePause = time.Second

	// roundTimeout ends a round whose database or hub does not answer. It leaves time to store a large input.
	roundTimeout = 2 * time.Minute

	// A problem is logged once it has lasted warnAfter, and then again after each warnEvery.
	warnAfter = 2 * time.Second
	warnEvery = time.Minute
)

// A forwarder hands the committed rows of a table to the ledger, a batch at a time (docs/adr/outbox.md).
//
// Batches are numbered. The ledger has the marks of the last batch that it has accepted, and the table's owner has
// the number of the last batch whose rows were removed. A round has three steps, each atomic:
//
//  1. Read the owner and the waiting rows.
//  2. If the marks are still those of the owner's batch, submit the rows, and replace the marks by theirs.
//  3. Remove the rows, and count the batch in the owner.
//
// Invariant: the ledger is at the owner's batch, and then has accepted no waiting row; or it is one ahead, and then
// has accepted exactly those that are marked. A forwarder that finds it ahead does step 3 for whichever forwarder
// has stopped. A forwarder that wakes with old rows fails the condition of step 2. So forwarders hold no lock, and
// nothing depends on time.
//
// Relying on the IDs of runs and tasks would be simpler, but the ledger forgets those after Retain.
//
// One goroutine uses the fields after problem: run, and then finish.
type forwarder struct {
	node   *nodeapi.Node
	table  *table
	store  markStore
	log    *slog.Logger
	poll   time.Duration
	pokes  chan struct{} // 1: one signal is enough
	cancel context.CancelFunc
	done   chan struct{} // closed when run has returned

	problem atomic.Pointer[string] // see Status.Problem; never nil

	marks  marks // as last seen; without a revision they are loaded again
	warnAt time.Time
	postponed
	ownership
}

func startForwarder(node *nodeapi.Node, t *table, poll time.Duration) *forwarder {
	ctx, cancel := context.WithCancel(context.Background())
	f := &forwarder{
		node: node, table: t, store: newMarkStore(node), log: node.Logger.With("table", t.name), poll: poll,
		pokes: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{}),
	}
	f.problem.Store(new(""))

	go f.run(ctx)
	return f
}

// poke says that a row is likely to commit soon. f may be nil.
//
// NOTIFY would reach other processes too, but PostgreSQL commits the transactions that use it one at a time.
func (f *forwarder) poke() {
	if f == nil {
		return
	}
	select {
	case f.pokes <- struct{}{}:
	default:
	}
}

// run forwards until ctx ends.
func (f *forwarder) run(ctx context.Context) {
	defer close(f.done)

	for active := time.Now(); ctx.Err() == nil; {
		progress, err := f.round(ctx)
		if ctx.Err() != nil {
			return
		}
		f.report(err)
		if progress >= forwarded {
			active = time.Now()
		}
		if err == nil && progress > idle {
			continue
		}

		// A row that commits some time after it was written waits a quarter of that time, at most.
		pause := min(max(time.Since(active)/4, shortestPause), f.poll)
		if err != nil {
			sleep(ctx, min(10*pause, failurePause), nil)
			continue
		}
		if f.inMemory {
			pause = min(pause, renewEvery)
		}
		if poked := sleep(ctx, pause, f.pokes); poked {
			active = time.Now()
			sleep(ctx, shortestPause, nil) // the row has not committed yet
		}
	}
}

// sleep waits for d, and reports whether it was woken earlier. It also returns when ctx ends.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) (woken bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-wake:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

// report records why the last round has failed or left rows waiting, and logs that if it lasts.
func (f *forwarder) report(err error) {
	if err == nil {
		err = f.postponedBy
	}
	if err == nil {
		f.problem.Store(new(""))
		f.warnAt = time.Time{}
		return
	}

	f.problem.Store(new(err.Error()))
	if now := time.Now(); f.warnAt.IsZero() {
		f.warnAt = now.Add(warnAfter)
	} else if now.After(f.warnAt) {
		f.warnAt = now.Add(warnEvery)
		f.log.Warn("an outbox cannot forward its rows; they wait", "err", err)
	}
}

// progress is what a round has achieved.
type progress uint8

const (
	idle      progress = iota // no row can be forwarded now
	unsettled                 // the next round should follow at once
	forwarded                 // some rows were forwarded, by this forwarder or another
)

// round forwards one batch, or brings the table and the ledger into agreement.
func (f *forwarder) round(ctx context.Context) (p progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	defer func() {
		if err != nil {
			f.marks = marks{} // the ledger may have applied what it has not answered
		}
	}()

	limit := maxBatchRows
	if f.node.Ledger.Alone() && f.node.IsLeaving() {
		limit = 0 // the work could only begin here
	}
	f.resumePostponed()
	o, rows, err := f.table.read(ctx, limit, slices.Sorted(maps.Keys(f.targets)))
	if err != nil {
		return idle, fmt.Errorf("reading the table: %w", err)
	}

	if agrees, err := f.agree(ctx, &o, len(rows) > 0); !agrees {
		return unsettled, err
	}
	if err := f.tendAccepted(ctx, &o); err != nil {
		return idle, err
	}
	return f.forward(ctx, &o, rows)
}

// agree reports whether the ledger is at the owner's batch, as far as this round needs to know. If not, it takes a
// step towards that, and the table must be read again.
func (f *forwarder) agree(ctx context.Context, o *owner, hasRows bool) (agrees bool, err error) {
	if err := f.table.checkCluster(o); err != nil {
		return false, err
	}
	f.inMemory = o.lease != 0

	// An idle forwarder sends nothing to the hub. Marks that are out of date only make step 2 fail.
	known := f.marks.revision != 0 && f.marks.key == o.key
	if known && (f.marks.Batch == o.batch || !hasRows) && !o.needsRenewal() {
		return true, nil
	}

	if err := f.node.RequireLevel(ctx, rowLevel, "an outbox"); err != nil {
		return false, err
	}
	if f.marks, err = f.store.load(ctx, o.key); err != nil {
		return false, err
	}
	if f.marks.revision == 0 {
		return false, f.adopt(ctx, o)
	}
	if err := f.renewLease(ctx, o); err != nil || f.marks.Batch == o.batch {
		return err == nil, err
	}

	if f.marks.Batch == o.batch+1 {
		if settled, err := f.table.settle(ctx, o, f.marks.rowIDs()); settled || err != nil {
			return false, err
		}
	}
	return false, f.repairIfDiverged(ctx, o)
}

// abort stops the forwarder at once.
func (f *forwarder) abort() {
	f.cancel()
	<-f.done
	f.store.transactions.Close()
}

// finish stops the forwarder after it has forwarded the rows that wait now, or when ctx ends.
func (f *forwarder) finish(ctx context.Context) error {
	f.cancel()
	<-f.done
	defer f.store.transactions.Close()

	// Rows that other processes write meanwhile must not keep this one from leaving.
	s, err := f.table.count(ctx)
	f.postponed, f.forwardedRows = postponed{}, 0
	for p := unsettled; err == nil && p > idle && f.forwardedRows < s.Waiting; {
		p, err = f.round(ctx)
	}
	return errors.Join(err, f.postponedBy, f.release(ctx))
}
