package runlog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// A run that must not be forgotten yet is superseded when another one takes its ID. The ledger then keeps it under an ID of its
// own, but only at rest: its sealed and large values, the keys of its steps and its children all belong to the original
// ID. So a retry gives that ID back to it.

// SupersededID returns the ID under which a run is kept that was superseded after a round. No raise can have such an
// ID, because of the slash, and that of a child ends in "/do".
func SupersededID(id string, round uint64) string {
	return id + roundMark + strconv.FormatUint(round, 10)
}

// OriginalID is the inverse of SupersededID. It returns any other ID as it is.
func OriginalID(id string) string {
	original, round, ok := strings.Cut(id, roundMark)
	if !ok || round == "" || strings.Contains(original, "/") || strings.Trim(round, "0123456789") != "" {
		return id
	}
	return original
}

// IsSuperseded reports whether an ID is a result of SupersededID.
func IsSuperseded(id string) bool { return len(OriginalID(id)) < len(id) }

// KeepUntil records that the run's ID must not be forgotten before a time, in ms, because a superseded run may want it back.
func (r *Run) KeepUntil(at int64) {
	t := r.ensureTalk()
	t.keptUntil = max(t.keptUntil, uint64(at))
}

// KeptUntil returns the latest time that KeepUntil has recorded, or 0.
func (r *Run) KeptUntil() int64 { return int64(r.readTalk().keptUntil) }

// Supersede removes from a copy of an ended run what passes to its successor: see Restart.
func (r *Run) Supersede() {
	t, m := r.ensureTalk(), r.extra
	m.signals = slices.DeleteFunc(m.signals, func(s Signal) bool { return r.MayRaise(s.Number) })
	t.open = slices.DeleteFunc(t.open, r.MayRaise)
	t.raises, t.askers, t.keptUntil, m.forks = nil, nil, 0, nil
}

// Reinstate replaces an ended run by one that it has superseded. As in Restart, the signals that may still raise a run
// stay. Retry must follow.
func (r *Run) Reinstate(old *Run) {
	t, m := r.ensureTalk(), r.extra
	m.signals = slices.DeleteFunc(m.signals, func(s Signal) bool { return !r.MayRaise(s.Number) })
	t.open = slices.DeleteFunc(t.open, func(number uint64) bool { return !r.MayRaise(number) })

	was := old.readTalk()
	m.signals, t.open = append(m.signals, old.Signals()...), append(t.open, was.open...)
	slices.SortFunc(m.signals, func(a, b Signal) int { return cmp.Compare(a.Number, b.Number) })
	slices.Sort(t.open)

	t.highestRound = max(t.highestRound, t.round)
	t.round, t.firstRound, t.status = was.round, was.firstRound, was.status
	r.flags, r.sum, r.version, m.notes = old.flags, old.sum, old.version, old.Notes()
	r.marksKeys, r.handlerSum, r.valueSums = old.marksKeys, old.handlerSum, old.valueSums
	r.SetLabels(old.Labels())
	r.NoteInheritedSignals() // the raises of the run that is replaced must not get the result of this one
}

// IsPartOf reports whether id is that of a descendant of a run, or of a run that it has superseded. A superseded run
// has the descendants of its round, whose IDs lack the round if that is 0.
func IsPartOf(id, run string) bool {
	if strings.HasPrefix(id, run+"/") {
		return true
	}
	original := OriginalID(run)
	return id != run && run == SupersededID(original, 0) && strings.HasPrefix(id, original+"/") && RoundOf(id, original) == 0
}
