package runs

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// This file decides what a handler gets when it reads a stored value whose type may have changed. Package codec says
// whether the value fits. If it does not, the run is parked, unless the value is known to be a caller's mistake:
//
//   - JSON that no type of the program has written (codec.IsCallers) may have extra fields and lack others. Its first
//     reader refuses only the names that look misspelt or renamed, and JSON that it cannot decode is an error. The journal
//     records what that reader found, and later readers are judged by what has changed since. If the value has fitted a
//     handler's type when it was sent, its first reader is judged as a later one.
//   - A new signal of another kind than its type, such as text for a struct, or with such a name, is more likely a mistake
//     than a change, and one sender must not stop a run that skips bad signals. The handler gets an error, which is doubtful.
//
// A handler that fails with a doubtful error is parked, since the type may have changed after all.

// A StoredValue is a value that a handler has decoded.
type StoredValue struct {
	What     string // such as "the result of step pay"
	Data     []byte
	Type     reflect.Type
	Change   *codec.Change
	Replayed bool // an earlier owner has had the value
	IsSignal bool
}

// refusedReading is the record of a value that its first reader could not use. Other records are lists of paths.
const refusedReading = "\x00"

// doubtfulError is the error for a value that is either a caller's mistake or of a changed type.
type doubtfulError struct {
	error

	run    *Run
	reason string // for parking the run
}

func (e *doubtfulError) Unwrap() error { return e.error }

// AcceptValue returns nil if the handler may use a value. If it parks the run, the error wraps fault.ErrSuspended.
func (r *Run) AcceptValue(v *StoredValue) error {
	ds := r.durable
	if ds == nil {
		return v.Change.Refusal()
	}

	r.mu.Lock()
	reason, err := ds.judgeValue(v)
	r.mu.Unlock()
	if reason != "" {
		return cmp.Or(r.parkForMisfit(reason), err)
	}
	return err
}

// judgeValue returns why the run must be parked, if it must, and the error for a handler that cannot use the value.
func (ds *durableState) judgeValue(v *StoredValue) (reason string, err error) {
	sum := sha256.Sum256(append([]byte(v.What), v.Data...))
	name, isCallers := fmt.Sprintf("%s%x", journal.ReadingValue, sum[:8]), codec.IsCallers(v.Data)
	first, wasRead := ds.past.Value(name)
	record := func(reading string) {
		if ds.stopErr == nil { // it goes with the next entry, and so before all that follows from the value
			ds.unit.Add(&journal.Record{Kind: journal.Value, Name: name, Input: []byte(reading)})
		}
	}

	isUnchecked, wasRefused := isCallers && !codec.HasFitted(v.Data), string(first) == refusedReading
	var accepted []string
	if wasRead && !wasRefused {
		accepted = strings.Split(string(first), "\n")
	}

	misfit := v.Change.Misfit(accepted)
	switch {
	case misfit == nil:
		if isCallers && !wasRead {
			record(strings.Join(codec.Differences(v.Type, v.Data), "\n"))
		}
		return "", nil
	case isUnchecked && !wasRead && v.Change.Err != nil:
		record(refusedReading)
		return "", v.Change.Err
	}

	reason = fault.Clip(fmt.Sprintf("%.120s %v", v.What, misfit))
	if err = v.Change.DecodeError(); err == nil {
		err = errors.New(reason)
	}

	switch {
	case wasRefused && isCallers && v.Change.Err != nil:
		return "", err
	case wasRefused:
	case wasRead:
		return reason, err
	case v.Replayed && v.Change.Err != nil && ds.resumed && !ds.past.WasExact():
		// The releases before 0.5.0 have recorded no refusals, and an unchanged handler must get the error that it got.
	case v.IsSignal && ds.isAdoptedAfter(reason):
		record(refusedReading)
		return "", err
	case v.IsSignal && !v.Replayed && (isUnchecked || !isCallers && v.Change.OtherKind):
		record(refusedReading)
	default:
		return reason, err
	}
	return "", &doubtfulError{err, ds.run, reason}
}

// takeBegunEarlier takes runlog.BegunEarlier, and begins the journal as the earlier release would have.
func (ds *durableState) takeBegunEarlier() {
	i := slices.IndexFunc(ds.Signals, func(s journal.Signal) bool { return s.Name == runlog.BegunEarlier })
	if i < 0 {
		return
	}

	ds.takenSignals, ds.lastSignal = append(ds.takenSignals, ds.Signals[i].Number), ds.Signals[i].Number
	ds.Signals = slices.Delete(ds.Signals, i, i+1)
	if !ds.resumed {
		ds.resumed = true
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: "began"})
	}
}

// isAdoptedAfter reports whether an operator has adopted the run, and the run has been parked for a reason. An adoption
// that was meant for a changed plan must not cost a signal.
func (ds *durableState) isAdoptedAfter(reason string) bool {
	for ds.Adopt {
		was, ok := ds.past.Value(journal.ParkedValue)
		if !ok || string(was) == reason {
			return ok
		}
	}
	return false
}

// parkForMisfit is Park, unless the run is cancelled: it must be able to end with the programs that there are.
func (r *Run) parkForMisfit(reason string) error {
	r.mu.Lock()
	ends := r.cancelled && !r.durable.Unwind
	r.durable.hasMisfit = true
	r.mu.Unlock()
	if ends {
		return nil
	}
	return r.Park(reason)
}

// ParkIfDoubtful parks the run if its handler has failed with the error for a value that may be of a changed type. End
// follows in any case.
func (r *Run) ParkIfDoubtful(returned error) {
	doubt, ok := errors.AsType[*doubtfulError](returned)
	if !ok || doubt.run != r {
		return
	}

	r.mu.Lock()
	adopted := r.durable.isAdoptedAfter(doubt.reason)
	r.mu.Unlock()
	if !adopted {
		_ = r.parkForMisfit(doubt.reason)
	}
}

// AcceptInput is AcceptValue for the run's input. After an error the handler must not be called, and End follows. It
// fails a run whose raiser is at fault, and undoes one that was cancelled.
func (r *Run) AcceptInput(v *StoredValue) error {
	ds := r.durable
	if ds == nil {
		return v.Change.Refusal()
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	// A run of version 0 that has only waited for a signal may have no journal.
	begun := ds.resumed || ds.Round > 0 || ds.Epoch > 1 && ds.RaisedVersion == 0
	var reason string
	err := v.Change.DecodeError()
	switch {
	case err != nil && begun:
		// Nodes of all releases retry a run by the first words: see journal.NeedsOtherVersion.
		version := 0 // any other would have recorded itself
		if ds.resumed {
			version = r.handlerVersion
		}
		reason = fault.Clip(fmt.Sprintf("run %s was begun by version %d of its handler, and this program cannot decode its input, which %v", r.id, version, v.Change.Misfit(nil)))
	case err != nil && codec.IsCallers(v.Data) && !codec.HasFitted(v.Data):
		return err
	default:
		if reason, err = ds.judgeValue(v); err == nil {
			return nil
		}
	}

	switch {
	case r.cancelled && !ds.Unwind, ds.Unwind && len(ds.past.Plans) == 0:
	case ds.resumed:
		_ = ds.parkForOtherVersion(reason)
	default:
		_ = ds.parkUnrecorded(reason)
	}
	return err
}

// watchErrorValues makes errors.As park a durable run if the value of a registered error in err does not fit its type.
// The handler would otherwise take the failure for another one.
func (r *Run) watchErrorValues(err error) {
	if trace, ok := errors.AsType[*fault.Trace](err); ok && r.durable != nil {
		trace.OnIs = r.durable.sentinels.note
		trace.OnMisfit = func(misfit error) { _ = r.parkForMisfit(fault.Clip(misfit.Error())) }
	}
}
