package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// First needs no record of its own. The winner is the branch whose last result comes first in the journal, which every
// owner reads alike. A record with the winner's index could be given to another call of First in another goroutine.

// branch is one function of a call of First. Run.mu guards its fields, apart from the outcome.
type branch struct {
	run      *Run
	parent   *branch   // the branch in which First was called, or nil
	siblings []*branch // all branches of the call, with this one
	caller   string    // see callerOf

	// Its plans and its waits for signals tell its call of First from others.
	named                  map[string]bool
	firstPlan, firstSignal string

	open     int              // calls that have no result yet
	last     journal.Position // of its latest result; 0: it has none
	returned int              // how many branches had returned when this one did, with itself; 0: it runs

	// hadLost says that a rival had cancelled the branch before a retry of the run. The retry may repeat the winner's step,
	// whose result then comes later in the journal.
	hadLost bool

	latestCall journal.Position // of its goroutine, once it has returned: see noteCallAt

	// The outcome, set by the branch's goroutine.
	err      error
	aborted  bool // it has panicked, or ended its goroutine
	panicked any
}

type branchKey struct{}

// First runs the functions concurrently until one returns, cancels the others and waits for them. It returns the index
// and the error of the winner.
func (r *Run) First(ctx context.Context, functions []func(context.Context) error) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	branches := make([]*branch, len(functions))
	r.mu.Lock()
	if r.hasBranches = true; r.durable != nil {
		r.durable.replay.noteCall(trailRace)
	}
	before := r.durable.latestCall()
	parent := r.branchOf(ctx)
	caller := r.durable.callerOf(parent)
	for i := range branches {
		branches[i] = &branch{run: r, parent: parent, siblings: branches, caller: caller}
	}
	r.mu.Unlock()

	var running sync.WaitGroup
	returned := 0
	for i, b := range branches {
		running.Add(1)
		go func() {
			defer running.Done()
			defer func() {
				r.mu.Lock()
				b.latestCall = r.durable.latestCall()
				if !b.hadLost || b.aborted {
					returned++
					b.returned = returned
					defer cancel()
				}
				r.mu.Unlock()
			}()
			r.inheritCalls(before)
			b.call(context.WithValue(ctx, branchKey{}, b), functions[i])
		}()
	}
	running.Wait()

	for _, b := range branches {
		r.inheritCalls(b.latestCall)
	}
	for _, b := range branches {
		b.repeatAbort()
	}
	if r.durable == nil {
		first := slices.IndexFunc(branches, func(b *branch) bool { return b.returned == 1 })
		return first, branches[first].err
	}
	if err := r.durable.cancelIfStopped(); err != nil {
		return -1, err
	}

	winner, err := recordedWinner(branches)
	if outer := branches[0].parent; outer != nil && winner >= 0 && branches[winner].hadLost {
		r.mu.Lock()
		outer.hadLost = true // only a rival of outer can have cancelled all branches
		r.durable.offerSignals()
		r.mu.Unlock()
	}
	return winner, err
}

// call calls the branch's function, and notes how it has ended.
func (b *branch) call(ctx context.Context, function func(context.Context) error) {
	defer func() {
		if v := recover(); v != nil {
			b.panicked = fmt.Sprintf("%v\n\nin a branch of Run.First:\n%s", v, debug.Stack())
		}
	}()

	b.aborted = true
	b.err = function(ctx)
	b.aborted = false
}

// repeatAbort panics, or ends the goroutine, if the branch has done so.
func (b *branch) repeatAbort() {
	if b.panicked != nil {
		panic(b.panicked)
	}
	if b.aborted {
		runtime.Goexit()
	}
}

// recordedWinner returns the index and the error of the branch whose last result is the earliest.
func recordedWinner(branches []*branch) (int, error) {
	winner := -1
	for i, b := range branches {
		switch {
		case b.last == 0 && b.err == nil:
			return -1, fmt.Errorf("%w: First: branch %d has returned without a step, a sleep or a signal under its own context, so a replay could not determine when it ended", fault.ErrInvalid, i)
		case b.last == 0 && !isCancellation(b.err): // its call was refused, as it will be in a replay
			return i, b.err
		case b.last != 0 && (winner < 0 || b.beats(branches[winner])):
			winner = i
		}
	}
	winner = max(winner, 0) // the context had ended before any branch made a call
	return winner, branches[winner].err
}

// beats reports whether b wins against a rival. Both have a result.
func (b *branch) beats(rival *branch) bool {
	if b.hadLost != rival.hadLost {
		return rival.hadLost
	}
	return b.last < rival.last
}

func isCancellation(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, fault.ErrCancelled)
}

// branchOf returns the branch of this run that ctx belongs to, or nil. It is called with mu held.
func (r *Run) branchOf(ctx context.Context) *branch {
	if !r.hasBranches {
		return nil
	}
	if b, ok := ctx.Value(branchKey{}).(*branch); ok && b.run == r {
		return b
	}
	return nil
}

// beginCall notes that the handler makes a call that may wait, and returns the branch of that call, or nil.
func (ds *durableState) beginCall(ctx context.Context) *branch {
	b := ds.run.branchOf(ctx)
	if b == nil {
		return nil
	}

	for outer := b; outer != nil; outer = outer.parent {
		outer.open++
	}
	ds.offerSignals() // the branch has not won with its last result
	return b
}

// endCall notes that a call of the branch has its result, at a position of the journal. b may be nil.
func (b *branch) endCall(at journal.Position) { b.endRecordedCall(at, false) }

// endRecordedCall is endCall for a result that is recorded. lost says that a rival has cancelled the call.
func (b *branch) endRecordedCall(at journal.Position, lost bool) {
	if b != nil && lost && at < b.run.durable.past.Retried {
		b.hadLost = true
	}

	for ; b != nil; b = b.parent {
		b.open--
		b.last = max(b.last, at)
	}
}

// planPrefix precedes the name of a plan in journal.Call.Rival.
const planPrefix = "plan "

// noteNamed notes that the branch makes a call with a name. prefix is planPrefix or journal.SignalValue. b may be nil.
func (b *branch) noteNamed(prefix, name string) {
	for ; b != nil; b = b.parent {
		if b.named == nil {
			b.named = map[string]bool{}
		}
		b.named[prefix+name] = true

		first := &b.firstSignal
		if prefix == planPrefix {
			first = &b.firstPlan
		}
		*first = cmp.Or(*first, prefix+name)
	}
}

// rivalName returns a named call other than own in the race of the branch, or "". It prefers a plan, because several
// races may wait for one signal. b may be nil.
func (b *branch) rivalName(own string) (signal string) {
	for ; b != nil; b = b.parent {
		for _, rival := range b.siblings {
			if rival.firstPlan != "" {
				return rival.firstPlan
			}
			if signal == "" && rival.firstSignal != own {
				signal = rival.firstSignal
			}
		}
		if signal != "" {
			break
		}
	}
	return signal
}

// mayHave reports whether a record can belong to the branch: it names no race, or that of the branch. b may be nil.
func (b *branch) mayHave(c *journal.Call) bool {
	if c.Rival == "" || c.IsLoose() {
		return true
	}

	for ; b != nil; b = b.parent {
		if slices.ContainsFunc(b.siblings, func(rival *branch) bool { return rival.named[c.Rival] }) {
			return true
		}
	}
	return false
}

// journalSignalResult adds the record with which a wait for a signal ends, and then the race of the wait, if it has one.
func (ds *durableState) journalSignalResult(in *branch, prefix, signal string, result []byte) {
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: prefix + signal, Input: result})
	if in != nil {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.RivalValue + prefix + signal, Input: []byte(in.rivalName(journal.SignalKey(signal)))})
	}
	in.endCall(ds.nextPosition())
}

// describe returns where the branch is in its call of First and in the outer ones, to tell equal sleeps apart. It returns ""
// if b is nil.
func (b *branch) describe() (text string) {
	for ; b != nil; b = b.parent {
		text += " in branch " + strconv.Itoa(slices.Index(b.siblings, b))
	}
	return text
}

// mayTakeSignal reports whether no rival of the branch has won, or is about to. A branch that took a signal and then
// lost would lose the signal too. b may be nil.
func (b *branch) mayTakeSignal() bool {
	for ; b != nil; b = b.parent {
		for _, rival := range b.siblings {
			if rival != b && !rival.hadLost && (rival.returned != 0 || rival.open == 0 && rival.last != 0) {
				return false
			}
		}
	}
	return true
}

// hasLost reports whether a rival of the branch, or of an outer one, has returned. b may be nil.
func (b *branch) hasLost() bool {
	for ; b != nil; b = b.parent {
		if slices.ContainsFunc(b.siblings, func(rival *branch) bool { return rival != b && rival.returned != 0 }) {
			return true
		}
	}
	return false
}

// journalLoss records that a plan or a raise is cancelled because its branch has lost. It does nothing for another cause.
func (ds *durableState) journalLoss(in *branch, call string) {
	if in.hasLost() {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.LostValue + call})
	}
}

// wasLost reports whether journalLoss has added a record for a call.
func (ds *durableState) wasLost(call string) bool {
	_, lost := ds.past.Value(journal.LostValue + call)
	return lost
}

// contains reports whether inner, which may be nil, is b or a branch of a race within b.
func (b *branch) contains(inner *branch) bool {
	for inner != nil && inner != b {
		inner = inner.parent
	}
	return inner != nil
}

// nextPosition returns the position of a result that this owner has just added to the journal.
func (ds *durableState) nextPosition() journal.Position {
	ds.position += journal.PositionStep
	return ds.position
}
