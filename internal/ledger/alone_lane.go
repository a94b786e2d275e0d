package ledger

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A Lane holds the entries of a tuple space as Go values, in a process that is alone, for as long as the
// space is used like a channel. That spares their encoding, which is most of the cost.
//
// A lane opens when its space is idle in the ledger. Before the ledger does anything that may concern a
// space, it has all open lanes spill their entries into it. So no other operation can tell the difference.
type Lane interface {
	// Begin is called when the lane opens, with the last revision of the space.
	Begin(revision uint64)
	// Spill empties the lane. It returns the revision before that of its first entry, and their records.
	Spill() (revision uint64, records []byte)
}

type openLane struct {
	lane   Lane
	object *Object
}

// EnterLane locks the ledger for an operation on a lane of this space, and reports whether the lane is open
// now. If so, the caller must call LeaveLane. open is the lane's own note of that.
func (o *Object) EnterLane(l Lane, open *bool) bool {
	a := o.c.alone
	a.mu.Lock()
	if *open && !a.closed {
		return true
	}

	if slices.ContainsFunc(a.lanes, func(other openLane) bool { return other.object == o }) { // of another type
		a.spillLanes()
	}
	revision, idle := a.state.IdleSpace(o.handle)
	if !idle || a.closed || o.closed {
		a.mu.Unlock()
		return false
	}

	l.Begin(revision)
	a.lanes = append(a.lanes, openLane{l, o})
	return true
}

// LeaveLane ends what EnterLane began.
func (o *Object) LeaveLane() { o.c.alone.mu.Unlock() }

// spillLanes closes all lanes. It is called with mu held. It causes no outputs, because an idle space has no
// waiters or watchers.
func (a *alone) spillLanes() {
	for _, l := range a.lanes {
		revision, records := l.lane.Spill()
		a.state.SkipRevisions(l.object.handle, revision)
		if len(records) > 0 {
			a.state.Do(&proto.Op{Verb: proto.VerbSpaceWrite, Handle: l.object.handle, Val: records})
		}
	}
	clear(a.lanes)
	a.lanes = a.lanes[:0]
}
