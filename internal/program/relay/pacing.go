package relay

import (
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// Sizes in bytes.
	leastPace = 64 << 10
	firstPace = 256 << 10
	probeSize = leastPace / 4 // after so many, a write asks for an answer

	queueTarget = 15 * time.Millisecond
	paceExpiry  = time.Second // a limit that has not been tested for so long says nothing about the hub
)

// A pacer limits the bytes that are on their way to the hub, so that they queue for about queueTarget.
//
// Credit alone bounds only the hub's memory. The hub applies entries in the order of their arrival, so its
// other users would wait behind a whole window of each process. A small fixed limit would make a distant
// hub slow. Like LEDBAT (RFC 6817), the pacer takes what a round trip exceeds the shortest one by for the
// time spent in queues.
type pacer struct {
	limit      int // of unanswered
	unanswered int // bytes that answered probes do not cover
	unprobed   int // bytes since the last probe; less than probeSize

	shortest   time.Duration // round trip; zero before the first
	answeredAt time.Time
}

func (p *pacer) isFull() bool { return p.unanswered >= p.limit }

// writeSize returns the most bytes for one write. Two are under way, so the hub does not run dry.
func (p *pacer) writeSize() int { return min(p.limit/2, program.MaxChunk) }

// recordWrite returns the number of bytes for which the write is to ask for an answer, or zero.
func (p *pacer) recordWrite(size int) (probed int) {
	p.unanswered += size
	if p.unprobed += size; p.unprobed >= probeSize {
		probed, p.unprobed = p.unprobed, 0
		if time.Since(p.answeredAt) > paceExpiry {
			p.limit = min(p.limit, firstPace)
		}
	}
	return probed
}

// recordAnswer adjusts the limit. Within one round trip it can halve, or grow by half.
func (p *pacer) recordAnswer(probed int, roundTrip time.Duration) {
	if p.shortest == 0 || roundTrip < p.shortest {
		p.shortest = max(roundTrip, 1)
	}

	switch queued := roundTrip - p.shortest; {
	case queued > queueTarget:
		p.limit = max(p.limit-probed/2, leastPace)
	case queued < queueTarget/2 && p.unanswered > p.limit/2:
		p.limit = min(p.limit+probed/2, program.Window)
	}
	p.unanswered -= probed
	p.answeredAt = time.Now()
}

// probe is a ledger.Receiver that passes the answer to a write on to the pacer.
type probe struct {
	process *Process
	size    int
	sent    time.Time
}

// Output implements ledger.Receiver.
func (r *probe) Output(*proto.Output) bool {
	r.process.update(func() { r.process.pacer.recordAnswer(r.size, time.Since(r.sent)) })
	return true
}

// Lost implements ledger.Receiver. The sink disconnects the process.
func (*probe) Lost() {}

const firstChunks = 2

// A fetchPacer does for fetches what a pacer does for writes.
type fetchPacer struct {
	chunks   byte // that one operation may ask for
	shortest time.Duration
}

func (p *fetchPacer) recordAnswer(chunks byte, roundTrip time.Duration) {
	if p.shortest == 0 || roundTrip < p.shortest {
		p.shortest = max(roundTrip, 1)
	}

	// The round trip includes the transfer of this answer and of those before it, so the target is twice that
	// of writes. Operations that began before the last change say nothing about the present size.
	switch queued := roundTrip - p.shortest; {
	case queued > 2*queueTarget && chunks <= p.chunks:
		p.chunks = max(p.chunks/2, 1)
	case queued < queueTarget && chunks == p.chunks:
		p.chunks = min(p.chunks+1, protocol.MostChunks)
	}
}
