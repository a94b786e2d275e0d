package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

const (
	// shortestPause is the pause between two looks at a table that has just had rows.
	shortestPause = time.Millisecond

	// failurePause is the longest pause after a round that has failed.
	failurePause = time.Second

	// roundTimeout ends a round whose database or hub does not answer. It leaves time to store a large input.
	roundTimeout = 2 * time.Minute

	// shortestPatience is how long a forwarder usually waits for a statement on PostgreSQL: see patienceFor.
	shortestPatience = 3 * time.Second

	// maxFinalSilences is after how many abandoned statements finish gives up.
	maxFinalSilences = 8

	// A problem is logged once it has lasted warnAfter, and then again after each warnEvery.
	warnAfter = 2 * time.Second
	warnEvery = time.Minute
)

// A forwarder hands the committed rows of a table to the ledger, a batch at a time (docs/adr/outbox.md).
//
// Batches are numbered. The ledger has the marks of the last batches that it has accepted, and the table's owner has
// the number of the last batch whose rows were removed. A round has three steps, each atomic:
//
//  1. Read the owner and the waiting rows, without those that step 3 of the previous round is still removing.
//  2. If the marks have not changed, submit the rows and mark them. Drop the marks of batches that the owner has counted.
//  3. Remove the rows, and count the batch in the owner. The next round does not wait for this step.
//
// Invariant: the ledger is at most two batches ahead of the owner, and the waiting rows that it has accepted are
// exactly the marked rows of those batches. A forwarder that finds it ahead does step 3 for whichever forwarder has
// stopped. A forwarder that wakes with old rows fails the condition of step 2. So forwarders hold no lock, and
// nothing depends on time.
//
// Relying on the IDs of runs and tasks would be simpler, but the ledger forgets those after Retain.
//
// One goroutine uses the fields after retried: run, and then finish.
type forwarder struct {
	node   *nodeapi.Node
	store  markStore
	log    *slog.Logger
	poll   time.Duration
	pokes  chan struct{} // 1: one signal is enough
	cancel context.CancelFunc
	loops  sync.WaitGroup // run and reportTroubles

	problem    atomic.Pointer[string] // see Status.Problem; never nil
	unserved   atomic.Pointer[string] // see Status.Unserved; never nil
	isDiverged atomic.Bool            // the problem is errDiverged
	retried    atomic.Bool            // a row may wait below the floor

	table   *table // with the patience for the next round
	floor   floor
	marks   marks           // as last seen; without a revision they are loaded again
	session machine.Session // in which marks were loaded
	removal *removal        // of the last batch in marks, if those have a revision; nil once its end was seen
	warnAt  time.Time
	postponed
	ownership
}

func startForwarder(node *nodeapi.Node, t *table, poll time.Duration) *forwarder {
	ctx, cancel := context.WithCancel(context.Background())
	f := &forwarder{
		node: node, table: t, store: newMarkStore(node), log: node.Logger.With("table", t.name), poll: poll,
		pokes: make(chan struct{}, 1), cancel: cancel,
	}
	f.problem.Store(new(""))
	f.unserved.Store(new(""))

	f.loops.Go(func() { f.run(ctx) })
	f.loops.Go(func() { f.reportTroubles(ctx, t) })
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
	defer func() {
		_ = f.awaitRemoval() // the next round finds out from the table whether it has happened
		f.marks = marks{}
	}()

	for active, attempt := time.Now(), 1; ctx.Err() == nil; {
		began := time.Now()
		f.table = f.table.within(patienceFor(attempt))
		progress, err := f.round(ctx)
		if ctx.Err() != nil {
			return
		}

		if errors.Is(err, errSilent) {
			attempt++
		} else if time.Since(began) < shortestPatience { // a slow database keeps the patience that it needs
			attempt = 1
		}
		f.recordProblem(err)
		if progress >= overtaken {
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

// recordProblem records why the last round has failed or left rows waiting, and logs that if it lasts.
func (f *forwarder) recordProblem(err error) {
	if err == nil {
		err = f.postponedBy
	}
	defer f.isDiverged.Store(errors.Is(err, errDiverged)) // after the problem, which the reader of this then quotes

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
	overtaken                 // another forwarder has forwarded some rows
	forwarded                 // the ledger has accepted a batch of this forwarder
)

// round forwards one batch, or brings the table and the ledger into agreement.
func (f *forwarder) round(ctx context.Context) (p progress, err error) {
	if f.removal.hasEnded() {
		err = f.awaitRemoval()
	}

	var o owner
	if err == nil {
		p, err = f.readAndForward(ctx, &o)
	}
	if err == nil && p == forwarded {
		err = f.startRemoval(ctx, o)
	}
	if err == nil && (p == forwarded || p == idle) {
		f.raiseFloor(ctx, &o)
	}

	if err != nil {
		f.marks = marks{}              // the ledger may have applied what it has not answered
		f.floor.rescanAt = time.Time{} // another server may have taken the database's place
	}
	return p, err
}

// patienceFor returns how long a statement may take in an attempt, counted from 1.
//
// A silent connection and a slow statement look alike. After a failover a pool may have many silent connections, so
// doubling the patience each time would take too long. It is 1, 2, 1, 4, 1, 2, 1, 8, … times the shortest instead.
func patienceFor(attempt int) time.Duration {
	return min(time.Duration(attempt&-attempt)*shortestPatience, roundTimeout)
}

// readAndForward does steps 1 and 2 of a round, and sets o to the owner that it has read.
func (f *forwarder) readAndForward(ctx context.Context, o *owner) (p progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()

	limit := maxBatchRows
	if f.node.Ledger.Alone() && f.node.IsLeaving() {
		limit = 0 // the work could only begin here
	}
	f.resumePostponed()
	var rows []row
	if *o, rows, err = f.readWaiting(ctx, limit, slices.Sorted(maps.Keys(f.targets))); err != nil {
		return idle, fmt.Errorf("reading the table: %w", err)
	}

	if agrees, err := f.agree(ctx, o, len(rows) > 0); !agrees {
		return unsettled, err
	}
	if err := f.tendAccepted(ctx, o); err != nil {
		return idle, err
	}
	return f.forward(ctx, o, rows)
}

// agree reports whether the ledger has accepted none of the rows that were read with o, as far as this round needs
// to know. If not, it takes a step towards that, and the table must be read again.
func (f *forwarder) agree(ctx context.Context, o *owner, hasRows bool) (agrees bool, err error) {
	if err := f.table.checkCluster(o); err != nil {
		return false, err
	}
	f.inMemory = o.lease != 0

	// An idle forwarder sends nothing to the hub. Marks that are out of date only make step 2 fail. But it reads
	// them once in each session, because a restored hub has ended the earlier one.
	session, isLive := f.node.Ledger.Session()
	known := f.marks.revision != 0 && f.marks.key == o.key && (!isLive || session == f.session)
	inStep := f.marks.Batch == o.batch || f.removal != nil && f.marks.Batch == o.batch+1
	if known && (inStep || !hasRows) && !o.needsRenewal() {
		return true, nil
	}
	if f.removal != nil { // the rows that were left out may have to be forwarded again, to another ledger
		return false, f.awaitRemoval()
	}

	if f.marks, err = f.store.load(ctx, o.key); err != nil {
		return false, err
	}
	if f.session = session; f.marks.revision == 0 {
		return false, f.adopt(ctx, o)
	}
	if err := f.renewLease(ctx, o); err != nil || f.marks.Batch == o.batch {
		return err == nil, err
	}

	if removed, err := f.removeMarked(ctx, *o); removed || err != nil {
		return false, err
	}
	return false, f.checkDivergence(ctx, o)
}

// abort stops the forwarder at once.
func (f *forwarder) abort() {
	f.cancel()
	f.loops.Wait()
	f.store.transactions.Close()
}

// finish stops the forwarder after it has forwarded the rows that wait now, or when ctx ends.
func (f *forwarder) finish(ctx context.Context) error {
	f.cancel()
	f.loops.Wait()
	defer f.store.transactions.Close()

	// A silent connection must not cost the last rows, so drain is repeated on other connections.
	for attempt := 1; ; attempt++ {
		f.table = f.table.within(patienceFor(attempt))
		if err := f.drain(ctx); !errors.Is(err, errSilent) || attempt == maxFinalSilences {
			return err
		}
	}
}

// drain forwards the rows that wait now, and releases the table.
func (f *forwarder) drain(ctx context.Context) error {
	// Rows that other processes write meanwhile must not keep this one from leaving.
	s, err := f.table.count(ctx)
	f.postponed, f.forwardedRows, f.floor = postponed{}, 0, floor{}
	for p := unsettled; err == nil && p > idle && f.forwardedRows < s.Waiting; {
		p, err = f.round(ctx)
	}

	if errors.Is(err, errSilent) { // release would only wait for the next silent connection
		return errors.Join(err, f.awaitRemoval())
	}
	return errors.Join(err, f.postponedBy, f.awaitRemoval(), f.release(ctx))
}
