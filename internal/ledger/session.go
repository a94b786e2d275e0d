package ledger

import (
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

const (
	maxBatch   = 60 << 10 // bytes of operations in one entry; a larger operation has an entry of its own
	maxBuffers = 8        // buffers of confirmed batches that are kept for reuse
)

// session is one session with the ledger. It is open from the first frame of the
// hub until it is lost. Client.mu guards it, except for id, ttl and unsubscribe,
// which never change. Times are those of Client.now.
type session struct {
	id          machine.Session
	ttl         time.Duration // as the ledger knows it
	unsubscribe func()
	open        bool
	lost        bool

	// Operations are numbered from 1.
	lastOp           uint64              // the last one that was started
	applied          uint64              // the last one that the ledger has confirmed
	receivers        map[uint64]Receiver // by the number of the operation
	unconfirmed      []batch             // the oldest first; the last one grows until it is published
	unconfirmedBytes int
	published        int      // how many of unconfirmed have been published
	buffers          [][]byte // of confirmed batches, for reuse
	progressAt       int64    // when the ledger last confirmed something, or all was sent again
	resends          int      // since it last confirmed something

	// Outputs are numbered from 1.
	received     uint64 // the last one that was delivered
	latest       uint64 // the last one that exists, as far as the hub has said
	acked        uint64 // the last one that an entry has acknowledged
	unackedBytes int    // size of the frames since then
	askMissing   bool   // the next entry asks for missing outputs
	missingAt    int64  // when askMissing was last set for a gap

	// The lease is renewed by every entry that the ledger confirms.
	leaseEnd     int64
	renew        bool   // publish an entry, also without operations
	publishedAt  int64  // when the last entry was; 0: none was
	latencyStamp uint64 // when the entry was published by which Client.latency was measured
	epoch        uint64 // of the writing hub
	stored       uint64 // the highest Stamp that the log is known to have
	awaitedSince int64  // since when the log has owed a confirmation and given none; 0: it owes none
	fullAt       int64  // when the hub last said that its disk is full; 0: there is room
}

// batch is the operations first … first+n-1, encoded.
type batch struct {
	first uint64
	n     uint64
	ops   []byte
}

// newSessionID returns the ID of a session that begins now. The IDs of one
// client increase, also when the clock was turned back, so none is used twice.
func newSessionID(now time.Time, random uint32, last machine.Session) machine.Session {
	const randomBits = 22
	ms := max(uint64(now.UnixMilli()), uint64(last)>>randomBits+1)
	return machine.Session(ms<<randomBits | uint64(random>>(32-randomBits)))
}

// isLive reports whether operations can be started.
func (s *session) isLive() bool { return s.open && !s.lost }

// leaseAfter returns when the lease ends if the ledger confirms an entry that was
// published at a time. It is an eighth of the time-to-live before the hub may end
// the session.
func (s *session) leaseAfter(published int64) int64 { return published + s.ttl.Milliseconds()*7/8 }

// append adds the operation numbered lastOp to the last batch, or to a new one if
// the last batch is full or was published.
func (s *session) append(op *proto.Op) {
	n := len(s.unconfirmed)
	if n == s.published || len(s.unconfirmed[n-1].ops)+proto.OpSizeBound(op) > maxBatch {
		b := batch{first: s.lastOp}
		if k := len(s.buffers); k > 0 {
			b.ops, s.buffers = s.buffers[k-1], s.buffers[:k-1]
		}
		s.unconfirmed = append(s.unconfirmed, b)
		n++
	}

	b := &s.unconfirmed[n-1]
	before := len(b.ops)
	b.ops = proto.AppendOp(b.ops, op)
	b.n++
	s.unconfirmedBytes += len(b.ops) - before
}

// confirm drops the batches whose operations the ledger has all applied.
func (s *session) confirm(applied uint64, now int64) {
	if applied <= s.applied {
		return
	}
	s.applied, s.progressAt, s.resends = applied, now, 0

	n := 0
	for n < len(s.unconfirmed) && s.unconfirmed[n].first+s.unconfirmed[n].n-1 <= applied {
		ops := s.unconfirmed[n].ops
		s.unconfirmedBytes -= len(ops)
		if len(s.buffers) < maxBuffers && cap(ops) <= 2*maxBatch {
			s.buffers = append(s.buffers, ops[:0])
		}
		n++
	}
	if n == 0 {
		return
	}
	clear(s.unconfirmed[:n]) // for the garbage collector
	s.unconfirmed = s.unconfirmed[n:]
	s.published = max(s.published-n, 0)
	if len(s.unconfirmed) == 0 {
		s.unconfirmed = nil
	}
}

// noteStored records that the log has the entries that were published up to a time.
func (s *session) noteStored(stamp uint64, now int64) {
	switch {
	case int64(stamp) >= s.publishedAt:
		s.awaitedSince = 0
	case stamp > s.stored:
		s.awaitedSince = now
	}
	s.stored = max(s.stored, stamp)
}

// hasUnpublished reports whether there are batches for the flusher.
func (s *session) hasUnpublished() bool { return s.published < len(s.unconfirmed) }

// resend has all unconfirmed batches published again.
func (s *session) resend() { s.published = 0 }
