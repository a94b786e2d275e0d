package runlog

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A run lives in rounds. Each has an input and a journal of its own. A round ends when the handler continues
// the run, and a further one also begins when a signal raises a run that has ended.

// roundMark follows a run's ID in the keys of its steps, from round 1 on.
const roundMark = "/@"

// KeyPrefix returns what the keys of a run's steps begin with in a round.
func KeyPrefix(id string, round uint64) string {
	id = OriginalID(id)
	if round == 0 {
		return id
	}
	return id + roundMark + strconv.FormatUint(round, 10)
}

// RoundOf returns the round of the run ancestor in which its descendant id was raised.
func RoundOf(id, ancestor string) uint64 {
	rest, ok := strings.CutPrefix(id[len(ancestor):], roundMark)
	if !ok {
		return 0
	}

	digits, _, _ := strings.Cut(rest, "/")
	round, _ := strconv.ParseUint(digits, 10, 64) // a plan of round 0 may have any name
	return round
}

// RoundsLabel is the label, with the value "1", that the worker of any round but the first must have. An older node
// would give its steps the keys of round 0.
const RoundsLabel = "distgear:rounds"

// laterRoundUnit precedes the journal of any round but the first when a node gets it. An older node takes this unit
// for one of a newer version, and so cannot fork the run either.
const laterRoundUnit = "\x01\x7f" // with its length

// UnitsForNodes is Units for a lease or a view.
func (r *Run) UnitsForNodes() []byte {
	if r.Round() == 0 {
		return r.Units()
	}
	return append([]byte(laterRoundUnit), r.Units()...)
}

// unitsFromHub is the inverse of UnitsForNodes.
func unitsFromHub(units []byte) []byte { return bytes.TrimPrefix(units, []byte(laterRoundUnit)) }

// FirstRound returns the round with which the present run under its ID has begun: see Restart.
func (r *Run) FirstRound() uint64 { return r.readTalk().firstRound }

// AppendFirstRound appends FirstRound to the answer to a watch, or nothing if it is 0.
func (r *Run) AppendFirstRound(b []byte) []byte {
	if r.FirstRound() == 0 {
		return b
	}
	return binenc.AppendUintField(b, tagFirstRound, r.FirstRound())
}

// ParseFirstRound is the inverse of AppendFirstRound.
func ParseFirstRound(b []byte) uint64 { return binenc.UintField(b, tagFirstRound) }

// Round returns how many rounds the run has had before this one.
func (r *Run) Round() uint64 { return r.readTalk().round }

// Continue begins the next round of a run that is open. Pending signals, the status and a request to cancel
// stay. No handler below version begins the round.
func (r *Run) Continue(version uint64) {
	t := r.ensureTalk()
	t.round, t.statusNumber = max(t.round, t.highestRound)+1, 0
	t.earlierRequests = t.requests
	t.open = slices.DeleteFunc(t.open, func(number uint64) bool { return !r.IsPending(number) })

	// An operator's decision that has come too late must not settle the step of that name in the next round.
	r.extra.signals = slices.DeleteFunc(r.extra.signals, func(s Signal) bool { return !IsUserSignal(s.Name) })

	r.setJournal(nil)
	r.panics = 0
	r.flags &= cancelled | deposits
	r.SetRaisedVersion(version)
}

// Restart makes a new run of one that has ended. Only the signals that may still raise a run stay.
func (r *Run) Restart(next *Raise) {
	t, m := r.ensureTalk(), r.extra
	m.signals = slices.DeleteFunc(m.signals, func(s Signal) bool { return !r.MayRaise(s.Number) })
	m.summary, m.input, m.notes, t.status = nil, nil, nil, nil
	r.flags, r.sum, r.valueSums = 0, next.Sum, ""
	r.SetLabels(next.Labels)

	r.Continue(next.Version)
	t.firstRound = t.round
}

// NoteInheritedSignals records which signals a run can take after Restart or Reinstate: those that are pending, and all from the next one
// on, whose number ends the list.
func (r *Run) NoteInheritedSignals() {
	var numbers []uint64
	for _, s := range r.extra.signals {
		numbers = append(numbers, s.Number)
	}
	numbers = append(numbers, r.extra.lastSignal+1)
	r.ensureTalk().inherited = numbers
}

// WentToEarlierRun reports whether a signal is known to have ended with an earlier run under the same ID.
func (r *Run) WentToEarlierRun(signal uint64) bool {
	inherited := r.readTalk().inherited
	return len(inherited) > 0 && signal < inherited[len(inherited)-1] && !slices.Contains(inherited, signal)
}

// AppendReplaced marks the answer to a raise that repeats a signal for which WentToEarlierRun is true.
func AppendReplaced(b []byte) []byte { return binenc.AppendUintField(b, tagInherited, 1) }

// ParseReplaced is the inverse of AppendReplaced.
func ParseReplaced(b []byte) bool { return binenc.UintField(b, tagInherited) != 0 }

// A Raise is the run that a pending signal begins if the present run ends without taking that signal.
type Raise struct {
	Signal  uint64 // its number
	Input   []byte
	Sum     uint64 // see Begin
	Version uint64
	Key     string
	Labels  string
}

// Size returns how many bytes the raise adds to those of the pending signals.
func (x *Raise) Size() int { return len(x.Input) + len(x.Key) + len(x.Labels) }

// AddRaise records a Raise for the latest signal.
func (r *Run) AddRaise(next Raise) {
	t := r.ensureTalk()
	t.raises = append(t.raises, next)
}

// MayRaise reports whether a signal has a Raise.
func (r *Run) MayRaise(signal uint64) bool {
	_, found := slices.BinarySearchFunc(r.readTalk().raises, signal, func(x Raise, n uint64) int { return cmp.Compare(x.Signal, n) })
	return found
}

// NextRaise returns the Raise of the oldest signal that has one.
func (r *Run) NextRaise() (next Raise, ok bool) {
	if raises := r.readTalk().raises; len(raises) > 0 {
		return raises[0], true
	}
	return next, false
}

// SpendRaise drops what NextRaise has returned. So each signal begins one run at most, even if no handler
// ever takes it.
func (r *Run) SpendRaise() {
	t := r.ensureTalk()
	t.raises = slices.Delete(t.raises, 0, 1)
}

// DropRaises keeps all pending signals from beginning a run.
func (r *Run) DropRaises() {
	if r.HasTalk() {
		r.extra.talk.raises = nil
	}
}
