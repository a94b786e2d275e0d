package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// One goroutine applies all operations, so an operation that took a second would hold up every node, and
// the renewals of their leases (docs/adr/slices.md). The writer therefore decides when an operation enters
// the log:
//
//  1. Admit applies the operations of an entry as long as each is ready, which means quick. The log gets
//     only those.
//  2. The first one that is not ready is held back, and so are the later ones of its session. The heads of
//     the session's entries still pass, and renew its lease.
//  3. Between rounds, Prepare works in slices on what the operation needs, such as an index.
//  4. Resume returns the held operations as a new entry.
//
// Nothing of this is replicated. To a standby, even an older one, and to a replay, the operations have
// only arrived later. If the writer fails, the sessions send them again, as they do with any operation
// that is not confirmed.

const (
	roundWork  = 2 * tuples.Slice // after so much work in a round, operations on spaces wait for the next
	maxHeld    = 8 << 20          // bytes of a session's held operations; it sends further ones again
	maxResumed = 128 << 10        // bytes of operations that Resume returns; one operation may be larger
)

// admission is the part of a State with which the writer holds operations back.
type admission struct {
	admitting bool       // Admit is running
	unapplied int        // bytes at the end of its entry that the log must not get
	spent     int64      // work of spaces since the last Cut
	holding   []*session // those with held operations; the first has the next turn
}

// heldOps are the operations of a session that the writer holds back.
type heldOps struct {
	first, count uint64 // their numbers
	encoded      []byte
	ready        bool       // Prepare has found the first one ready
	spaces       []spaceUse // that the session's next operation concerns
}

// A spaceUse is a space, and its Work when that was last accounted for.
type spaceUse struct {
	*tupleSpace
	work int64
}

// Admit is Apply for the writer. It returns the length of the beginning of the entry that it has applied,
// which is what the log must store.
func (s *State) Admit(now int64, entry []byte) (applied int) {
	s.admitting, s.unapplied = true, 0
	s.Apply(now, entry)
	s.admitting = false
	return len(entry) - s.unapplied
}

// admitOps applies the new operations of an entry, up to the first one that must be held back.
func (s *State) admitOps(ses *session, e *proto.Entry) {
	c := call{State: s, ses: ses}
	for n, rest := e.First, e.Unparsed(); e.Next(&c.op); n, rest = n+1, e.Unparsed() {
		if n <= ses.applied {
			continue // resent, and done already
		}
		if n != ses.applied+1 || !c.isReady() {
			s.unapplied = len(rest)
			s.hold(ses, n, rest)
			return
		}

		ses.applied = n
		c.apply()
		if len(ses.held.spaces) > 0 {
			for _, use := range ses.held.spaces {
				s.spent += use.Work() - use.work
			}
			ses.forgetSearches()
		}
		if ses.held.count > 0 {
			s.dropFirstHeld(ses)
		}
	}
}

// hold adds operations, of which the first has the number n, to those of a session that are held. It
// drops the ones that are held already, or that follow a gap.
func (s *State) hold(ses *session, n uint64, ops []byte) {
	h := &ses.held
	if h.count == 0 {
		if n != ses.applied+1 {
			return
		}
		h.first = n
		s.holding = append(s.holding, ses)
	}

	var op proto.Op
	for e := proto.EntryWithOps(ops); len(h.encoded) < maxHeld && e.Next(&op); n++ {
		if n == h.first+h.count {
			h.encoded = proto.AppendOp(h.encoded, &op)
			h.count++
		}
	}
}

// dropFirstHeld forgets a held operation that was applied.
func (s *State) dropFirstHeld(ses *session) {
	h := &ses.held
	e := proto.EntryWithOps(h.encoded)
	e.Next(&proto.Op{})
	h.first, h.count, h.encoded, h.ready = h.first+1, h.count-1, e.Unparsed(), false
	if h.count == 0 {
		s.dropHeld(ses)
	}
}

// dropHeld forgets all held operations of a session.
func (s *State) dropHeld(ses *session) {
	ses.forgetSearches()
	ses.held = heldOps{}
	s.holding = slices.DeleteFunc(s.holding, func(other *session) bool { return other == ses })
}

// dropAllHeld forgets the held operations of all sessions.
func (s *State) dropAllHeld() {
	for len(s.holding) > 0 {
		s.dropHeld(s.holding[0])
	}
}

// forgetSearches drops what spaces have prepared for a session's next operation.
func (ses *session) forgetSearches() {
	for _, use := range ses.held.spaces {
		use.Forget(ses.id)
	}
	clear(ses.held.spaces)
	ses.held.spaces = ses.held.spaces[:0]
}

// Prepare does a slice of the work that held operations wait for; the sessions take turns. It reports
// whether it or Resume has more to do at once. Otherwise the operations wait for a tick or an entry.
func (s *State) Prepare() (more bool) {
	s.spent = 0
	for range len(s.holding) {
		ses := s.holding[0]
		if s.sessions[ses.id] != ses {
			s.dropHeld(ses)
			continue
		}
		s.holding = append(s.holding[1:], ses)

		if h := &ses.held; !h.ready {
			c, e := call{State: s, ses: ses}, proto.EntryWithOps(h.encoded)
			e.Next(&c.op)
			h.ready = c.isReady()
		}
		if more = more || ses.canResume() || s.spent >= tuples.Slice; s.spent >= tuples.Slice {
			break
		}
	}
	s.spent = 0
	return more
}

// canResume reports whether Resume may make an entry for a session. Such an entry would tell executors
// that a quiet session is back.
func (ses *session) canResume() bool { return ses.held.ready && !ses.quiet }

// Resume returns entries with the held operations that are ready, and with new verdicts on memory and on the room for
// ended tasks. The writer must pass them to Admit before any other entry.
func (s *State) Resume() (entries [][]byte) {
	entries = s.endStalledReaders()
	if verdict := s.judgeRoom(); verdict != 0 {
		entries = append(entries, proto.AppendRoom(nil, verdict))
	}
	entries = s.appendPressureVerdict(entries)

	room := maxResumed
	for _, ses := range s.holding {
		if !ses.canResume() || s.sessions[ses.id] != ses {
			continue
		}

		h := &ses.held
		size := 0
		for e := proto.EntryWithOps(h.encoded); e.Next(&proto.Op{}); {
			end := len(h.encoded) - len(e.Unparsed())
			if end > room && size+len(entries) > 0 {
				break
			}
			size = end
		}
		if size == 0 {
			break
		}

		head := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: ses.id, First: h.first})
		entries, room, h.ready = append(entries, append(head, h.encoded[:size]...)), room-size, false
	}
	return entries
}
