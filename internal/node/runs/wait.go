package runs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// waiter is a blocked call of Sleep or AwaitSignal.
type waiter struct {
	until     time.Time     // when Sleep ends; zero for AwaitSignal
	names     []string      // of the signals
	nameSpace [1]string     // initial storage of names
	replies   bool          // see SignalQuery
	givesUp   time.Time     // see giveUpTime
	deadline  time.Time     // of the call; zero if it has none but the run's
	ready     chan struct{} // closed when message is set, or this node has stopped
	message   Message
	sleep     *journal.SleepCall // nil for AwaitSignal
	branch    *branch            // nil outside First

	// See overdue.go.
	wanted      time.Time // of a SleepUntil that has begun after its time
	cutoff      time.Time // signals that arrive later are not for this wait; zero: none
	isCancelled bool      // its context was cancelled before the call
	busySince   time.Time // see hasTurn
}

// Sleep waits for d, counted from when the run first reached this call. It returns
// fault.ErrSuspended if the run continues later, possibly on another node, and the error of ctx if
// that ends first. In a durable run the deadline of ctx stays the same instant for every owner.
func (r *Run) Sleep(ctx context.Context, d time.Duration) error {
	if r.durable == nil {
		return sleepHere(ctx, d)
	}
	return r.durable.WatchError(r.durable.sleep(ctx, journal.SleepForKey(d), time.Time{}, func(now time.Time) time.Time { return now.Add(d) }))
}

// SleepUntil is Sleep until a time of the cluster's clock.
func (r *Run) SleepUntil(ctx context.Context, t time.Time) error {
	if r.durable == nil {
		return sleepHere(ctx, t.Sub(r.host.Clock()))
	}

	// A waiter takes the zero time for no end.
	return r.durable.WatchError(r.durable.sleep(ctx, journal.SleepUntilKey(t), t, func(now time.Time) time.Time {
		if t.Before(now) {
			return now
		}
		return t
	}))
}

func sleepHere(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// sleep sleeps until the recorded end of the call with a key or, if the call is new, until end(now). wanted is the
// time of a SleepUntil, or zero. sleep locks the run itself.
func (ds *durableState) sleep(ctx context.Context, key string, wanted time.Time, end func(now time.Time) time.Time) error {
	if err := ds.enterCall(ctx); err != nil {
		return err
	}

	ds.replay.noteCall(key)
	r, in := ds.run, ds.beginCall(ctx)
	call, err := ds.claimSleep(ctx, in, key+in.describe(), end)
	if err != nil {
		in.endCall(0)
		r.mu.Unlock()
		return cmp.Or(ds.cancelIfStopped(), err)
	}

	// A sleep that is over has its deadline too, which later calls with the same context share.
	w := &waiter{ready: make(chan struct{}), until: time.Unix(0, call.Until), branch: in, sleep: call}
	if wanted.Before(w.until) && !w.until.After(r.host.Clock()) {
		w.wanted = wanted
	}
	w.deadline = ds.callDeadline(ctx, fmt.Sprint("sleep ", call.Number), false)
	ds.noteCallAt(cmp.Or(call.Begin, newCall))
	switch now := r.host.Clock(); {
	case call.End != 0:
		if in.endRecordedCall(call.End, string(call.Err) == lostWait); call.Err != nil {
			err = parseWaitError(call.Err)
		}
		if !ds.unit.Empty() {
			ds.flushSoon()
		}
	case w.end().After(now), in != nil: // see awaitRivals
		ds.flush(time.Now())
		ds.addWaiter(w)
		r.mu.Unlock()
		return ds.await(ctx, w, call.ErrName())
	case w.end().Equal(w.until): // a sleep that is over ignores a later cancellation
		ds.journalSleepEnd(w)
	default:
		err = ds.journalWaitError(w, call.ErrName(), context.DeadlineExceeded)
	}
	r.mu.Unlock()
	return err
}

// claimSleep finds the journal's record of a sleep, or records a new one. It may unlock the run temporarily.
func (ds *durableState) claimSleep(ctx context.Context, in *branch, key string, end func(now time.Time) time.Time) (*journal.SleepCall, error) {
	ds.notifyProgress()
	seeker := &blockedCall{kind: journal.SleptCall, keys: []string{key}}
	if ds.replay.running && ds.replay.concurrent > 0 {
		seeker.done, seeker.branch = ctx.Done(), in
		defer ds.replay.advanceWhenDone(ctx)()
	}

	var call *journal.SleepCall
	if c := ds.replay.seek(seeker); c != nil {
		call = c.Sleep
	} else if now := ds.run.host.Clock(); ds.replay.lenient {
		call = ds.findSleepLeniently(end(now).Sub(now))
	}

	switch {
	case ds.stopErr != nil:
		return nil, ds.stopErr
	case call != nil && call.Key != key:
		err := ds.extendSleep(call, end(time.Unix(0, call.BeganAt)))
		if err == nil && call.Key != "" {
			ds.unit.Add(ds.past.ChangeKey(call, key))
		}
		return call, err
	case call != nil:
		return call, nil
	case ds.rollbackBegun:
		return nil, errRollbackBegun
	}

	call = ds.past.AddSleep(end(ds.run.host.Clock()))
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.SleepKeyValue, Input: []byte(key)})
	ds.unit.Add(&journal.Record{Kind: journal.Slept, Until: call.Until})
	return call, nil
}

// extendSleep moves the end of a sleep that is not over, if a lenient replay asks for a later one. So the sleep is too short
// for neither version. It is never shortened, because a handler that computes its length from the clock asks for less each time.
func (ds *durableState) extendSleep(call *journal.SleepCall, end time.Time) error {
	until := durations.UnixNanos(end)
	mayBeOver := call.End != 0 || call.Key == "" // earlier releases record no end
	if mayBeOver || until <= call.Until {
		return nil
	}

	if call.Extended && journal.IsSleepUntil(call.Key) && !ds.Adopt && !ds.run.cancelled { // it might never end
		return ds.parkForOtherVersion(fmt.Sprintf(
			"the handler has another shape than the journal of run %s says: it has moved the end of %s for the second time: %s", ds.run.id, call, remedies))
	}
	ds.unit.Add(call.Extend(until))
	return nil
}

// journalSleepEnd records that a sleep has lasted until its end.
func (ds *durableState) journalSleepEnd(w *waiter) {
	ds.journalWaitResult(w, w.sleep.EndName(), nil)
	ds.flushSoon()
}

// journalWaitResult adds the record with which a wait ends, unless a signal ends it.
func (ds *durableState) journalWaitResult(w *waiter, name string, result []byte) {
	if w.sleep == nil {
		signal := strings.TrimPrefix(name, journal.NoSignal)
		ds.past.EndWaits(signal)
		ds.journalSignalResult(w.branch, journal.NoSignal, signal, result)
		return
	}

	if rival := w.branch.rivalName(""); rival != "" {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: w.sleep.RivalName(), Input: []byte(rival)})
	}
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: name, Input: result})
	w.branch.endCall(ds.nextPosition())
}

// end returns when the wait ends if no signal arrives. Zero means never.
func (w *waiter) end() time.Time {
	if !w.givesUp.IsZero() && (w.deadline.IsZero() || !w.deadline.Before(w.givesUp)) {
		return w.givesUp
	}
	if w.until.IsZero() || !w.deadline.IsZero() && w.deadline.Before(w.until) {
		return w.deadline
	}
	return w.until
}

// callDeadline returns the deadline that ctx gives a call, by the hub's clock, or zero if ctx has
// none but the run's. The deadline is journaled with the next entry, because a handler that is
// called again derives a context with a later one. The deadline journaled for one call applies to
// all calls with the same context. mayMove says that the call is a wait for a signal without a result.
func (ds *durableState) callDeadline(ctx context.Context, call string, mayMove bool) time.Time {
	at, ok := ds.ownDeadline(ctx)
	if !ok {
		return time.Time{}
	}

	name := journal.DeadlineValue + call
	if ds.deadlines == nil {
		ds.deadlines = map[int64]knownDeadline{}
	}
	v, recorded := ds.past.Value(name)
	if recorded && !(mayMove && ds.hasMoved(call)) {
		ns, _ := binary.Varint(v)
		ds.deadlines[at.UnixNano()] = knownDeadline{time.Unix(0, ns), ctx.Done(), time.Now()}
		return time.Unix(0, ns)
	}

	known, ok := ds.deadlines[at.UnixNano()]
	if !ok || known.isOfEarlierContext(ctx) {
		known = knownDeadline{ds.run.host.Clock().Add(time.Until(at)), ctx.Done(), time.Now()}
		ds.deadlines[at.UnixNano()] = known
	}
	ds.journalDeadline(call, binary.AppendVarint(nil, durations.UnixNanos(known.until)), recorded)
	return known.until
}

// journalDeadline records the deadline of a call, or replaces it if the call has moved.
func (ds *durableState) journalDeadline(call string, deadline []byte, moved bool) {
	if moved {
		ds.unit.Add(journal.MoveDeadline(call, deadline))
	} else {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.DeadlineValue + call, Input: deadline})
	}
}

// ownDeadline returns the deadline of ctx, and reports whether it has one before the run's.
func (ds *durableState) ownDeadline(ctx context.Context) (time.Time, bool) {
	at, ok := ctx.Deadline()
	if ds.run.ctx != nil {
		if ofRun, limited := ds.run.ctx.Deadline(); limited && !ofRun.After(at) {
			ok = false
		}
	}
	return at, ok
}

// knownDeadline is the journaled deadline of a context.
type knownDeadline struct {
	until time.Time
	done  <-chan struct{} // of the context
	seen  time.Time       // when the context was passed
}

// isOfEarlierContext reports whether ctx only happens to have the same deadline. In a test's fake time a replay
// takes no time, so all contexts that a loop makes with one timeout have.
func (k *knownDeadline) isOfEarlierContext(ctx context.Context) bool {
	select {
	case <-k.done:
		return k.done != ctx.Done() && k.seen.Equal(time.Now())
	default:
		return false
	}
}

// deadlineLead returns how long before the deadline of ctx the hub's clock reaches limit. It
// returns 0 if the lead is at most nodeClockSkew.
func (ds *durableState) deadlineLead(ctx context.Context, limit time.Time) time.Duration {
	at, ok := ctx.Deadline()
	if limit.IsZero() || !ok {
		return 0
	}
	if d := time.Until(at) - limit.Sub(ds.run.host.Clock()); d > nodeClockSkew {
		return d
	}
	return 0
}

// nodeClockSkew is how far two nodes' estimates of the hub's clock may differ.
const nodeClockSkew = 100 * time.Millisecond

// await blocks until w is due, its signal arrives, ctx ends or the node stops. If the wait fails,
// the error is journaled under name. It is called without Run.mu.
func (ds *durableState) await(ctx context.Context, w *waiter, name string) error {
	until, isOver := w.until, !w.end().IsZero() && !w.end().After(ds.run.host.Clock())
	if isOver && (w.branch == nil || errors.Is(ctx.Err(), context.DeadlineExceeded)) { // w.end tells which of the two came first
		ctx = context.WithoutCancel(ctx)
	}
	if isOver || ds.deadlineLead(ctx, w.deadline) > 0 || !w.givesUp.IsZero() {
		until = w.end()
	}
	var due <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(until.Sub(ds.run.host.Clock()))
		defer t.Stop()
		due = t.C
	}

	var err error
	select {
	case <-due:
		switch err = ds.awaitRivals(ctx, w); {
		case err != nil:
		case until.Equal(w.givesUp):
			err = ErrNoMessage
		case !until.Equal(w.until):
			err = context.DeadlineExceeded
		}
	case <-w.ready:
	case <-ctx.Done():
		err = contextError(ctx)
		if w.sleep == nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			ds.fetchSignals(w)
		}
	}

	ds.run.mu.Lock()
	if ds.stopErr != nil {
		ds.run.mu.Unlock()
		return ds.cancelIfStopped()
	}
	defer ds.run.mu.Unlock()

	if i := slices.Index(ds.waiters, w); i >= 0 {
		ds.removeWaiter(i)
	} else if w.until.IsZero() {
		return nil // DeliverSignal has set w.message
	}
	if err != nil {
		err = ds.journalWaitError(w, name, err)
	} else {
		ds.journalSleepEnd(w)
	}
	ds.updateSuspendTimer()
	return err
}

// lostWait is the recorded error of a wait that a rival of its branch has cancelled. It reads as context.Canceled.
const lostWait = "context canceled: another branch has won"

// journalWaitError records the error with which a wait ended, and returns it.
func (ds *durableState) journalWaitError(w *waiter, name string, err error) error {
	encoded := appendWaitError(nil, err)
	if string(encoded) == context.Canceled.Error() && w.branch.hasLost() {
		encoded = []byte(lostWait)
	}

	ds.journalWaitResult(w, name, encoded)
	ds.flush(time.Now())
	return err
}

// causeError is the error of a context that was ended with a cause.
type causeError struct {
	error // the cause

	err error // the context's Err
}

// Unwrap returns the cause and the context's error.
func (e *causeError) Unwrap() []error { return []error{e.error, e.err} }

// contextError returns why ctx has ended, including its cause.
func contextError(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || cause == err { //nolint:errorlint // a cause that wraps err says more
		return err
	}
	return &causeError{cause, err}
}

// appendWaitError encodes the error of a wait for the journal.
func appendWaitError(b []byte, err error) []byte {
	e, ok := err.(*causeError) //nolint:errorlint // contextError does not wrap it
	if !ok {
		return append(b, err.Error()...)
	}
	b = append(append(b, e.err.Error()...), 0)
	return wire.AppendError(b, fault.Report(err).Error)
}

// parseWaitError is the inverse of appendWaitError.
func parseWaitError(b []byte) error {
	what, more, ok := bytes.Cut(b, []byte{0})
	if ok {
		if e, err := wire.ParseError(more); err == nil {
			return fault.FromWire(e)
		}
	}
	if string(what) == context.DeadlineExceeded.Error() {
		return context.DeadlineExceeded
	}
	return context.Canceled
}

// wasCancelled reports whether the recorded error of a wait, which may be nil, is a cancellation.
func wasCancelled(encodedErr []byte) bool {
	return encodedErr != nil && errors.Is(parseWaitError(encodedErr), context.Canceled)
}

// couldHaveFailed reports whether a call with ctx can be the one that ended with a journaled error.
// Several goroutines may wait for the same signal with different deadlines.
func (ds *durableState) couldHaveFailed(ctx context.Context, encodedErr []byte) bool {
	if ctx.Err() != nil {
		return true
	}
	if errors.Is(parseWaitError(encodedErr), context.DeadlineExceeded) {
		_, limited := ds.ownDeadline(ctx)
		return limited
	}
	_, ours := ctx.(*runner.Context)
	return !ours
}

// DeliverSignal passes a signal to a call that waits for it, or keeps it for a later call. It
// ignores duplicates.
func (r *Run) DeliverSignal(s journal.Signal) {
	if r.durable == nil {
		return
	}

	ds := r.durable
	r.mu.Lock()
	defer r.mu.Unlock()
	if ds.stopErr != nil || ds.released || s.Number <= ds.lastSignal {
		return
	}
	ds.lastSignal = s.Number
	ds.numberDecision(&s)

	if ds.offersSoon { // an earlier signal is held back, and goes first
		ds.Signals = append(ds.Signals, s)
		ds.offerSignals()
	} else if !ds.passToWaiter(&s) {
		ds.Signals = append(ds.Signals, s)
	}
	ds.flush(time.Now())
}

// passToWaiter gives a signal to a call that waits for it, and reports whether there is one. The caller flushes.
func (ds *durableState) passToWaiter(s *journal.Signal) bool {
	i := slices.IndexFunc(ds.waiters, func(w *waiter) bool { return ds.mayTake(w, s) })
	if i < 0 {
		return false
	}

	w := ds.waiters[i]
	ds.removeWaiter(i)
	w.message = ds.takeSignal(s, w.replies, w.branch)
	close(w.ready)
	return true
}

// offerSignals passes on the pending signals that a branch was not allowed to take.
func (ds *durableState) offerSignals() {
	if len(ds.waiters) == 0 {
		return
	}

	before := len(ds.Signals)
	if ds.Signals = slices.DeleteFunc(ds.Signals, func(s journal.Signal) bool { return ds.passToWaiter(&s) }); len(ds.Signals) < before {
		ds.flush(time.Now())
	}
}

// addWaiter registers a blocked call.
func (ds *durableState) addWaiter(w *waiter) {
	ds.waiters = append(ds.waiters, w)
	if w.branch != nil { // a signal may have been held back for this call, or until it
		ds.offerSignals()
	}
	ds.updateSuspendTimer()
}

// removeWaiter ends a blocked call, and gives its goroutine time to reach the next one. If the run were suspended
// meanwhile, only the waits of its other goroutines would wake it.
func (ds *durableState) removeWaiter(i int) {
	ds.waiters, ds.lastActive = slices.Delete(ds.waiters, i, i+1), time.Now()
}
