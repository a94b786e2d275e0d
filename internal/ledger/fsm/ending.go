package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A session may have millions of objects open, such as one lock for each customer. Such a session ends in
// slices. It is over for its node at once, but stays in State.sessions while ticks close its handles, the
// highest first. What it holds of an object stays until then, as if it had been silent for a little longer.

// closedPerTick is how many handles of an ended session one tick closes.
const closedPerTick = 2048

// endingMark is in session.applied of a session that is ending. So snapshots have that state, and no
// operation is the session's next.
const endingMark = math.MaxUint64

func (ses *session) isEnding() bool { return ses.applied == endingMark }

// beginEnding has ticks end a session.
func (s *State) beginEnding(ses *session) {
	// The mark must not reach the node, which would take all its operations for applied.
	ses.applied, ses.dirty, ses.owed = endingMark, false, false
	s.dirty = slices.DeleteFunc(s.dirty, func(other *session) bool { return other == ses })
	s.dropHeld(ses)

	// The remaining handles are one for each live object, so they can be closed in any order.
	for h := range ses.unlisted {
		ses.handles[h-1] = nil
	}
	ses.unlisted, ses.duplicates = nil, 0
	s.queueEnding(ses)
}

// queueEnding adds a session that has the mark to s.ending.
func (s *State) queueEnding(ses *session) {
	i, _ := slices.BinarySearchFunc(s.ending, ses, func(a, b *session) int { return cmp.Compare(a.id, b.id) })
	s.ending, s.due = slices.Insert(s.ending, i, ses), max(s.now, 1)
}

// continueEnding closes a slice of the handles of the first session that is ending.
func (s *State) continueEnding() {
	if len(s.ending) == 0 {
		return
	}

	ses := s.ending[0]
	if len(ses.handles) <= closedPerTick {
		s.ending = slices.Delete(s.ending, 0, 1)
		s.endSession(ses)
		return
	}

	for range closedPerTick {
		h := len(ses.handles)
		if o := ses.handles[h-1]; o != nil {
			s.beforeChange(o)
			c := call{State: s, ses: ses, obj: o, op: proto.Op{Verb: proto.VerbClose, Handle: uint64(h)}}
			c.closeHandle()
		}
		ses.handles = ses.handles[:h-1]
	}
}
