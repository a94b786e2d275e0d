package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"time"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

const (
	// The ledger may be unreachable. A Finder waits ledgerTimeout for it if a node can answer instead,
	// and ledgerPatience if only the ledger can: it may just be busy, or the journal long.
	ledgerTimeout  = time.Second
	ledgerPatience = 5 * time.Second

	// Watch polls a durable run every minWatchInterval, and slows down to maxWatchInterval while
	// nothing changes: each poll is an operation on the ledger.
	minWatchInterval = 100 * time.Millisecond
	maxWatchInterval = time.Second
)

// Finder finds runs wherever they are: on the nodes that handle them, or in the ledger, which has
// all durable runs, with or without an owner.
//
// The record of a durable run comes from its journal, so it lacks what the owner has not stored
// yet. If the ledger does not answer within ledgerTimeout, the record of a node is used. A run is
// reported as not found, and a list as complete, only if the ledger and all live nodes have answered.
type Finder struct {
	Registry *Registry
	Durable  *durable.Client

	// Unless replaced is nil, lists also have the runs that are past their time, while the hub still stores them. Those
	// whose IDs name later runs go into this set instead.
	replaced map[record.RunID]bool

	only runKind // which of the runs with an ID is meant: see findOrdinary
}

// Find returns the record of a run, or fault.ErrNoRun if neither a node nor the ledger knows it.
func (f Finder) Find(ctx context.Context, id record.RunID) (record.Run, error) {
	rec, _, err := f.find(ctx, id)
	return rec, err
}

// find asks the ledger and the nodes at the same time, and also reports whether the run is durable.
func (f Finder) find(ctx context.Context, id record.RunID) (rec record.Run, isDurable bool, err error) {
	type answer struct {
		rec record.Run
		err error
	}

	if ordinary, err := f.findOrdinary(ctx, id); err != nil {
		return rec, false, err
	} else if ordinary != nil {
		return *ordinary, false, nil
	}

	bounded, cancel := context.WithTimeout(ctx, ledgerPatience)
	defer cancel()
	ledger := make(chan answer, 1)
	go func() { // ends with bounded
		var a answer
		a.rec, a.err = f.findInLedger(bounded, id)
		ledger <- a
	}()

	nodes := make(chan answer, 1)
	asking, stopAsking := context.WithCancel(ctx)
	defer stopAsking()
	go func() { // ends with asking
		var a answer
		if a.rec, a.err = f.Registry.Find(asking, id); a.err == nil {
			// A node has the run, so the ledger gets only a little more time.
			hurry := time.AfterFunc(ledgerTimeout, cancel)
			context.AfterFunc(asking, func() { hurry.Stop() })
		}
		nodes <- a
	}()

	a := <-ledger
	if a.err == nil {
		return a.rec, true, nil
	}
	if joined, ok := errors.AsType[*fault.JoinedError](a.err); ok {
		return f.find(ctx, record.RunID(joined.Run))
	}
	if b := <-nodes; b.err == nil || errors.Is(a.err, fault.ErrNoRun) || !notOnNodes(b.err) {
		return b.rec, false, b.err
	}
	return rec, false, a.err
}

// findInLedger returns the record of a durable run.
func (f Finder) findInLedger(ctx context.Context, id record.RunID) (rec record.Run, err error) {
	v, err := f.Durable.Inspect(ctx, string(id))
	if err != nil {
		return rec, err
	}

	rec, err = recordFromView(id, v)
	if keys := f.Durable.LackedKeys(&v); keys != nil {
		rec.Needs = append(rec.Needs, v.Kind+" with "+sealed.Describe(keys))
	}
	return rec, err
}

// recordFromView returns the record of a durable run as the ledger has it.
func recordFromView(id record.RunID, v runlog.View) (rec record.Run, err error) {
	defer func() { // a summary or a replay replaces the record
		rec.ID = id // a superseded run has another than its summary says
		rec.Labels, rec.Key, rec.Limit, rec.Paused = runlog.ParseLabels(v.Labels), v.Key, v.Limit, v.Paused
	}()

	at := ledgerClock(time.Duration(time.Now().UnixMilli()-v.Now) * time.Millisecond)
	rec = record.Run{ID: id, Event: v.Kind, Node: cluster.NodeName(v.Node), Started: at.time(v.Started)}
	if v.MissingKey != "" {
		v.Summary, v.Journal = nil, nil
		addSealed(&rec, &v)
	}
	if v.State == taskqueue.Ended && len(v.Summary) > 0 {
		err = json.Unmarshal(v.Summary, &rec)
		rec.Durable, rec.Journal = true, insertNotes(timelineOfEnded(&rec, &v, at), durable.NotesInOrder(&v), at)
		addUntaken(&rec, v.Untaken)
		addStatus(&rec, &v)
		return rec, err
	}

	units, err := runlog.Units(v.Journal)
	if err == nil && len(units) > 0 {
		if record.RunState(v.EndState) == record.RolledBack {
			rec.State = record.RolledBack
		}
		rec, err = recordFromUnits(rec, v.Input, units)
	}
	if err == nil {
		rec.Journal, err = timelineFromJournal(&v, at, units)
	}
	rec.Durable = true
	addWaits(&rec, numberWaits(&v))
	if err != nil { // for example, a newer version wrote the journal; the owner can read it
		rec.Error = err.Error()
	}
	if rec.Input == nil && len(v.Input) > 0 {
		rec.Input = codec.Show(v.Input, maxDisplayedValueBytes)
	}

	rec.Version = rec.Version<<3 | uint64(v.State)
	if s := stateFromLedger(v.State, v.Outcome, v.Node != "", rec.State); s != "" && (v.State != taskqueue.Ended || !rec.State.Final()) {
		rec.State = s
	}
	switch {
	case v.State == taskqueue.Ended && rec.Ended.IsZero():
		rec.Ended = at.time(v.Since)
	case v.State == taskqueue.Delayed && v.Since < taskqueue.MaxTime:
		rec.Until = at.time(v.Since)
	}

	if v.Reason != "" {
		rec.Error = durable.ParkedReason(&v)
	} else if v.State == taskqueue.Ended && len(rec.Journal) > 0 {
		rec.Journal[len(rec.Journal)-1] = finishedEntry(&rec, &v)
	}
	rec.Journal = insertNotes(rec.Journal, durable.NotesInOrder(&v), at)
	addUntaken(&rec, v.Untaken)
	addStatus(&rec, &v)
	return rec, nil
}

// addWaits adds the signals and the workers that a run waits for to its record.
func addWaits(rec *record.Run, waits []string) {
	for _, wait := range waits {
		if strings.HasPrefix(wait, approvalPrefix) && awaitsLaterRequest(waits, wait) { // see awaitFirstNames
			continue
		}
		if runlog.IsUserSignal(wait) {
			rec.Waits = append(rec.Waits, wait)
		} else if kind, labels, ok := runlog.ParseWaitWorker(wait); ok {
			rec.Needs = append(rec.Needs, describeNeed(kind, labels))
		}
	}
}

// addStatus adds the status and the round of a durable run to its record, and counts them in its version.
func addStatus(rec *record.Run, v *runlog.View) {
	rec.Status, rec.Round = codec.Show(v.Status, MaxStatus), int(v.Round)
	rec.Version += v.Round<<24 + v.StatusNumber<<3
}

// DurableInput returns the whole input of a durable run of the event, as JSON. It returns false if
// the run cannot be read, has another event or key, or has ended and was too large to keep its input.
func (f Finder) DurableInput(ctx context.Context, event, key string, id record.RunID) (json.RawMessage, bool) {
	v, err := f.Durable.Inspect(ctx, string(id))
	if err != nil || v.Kind != event || v.Key != key || v.MissingKey != "" {
		return nil, false
	}
	if len(v.Input) > 0 || len(v.Summary) == 0 {
		in, err := codec.ToJSON(v.Input)
		return in, err == nil
	}

	// Only the summary is left, which has the input as it is displayed.
	var rec record.Run
	err = json.Unmarshal(v.Summary, &rec)
	return rec.Input, err == nil && string(rec.Input) != codec.Large
}

// stateFromLedger derives a run's state from that of its task in the ledger. It returns "" if
// fromJournal stands. reported says whether a handler ended the run.
func stateFromLedger(s taskqueue.State, o taskqueue.Outcome, reported bool, fromJournal record.RunState) record.RunState {
	switch s {
	case taskqueue.Delayed, taskqueue.Ready:
		if fromJournal == record.RollingBack || fromJournal == record.Cancelling || fromJournal == record.Stuck {
			return fromJournal
		}
		return record.Waiting
	case taskqueue.Parked:
		return record.Parked
	case taskqueue.Ended:
		switch {
		case o == taskqueue.OK:
			return record.OK
		case o == taskqueue.NeverRan && !reported:
			return record.Cancelled
		}
		return record.Failed
	}
	if fromJournal == "" {
		return record.Running
	}
	return ""
}

// Watch yields the record of a run now and after changes, the last time when it
// has ended.
func (f Finder) Watch(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		rec, isDurable, err := f.find(ctx, id)
		if errors.Is(err, fault.ErrUnknown) || errors.Is(err, fault.ErrConflict) { // the nodes alone would not report either
			if ctx.Err() == nil {
				yield(rec, err)
			}
			return
		}
		if err != nil || !isDurable {
			for rec, err := range f.Registry.Watch(ctx, id) {
				if !yield(rec, err) {
					return
				}
			}
			return
		}

		id := rec.ID // the caller may have named a debounced raise
		pause := minWatchInterval
		timer := time.NewTimer(pause)
		defer timer.Stop()
		var last record.Run
		var seen uint64
		for {
			if !reflect.DeepEqual(rec, last) {
				last, pause = rec, minWatchInterval
				seen = max(seen+1, rec.Version)
				rec.Version = seen
				if !yield(rec, nil) || rec.State.Final() {
					return
				}
			}

			timer.Reset(pause)
			pause = min(pause+pause/8, maxWatchInterval)
			select {
			case <-timer.C:
			case <-ctx.Done():
				return
			}

			if rec, err = f.findInLedger(ctx, id); err != nil {
				if ctx.Err() == nil {
					yield(rec, err)
				}
				return
			}
		}
	}
}

// Cancel cancels a run, wherever it is.
func (f Finder) Cancel(ctx context.Context, id record.RunID) error {
	if ordinary, err := f.findOrdinary(ctx, id); err != nil {
		return err
	} else if ordinary != nil {
		return f.Registry.Cancel(ctx, id, kindOfRecord(ordinary))
	}

	decided, ledgerErr := f.cancelInLedger(ctx, id, ledgerTimeout)
	if decided {
		return ledgerErr
	}

	err := f.Registry.Cancel(ctx, id, f.only)
	if !notOnNodes(err) || errors.Is(ledgerErr, fault.ErrNoRun) {
		return err
	}

	// No node has the run, and the ledger has not answered.
	if errors.Is(ledgerErr, context.DeadlineExceeded) && ctx.Err() == nil {
		// If a full disk refuses this request, the first one may still have been stored.
		switch _, again := f.cancelInLedger(ctx, id, ledgerPatience); {
		case errors.Is(again, fault.ErrNoRun):
			return err // a silent node may have it
		case !durable.IsDiskFull(again):
			return again
		}
	}
	return ledgerErr
}

// notOnNodes reports whether err means that none of the nodes that have answered has the run.
func notOnNodes(err error) bool { return errors.Is(err, fault.ErrNoRun) || errors.Is(err, errSilent) }

// cancelInLedger cancels a durable run. decided is false if the ledger does not have the run or has
// not answered: then the caller asks the nodes.
func (f Finder) cancelInLedger(ctx context.Context, id record.RunID, timeout time.Duration) (decided bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	switch err = f.Durable.OperateAndWait(bounded, ctx, string(id), durable.Cancel); {
	case errors.Is(err, durable.ErrUnread):
		return false, err
	case errors.Is(err, durable.ErrParked), durable.IsDiskFull(err):
		return true, err
	case err == nil, errors.Is(err, fault.ErrInvalid): // it has ended
		return true, nil
	}
	return false, err
}

// Resolve applies an operator's decision to a stuck step, wherever the run is. If a durable run has
// no owner, or its owner has not reached the step yet, the decision is kept as a signal until an
// owner does.
func (f Finder) Resolve(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error {
	if ordinary, err := f.findOrdinary(ctx, id); err != nil {
		return err
	} else if ordinary != nil {
		return f.Registry.Resolve(ctx, id, kindOfRecord(ordinary), step, how, reason)
	}

	if err := f.checkWritable(ctx, id); err != nil {
		return err
	}

	err := f.Registry.Resolve(ctx, id, f.only, step, how, reason)
	if err == nil {
		f.noteResolution(ctx, id, step, how, reason)
	}
	notStuck := errors.Is(err, fault.ErrInvalid)
	if !notStuck && !notOnNodes(err) && !errors.Is(err, fault.ErrLeft) {
		return err
	}

	// A new owner may not have reached the plan yet. The journal then shows what is stuck.
	rec, isDurable, e := f.find(ctx, id)
	if e != nil || !isDurable {
		return err
	}
	if isStuckAt(&rec, step) {
		s, err := ResolutionSignal(step, how, reason)
		if err != nil {
			return err
		}
		if err = f.Durable.Signal(audit.By(ctx, ""), string(id), s); err == nil {
			f.noteResolution(ctx, id, step, how, reason)
		}
		return err
	}

	if notStuck {
		return err
	}
	return fmt.Errorf("%w: no undo of a step %q of run %s is stuck: it is %s", fault.ErrInvalid, step, id, rec.State)
}

// checkWritable returns an error if the run is durable and the hub's disk is full: the owner could
// not record a decision, which would be lost with the owner.
func (f Finder) checkWritable(ctx context.Context, id record.RunID) error {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	err := f.Durable.CheckWritable(ctx, string(id))
	if err == nil {
		return nil
	}
	if _, other := f.Durable.Inspect(ctx, string(id)); errors.Is(other, fault.ErrNoRun) {
		return nil
	}
	return err
}

// noteResolution records in the ledger who resolved a stuck undo. A run that is not durable has no
// notes.
func (f Finder) noteResolution(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	_ = f.Durable.AddNote(ctx, string(id), resolutionVerb, resolutionText(step, how, reason)) // the decision itself is in the journal
}

// resolutionVerb and resolutionText make the note of a decision about a stuck step.
const resolutionVerb = "undo"

func resolutionText(step string, how record.Resolution, reason string) string {
	text := fmt.Sprintf("%s: %s", step, how)
	if reason != "" {
		text += ", " + reason
	}
	return text
}
