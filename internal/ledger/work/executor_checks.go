package work

import (
	"errors"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file has what the ledger asks before it applies an operation.

// GrowsBy reports whether a signal to the run with an ID counts against the hubs' memory. A signal that lets its run
// continue does not, or runs that wait for signals could never finish.
func (x *Executor) GrowsBy(id string, m *runlog.Message) bool {
	t := x.queue.Find(id)
	if t == nil || t.State == taskqueue.Ended || !runlog.IsUserSignal(m.Name) {
		return false
	}
	if x.table != nil && m.ID != "" {
		if _, repeated := x.table.Get(signalIDKey(t, m.ID)); repeated {
			return false
		}
	}

	var awaited, hasPending bool
	if r := x.runs[t.Number]; r != nil {
		awaited, hasPending = slices.Contains(r.Waits(), m.Name), len(r.Signals()) > 0
	}

	// The ledger does not know what a run waits for while a node has it.
	return !awaited && (t.State != taskqueue.Leased || hasPending)
}

// An Identity is what two submissions with one ID must share.
type Identity struct {
	Kind      string
	Sum       uint64 // of the input of a run
	Debounced bool   // the ID may not become that of a run

	// Of a run, from proto.LevelStrict on.
	Key       string
	ValueSums taskqueue.Sums

	Task taskqueue.Identity // zero for a run

	// Of a raise with a signal: see CheckSignal.
	Signal     string
	SignalSums taskqueue.Sums
	RaiseBytes int
}

// Admits reports whether a later submission with the same ID repeats the first one.
func (first Identity) Admits(later Identity) bool {
	if first.ValueSums.Overlap(later.ValueSums) {
		later.Sum = first.Sum
	}
	if !first.Task.Excludes(later.Task) {
		later.Task = first.Task
	}
	later.ValueSums = first.ValueSums
	return first == later
}

// CheckSubmission returns an error unless submit would accept the single task in c after so many earlier ones.
// Whatever submit can refuse must be refused here: a transaction cannot take its other steps back.
func (x *Executor) CheckSubmission(c *Call, earlier int) (id string, identity Identity, err error) {
	x.advance(c)
	defer func() {
		clear(x.items)
		x.items, x.raising = x.items[:0], runlog.Raising{}
		x.dropCopies()
	}()

	specs, wellFormed := x.cutRaising(c)
	err = taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, val []byte) {
		x.items = append(x.items, taskqueue.Item[string]{Spec: *s, Val: string(val)})
	})
	if err != nil || !wellFormed || len(x.items) != 1 || x.items[0].Spec.ID == "" || (x.role == roleRuns) != (c.Op.A&proto.SubmitRuns != 0) {
		return "", identity, taskqueue.ErrInvalid
	}

	x.readSums(c)
	it := x.items[0]
	id, identity.Kind = it.Spec.ID, it.Spec.Kind
	if x.comparesInputs(c) {
		identity.Task = it.Spec.Identity()
	}
	if x.role == roleRuns {
		if x.isChild(id) {
			return id, identity, taskqueue.ErrInvalid
		}
		if x.raising.Signal != "" {
			raise := x.submittedRaise(c, &it)
			identity.Signal, identity.RaiseBytes = x.raising.Signal, raise.Size()
			if c.Strict {
				identity.SignalSums = x.raising.SignalSums
			}
		}
		if x.raising.Signal == "" || x.find(id) == nil { // without a run, a raise with a signal is like any other
			if err := x.checkRuns(c); err != nil {
				return id, identity, err
			}
		}
		identity.Sum, identity.Debounced = x.raising.Sum(it.Val, c.Op.Key), x.raising.Debounce.Key != ""
		if c.Strict {
			identity.Key, identity.ValueSums = it.Spec.Key, x.raising.ValueSums
		}
	}

	if err = x.queue.Admits(&it.Spec, earlier); err == nil && c.NoRoom {
		err = taskqueue.ErrFull
	}
	return id, identity, err
}

// CheckSignal returns ErrConflict if a raise of a kind and key cannot send m to the run with an ID. Otherwise it returns
// the run that would keep the signal, which is an empty one if the raise begins it, and reports whether m is a repeat.
func (x *Executor) CheckSignal(c *Call, id, kind, key string, m *runlog.Message) (open *runlog.Run, known bool, err error) {
	defer x.dropCopies()
	t := x.find(id)
	if t == nil {
		return &runlog.Run{}, false, nil
	}

	number, err := x.findRaisedSignal(c, t, kind, key, m)
	if errors.Is(err, taskqueue.ErrConflict) {
		return nil, false, taskqueue.ErrConflict
	}
	if open = x.runOf(t); open == nil || t.State == taskqueue.Ended {
		open = &runlog.Run{}
	}
	return open, number != 0, nil
}
