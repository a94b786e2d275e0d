package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
)

// outbox holds the numbered outputs of one session until the session acknowledges them.
//
// Where chunks end differs between replicas, because the writer seals one in each round, and a snapshot does too.
// So ack drops single outputs, and size is the same at every replica.
type outbox struct {
	chunks   []chunk // full ones, oldest first
	cur      chunk   // being filled
	last     uint64  // number of the last output ever appended
	size     int     // bytes of the unacknowledged outputs
	next     int     // index of the first chunk that Cut has not taken
	inFlight int     // bytes of the chunks before next
	chunkCap int     // capacity of a new chunk: a bit more than the last one had
	held     bool    // a snapshot refers to chunks, so ack must not clear them
	pressure
}

// chunk holds the encoded outputs first … first+n-1.
type chunk struct {
	first uint64
	n     uint64
	bytes []byte

	deferred uint64 // how many of them may wait; not stored
}

func (c *chunk) end() uint64 { return c.first + c.n - 1 }

const (
	maxChunk    = 48 << 10 // bytes of outputs at which a frame is full; the last output may exceed it
	maxInFlight = 8 << 20  // bytes in flight to a session: far below where NATS closes a slow connection
)

// The bounds of an outbox, in unacknowledged bytes. outbox_pressure.go says what happens at each.
const (
	leaseWindow = work.LeaseWindow
	maxAnswers  = 16 << 20 // above leaseWindow and the largest lease together
	maxBehind   = 32 << 20
	maxBacklog  = 48 << 20
	maxOutbox   = 64 << 20 // below proto.LevelChecks, the session ends
)

// add adds an output, and returns its encoding.
func (o *outbox) add(out *proto.Output) (encoded []byte) {
	o.last++
	if o.cur.n == 0 {
		o.cur.first = o.last
		o.cur.bytes = make([]byte, 0, max(o.chunkCap, len(out.Val)+len(out.Val)/64)) // with room for the head of a large output
	}

	n := len(o.cur.bytes)
	o.cur.bytes = proto.AppendOutput(o.cur.bytes, out)
	o.cur.n++
	o.size += len(o.cur.bytes) - n
	encoded = o.cur.bytes[n:]
	if len(o.cur.bytes) >= maxChunk {
		o.seal()
	}
	return encoded
}

// seal ends the chunk that is being filled: its bytes are not touched again.
func (o *outbox) seal() {
	if o.cur.n > 0 {
		o.chunks = append(o.chunks, o.cur)
		o.chunkCap = min(len(o.cur.bytes)+len(o.cur.bytes)/4, maxChunk)
		o.cur = chunk{}
	}
}

// ack drops the outputs that are numbered n or lower.
func (o *outbox) ack(n uint64) {
	before := o.size
	o.dropChunks(n)
	o.trimFirstChunk(n)
	if o.size < before {
		o.stalledSince = 0
	}
}

// dropChunks drops the chunks whose outputs are all numbered n or lower.
func (o *outbox) dropChunks(n uint64) {
	i := 0
	for i < len(o.chunks) && o.chunks[i].end() <= n {
		o.size -= len(o.chunks[i].bytes)
		if i < o.next {
			o.inFlight -= len(o.chunks[i].bytes)
		}
		i++
	}

	o.next = max(o.next-i, 0)
	if i > 0 {
		if !o.held {
			clear(o.chunks[:i])
		}
		o.chunks = o.chunks[i:]
	}

	if o.cur.n > 0 && o.cur.end() <= n {
		o.size -= len(o.cur.bytes)
		o.cur = chunk{}
	}
	if len(o.chunks) == 0 {
		o.chunks = nil
	}
}

// trimFirstChunk drops the outputs up to the number n from the first chunk, which also has later ones.
func (o *outbox) trimFirstChunk(n uint64) {
	if len(o.chunks) == 0 {
		o.size -= o.cur.trim(n)
		return
	}
	if o.chunks[0].first > n {
		return
	}

	if o.held {
		o.chunks, o.held = slices.Clone(o.chunks), false
	}
	dropped := o.chunks[0].trim(n)
	o.size -= dropped
	if o.next > 0 {
		o.inFlight -= dropped
	}
}

// trim drops the outputs up to the number n, which is below the chunk's end, and returns their size.
func (c *chunk) trim(n uint64) (dropped int) {
	if c.n == 0 || c.first > n {
		return 0
	}

	count := n + 1 - c.first
	rest := proto.SkipOutputs(c.bytes, count)
	dropped = len(c.bytes) - len(rest)
	c.first, c.n, c.bytes = n+1, c.n-count, rest
	c.deferred = min(c.deferred, c.n)
	return dropped
}

// hold returns the current chunks for a snapshot. They stay unchanged until release.
func (o *outbox) hold() []chunk {
	o.seal()
	o.held = len(o.chunks) > 0
	return o.chunks
}

// release ends what hold began, and forgets what the session has acknowledged since.
func (o *outbox) release(held []chunk) {
	o.held = false
	for i := range held {
		if len(o.chunks) > 0 && held[i].end() >= o.chunks[0].first {
			return
		}
		held[i] = chunk{}
	}
}

// takeUnsent returns the next chunks to send, up to about maxInFlight unacknowledged bytes. The
// rest follow when the session has acknowledged some.
func (o *outbox) takeUnsent() []chunk {
	o.seal()
	first := o.next
	for o.next < len(o.chunks) && o.inFlight < maxInFlight {
		o.inFlight += len(o.chunks[o.next].bytes)
		o.next++
	}
	return o.chunks[first:o.next]
}

// mayWait reports whether all unsent outputs are deferred, and fill less than a chunk.
func (o *outbox) mayWait() bool { return o.next == len(o.chunks) && o.cur.deferred == o.cur.n }

// rewind makes takeUnsent start over at the first unacknowledged chunk.
func (o *outbox) rewind() { o.next, o.inFlight = 0, 0 }

// firstUnsent returns the number of the first output that takeUnsent has not returned.
func (o *outbox) firstUnsent() uint64 {
	if o.next < len(o.chunks) {
		return o.chunks[o.next].first
	}
	return o.last + 1
}
