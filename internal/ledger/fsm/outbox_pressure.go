package fsm

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// Whatever adds to an outbox waits when the outbox is too full. The less urgent sources stop first:
//
//	leaseWindow   executors lease nothing to the session (work/executor_flow.go)
//	maxAnswers    the writer holds back the session's own operations
//	maxBehind     the session loses its watches and subscriptions, whose publishers must not wait (emit.go)
//	maxBacklog    the writer holds back the operations of each other session that adds to the outbox
//
// The last rule covers all waits that another session ends: for an item, an entry, a result or a reply. It would let a
// frozen node stop others, so the writer ends a session that acknowledges nothing for stallTimeout while others wait.
//
// Holding operations back is not replicated (admission.go), and so works at every feature level.

// stallTimeout is in ledger ms. A node acknowledges with each entry, and at least once for each MiB that it receives.
const stallTimeout = 3000

// pressure is what the writer knows of a session beyond its outputs. It is not replicated.
type pressure struct {
	reader       *session // another one, whose outbox this session has filled beyond maxBacklog; nil: none
	stalledSince int64    // when the writer began to wait for an acknowledgement; 0: it does not
}

// notePressure is called when c has added an output to a session's outbox.
func (c *call) notePressure(to *session) {
	if to.out.size > maxOutbox && !c.rules.Checks {
		c.overflowed = append(c.overflowed, to)
	}
	if to.out.size > maxBacklog && c.admitting && c.ses != nil {
		c.ses.out.reader = to
	}
}

// waitsForReader reports whether the operations of a session must wait until an outbox has shrunk.
func (s *State) waitsForReader(ses *session) bool {
	return s.laggingReader(ses) != nil || ses.out.size > maxAnswers
}

// laggingReader returns the session whose outbox ses has filled beyond maxBacklog, as long as it is that full, or nil.
func (s *State) laggingReader(ses *session) *session {
	reader := ses.out.reader
	if reader != nil && (reader.out.size <= maxBacklog || s.sessions[reader.id] != reader || reader.isEnding()) {
		reader, ses.out.reader = nil, nil
	}
	return reader
}

// endStalledReaders returns entries that end the sessions for which others have waited in vain for stallTimeout.
func (s *State) endStalledReaders() (entries [][]byte) {
	for _, ses := range s.holding {
		reader := s.laggingReader(ses)
		switch {
		case reader == nil:
		case reader.out.stalledSince == 0:
			reader.out.stalledSince = s.now
		case s.now-reader.out.stalledSince >= stallTimeout:
			reader.out.stalledSince = 0
			s.reportEviction(reader, fmt.Sprintf("it has acknowledged nothing for %d s, and other operations wait for it", stallTimeout/1000))
			entries = append(entries, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: reader.id}))
		}
	}
	return entries
}

// endOverflowed ends the sessions whose outboxes have passed maxOutbox, as hubs below proto.LevelChecks do.
func (s *State) endOverflowed() {
	for len(s.overflowed) > 0 {
		ses := s.overflowed[0]
		s.overflowed = s.overflowed[1:]
		if s.sessions[ses.id] == ses && !ses.isEnding() {
			s.reportEviction(ses, "its outbox is full")
			s.endSession(ses)
		}
	}
	s.overflowed = nil
}

// reportEviction calls Config.SessionEvicted at the writer.
func (s *State) reportEviction(ses *session, reason string) {
	if s.cfg.SessionEvicted != nil && s.epoch != 0 {
		s.cfg.SessionEvicted(ses.id, ses.name, fmt.Sprintf("%s (%d MiB are unacknowledged)", reason, ses.out.size>>20))
	}
}

// isEvicted reports whether a session that ends now is ended for its outbox. Its tasks are not to blame then.
func (s *State) isEvicted(ses *session) bool {
	return s.rules.Checks && ses.out.size > maxBacklog
}
