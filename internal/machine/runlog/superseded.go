package runlog

import (
	"slices"
	"strconv"
	"strings"
)

// A run that has not succeeded is superseded when another one takes its ID. The ledger then keeps it under an ID of its
// own, but only at rest: its sealed and large values, the keys of its steps and its children all belong to the original
// ID. So it can be forked, but not retried.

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

// KeepUntil records that the run's ID must not be forgotten before a time, in ms, because the values and children of a superseded run belong to it.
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
