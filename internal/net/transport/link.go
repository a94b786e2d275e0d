package transport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// Slots is how many commands may be in flight from one endpoint to another.
	Slots = 1 << 18

	// sendWindow is how many sends from one endpoint to another may be waiting to start.
	sendWindow = 1 << 14

	// maxBatch is the size of a message, in bytes, after which a new one begins.
	maxBatch = 64 << 10

	// maxInline is the size in bytes up to which a message fits into the empty buffer of any socket.
	maxInline = 4 << 10

	// maxBuffered is how many bytes may wait for one destination.
	maxBuffered = 64 << 20

	// slotRetention is how long the source keeps a slot after the destination's session is over, and
	// how long the destination keeps an outcome without a result.
	slotRetention = 10 * time.Minute

	// resultRetention is how long the destination keeps an outcome with a result.
	resultRetention = time.Minute
)

// Receiver receives the outcome of a command. Report may be called more than once: first with
// unknown, then with the actual outcome, marked Late. It usually runs on the connection's goroutine
// and must not block. The receiver may keep the payload.
type Receiver interface{ Report(r wire.Report) }

// Ref names a command in flight.
type Ref struct {
	slot uint32
	gen  uint64
}

// slot is the source's record of one command in flight; see the package comment.
type slot struct {
	gen             uint64
	receiver        Receiver // nil: the caller has given up
	sentAt          int64    // when the command, or else its first cancel, was sent; ns since 1970
	deadline        int64    // when to report unknown; 0: never, or already reported
	message         uint32   // number of the message that carried the command; 0: not tracked
	asks            uint8    // how often the source has asked for the outcome
	inUse           bool
	cancelled       bool // each request for the outcome repeats the cancel
	reportedUnknown bool // a later outcome is Late
	reportedOver    bool // the end of the session was reported
}

// link is the sending side for one peer: buffered frames, the slots of commands in flight, and the
// credit for sends.
//
// Invariants, under mu:
//   - Each slot is either in use or listed in free, and used counts the former.
//   - Each command gets a new generation of its slot, so a stale report matches no command.
//   - A slot is freed when a report arrives, when its message was not delivered, or slotRetention
//     after the peer's session ended. A timeout does not free it: the outcome may still arrive.
//   - sendsCredited <= sendsIssued <= sendsCredited + sendWindow.
//
// Methods collect the receivers under mu and call them after unlocking, because a receiver may start
// commands.
type link struct {
	endpoint *Endpoint
	to       ID
	subject  string

	sendMu sync.Mutex // held from taking messages until they are sent, so that they keep their order

	mu          sync.Mutex // also guards the peer's inbox
	buf         []byte     // the message being filled; empty means none
	number      uint32     // number of that message; 0: it is not tracked
	lastNumber  uint32     // the last number given to a message
	replyPrefix string     // prefix of the reply subjects on which the server reports an undelivered message
	full        []message  // messages that wait only for the flush
	spare       [][]byte   // empty buffers to use again
	bytes       int        // of the frames in buf and full
	queued      bool       // a flush is scheduled

	slots   table[slot]
	free    []uint32 // last in, first out: few slots, used often
	used    int
	endedAt int64 // when the peer's session ended, in ns since 1970; 0: it has not

	lastSendAt    int64 // of a kind that is not built in, in ns since 1970; 0: never
	sendsIssued   uint64
	sendsCredited uint64        // sends that the peer has started
	credit        chan struct{} // buffer of 1: wakes one blocked Send, which wakes the next

	direct directState

	key atomic.Pointer[seal.Key] // of the last sealed message in either direction; see sealingKey

	load atomic.Int64 // used slots, for balancing

	// doubtedAt is when the peer last refused a command or missed a timeout, in ns since 1970. It is 0
	// if the peer has reported another outcome since.
	doubtedAt atomic.Int64
}

const (
	// doubtDuration is how long a peer stays in doubt if it sends no further report.
	doubtDuration = 5 * time.Second

	// doubtPenalty is what Load adds for a peer in doubt. It exceeds any real load.
	doubtPenalty = 1 << 24
)

// updateDoubt puts the peer in doubt if it refused a command, and clears the doubt otherwise. A peer
// that refuses commands is leaving or overloaded, so other peers are a better choice.
func (l *link) updateDoubt(r wire.Outcome, now int64) {
	if r == wire.NeverRan {
		l.doubtedAt.Store(now)
	} else if l.doubtedAt.Load() != 0 {
		l.doubtedAt.Store(0)
	}
}

// sendControl buffers the small frame that f appends. It drops the frame if the buffer is full; a
// source that misses an outcome asks again.
func (l *link) sendControl(size int, f func(b []byte) []byte) {
	l.mu.Lock()
	if l.bytes+size > maxBuffered {
		l.mu.Unlock()
		return
	}
	l.appendFrameAndUnlock(size, f)
}

// sendAlways is sendControl for credits and first cancels, which must not wait for a repetition. The
// window and the slots bound their number.
func (l *link) sendAlways(size int, f func(b []byte) []byte) {
	l.mu.Lock()
	l.appendFrameAndUnlock(size, f)
}

func (l *link) appendFrameAndUnlock(size int, f func(b []byte) []byte) {
	l.reserveLocked(size)
	n := len(l.buf)
	l.buf = f(l.buf)
	l.bytes += len(l.buf) - n
	l.scheduleFlushAndUnlock()
}

// reserveLocked prepares buf for a frame of size bytes. It starts a new message if there is none, or
// if the current one would exceed maxBatch.
func (l *link) reserveLocked(size int) {
	if len(l.buf) > 0 && len(l.buf)+size > maxBatch {
		l.full = append(l.full, message{l.buf, l.number})
		l.buf, l.number = nil, 0
	}

	if len(l.buf) == 0 {
		if n := len(l.spare); n > 0 {
			l.buf, l.spare = l.spare[n-1], l.spare[:n-1]
		} else {
			l.buf = make([]byte, 0, 4096)
		}
		l.buf = append(l.buf[:0], l.endpoint.header...)
	}
}

// scheduleFlushAndUnlock unlocks mu and wakes the goroutine that sends the link's messages, unless
// that was done already.
func (l *link) scheduleFlushAndUnlock() {
	first, path := !l.queued, l.direct.sending
	l.queued = true
	l.mu.Unlock()

	switch {
	case !first:
	case path != nil:
		path.wakeWriter()
	default:
		l.endpoint.markDirty(l)
	}
}

// sendAndUnlock is scheduleFlushAndUnlock after a command or a report. If that is the only one in
// flight, no other frame is likely to join it. It is then written to a direct connection at once,
// which saves waking another goroutine.
func (l *link) sendAndUnlock(alone bool) {
	path := l.direct.sending
	if !alone || path == nil || l.queued || l.bytes > maxInline || !l.sendMu.TryLock() {
		l.scheduleFlushAndUnlock()
		return
	}

	// With unconfirmed messages the socket's buffer may be full, and callers must not block.
	if path.stream.Unconfirmed() || path.ctx.Err() != nil {
		l.sendMu.Unlock()
		l.scheduleFlushAndUnlock()
		return
	}
	path.writeAndUnlock()
}

// takeLocked removes all buffered messages. last is empty if there are none.
func (l *link) takeLocked() (full []message, last message) {
	full, last = l.full, message{l.buf, l.number}
	l.full, l.buf, l.number, l.bytes, l.queued = nil, nil, 0, 0, false
	return full, last
}

// flush publishes all buffered messages, unless a direct connection has taken over meanwhile.
func (l *link) flush() {
	if !l.sendMu.TryLock() {
		if l.sendsDirectly() { // its writer may hold sendMu for long, and would delay all other links
			return
		}
		l.sendMu.Lock()
	}
	defer l.sendMu.Unlock()

	l.mu.Lock()
	if l.direct.sending != nil {
		l.mu.Unlock()
		return
	}
	full, last := l.takeLocked()
	l.countPublishedLocked(len(full) + 1)
	l.mu.Unlock()

	l.publishAll(full, last)
}

func (l *link) publishAll(full []message, last message) {
	for _, m := range full {
		l.publish(m)
	}
	if len(last.data) > 0 {
		l.publish(last)
	}
}

// maxSpare is how many empty buffers of at most twice maxBatch are kept.
const maxSpare = 4

// recycleBuffer keeps the buffer of a published message for reuse.
func (l *link) recycleBuffer(b []byte) {
	if cap(b) > 2*maxBatch || cap(b) > maxInline && l.endpoint.cfg.ID == Hub { // the hub sends each node one large view
		return
	}

	l.mu.Lock()
	if l.endedAt == 0 && len(l.spare) < maxSpare {
		l.spare = append(l.spare, b[:0])
	}
	l.mu.Unlock()
}

// occupyLocked occupies a slot for a command of size bytes, and leaves at least reserve slots free.
// With a reserve of 0, the command may also exceed maxBuffered.
func (l *link) occupyLocked(r Receiver, now, deadline int64, reserve, size int) (Ref, error) {
	if l.endedAt != 0 {
		return Ref{}, ErrOver
	}
	if l.used >= Slots-reserve || l.bytes+size > maxBuffered && reserve > 0 {
		l.endpoint.Counters.Overloaded.Add(1)
		return Ref{}, ErrOverloaded
	}

	var i uint32
	if n := len(l.free); n > 0 {
		i = l.free[n-1]
		l.free = l.free[:n-1]
	} else {
		i = l.slots.length
		l.slots.add()
	}

	s := l.slots.at(i)
	*s = slot{gen: s.gen + 1, receiver: r, sentAt: now, deadline: deadline, inUse: true}
	l.used++
	l.load.Store(int64(l.used))
	return Ref{i, s.gen}, nil
}

// releaseLocked frees the slot of a command whose report has arrived. It returns the receiver, if
// any, and whether unknown was reported before.
func (l *link) releaseLocked(ref Ref) (to Receiver, late bool) {
	s := l.findLocked(ref)
	if s == nil {
		return nil, false
	}
	to, late = s.receiver, s.reportedUnknown
	l.freeLocked(ref.slot)
	return to, late
}

func (l *link) freeLocked(i uint32) {
	s := l.slots.at(i)
	s.inUse, s.receiver = false, nil
	l.free = append(l.free, i)
	l.used--
	l.load.Store(int64(l.used))
}

// findLocked returns the slot of a command, or nil if the command is no longer in flight.
func (l *link) findLocked(ref Ref) *slot {
	if ref.slot >= l.slots.length {
		return nil
	}
	if s := l.slots.at(ref.slot); s.inUse && s.gen == ref.gen {
		return s
	}
	return nil
}

// cancel asks the peer to stop a command. The frame may be lost with a connection, so sweep repeats
// it until the outcome has arrived.
func (l *link) cancel(ref Ref, now int64) {
	l.mu.Lock()
	if s := l.findLocked(ref); s != nil && !s.cancelled {
		// An old command is asked for only every 30 s, so its intervals begin again.
		s.cancelled, s.sentAt, s.asks = true, now, 0
	}
	l.mu.Unlock()

	l.sendAlways(32, func(b []byte) []byte { return wire.AppendSlot(b, wire.TCancel, ref.slot, ref.gen) })
}

// sweep asks for overdue outcomes, repeats the cancels of those commands, reports timeouts, and frees
// the slots of a peer whose session ended long ago. With askAll, every outstanding outcome is overdue.
func (l *link) sweep(now int64, askAll bool) {
	var timedOut, over []Receiver
	var asks table[Ref]
	var cancels []Ref
	l.mu.Lock()
	if l.used > 0 {
		for i := range l.slots.length {
			s := l.slots.at(i)
			if !s.inUse {
				continue
			}

			if l.endedAt != 0 {
				if !s.reportedOver && now-l.endedAt >= int64(time.Second) { // see PeerLeft
					s.deadline, s.reportedUnknown, s.reportedOver = 0, true, true
					if s.receiver != nil {
						over = append(over, s.receiver)
					}
				}
				if now-l.endedAt > int64(slotRetention) {
					l.freeLocked(i)
				}
				continue
			}

			if s.deadline != 0 && now >= s.deadline {
				s.deadline, s.reportedUnknown = 0, true
				l.doubtedAt.Store(now)
				if s.receiver != nil {
					timedOut = append(timedOut, s.receiver)
				}
			}

			if askAll || now-s.sentAt > askAfter(s.asks) {
				if s.asks < 200 {
					s.asks++
				}
				*asks.add() = Ref{i, s.gen}
				if s.cancelled {
					cancels = append(cancels, Ref{i, s.gen})
				}
			}
		}
	}
	l.mu.Unlock()

	for _, r := range cancels {
		l.sendControl(32, func(b []byte) []byte { return wire.AppendSlot(b, wire.TCancel, r.slot, r.gen) })
	}
	for i := range asks.length {
		r := asks.at(i)
		l.sendControl(32, func(b []byte) []byte { return wire.AppendSlot(b, wire.TAsk, r.slot, r.gen) })
	}
	for _, r := range timedOut {
		l.endpoint.Counters.TimedOut.Add(1)
		r.Report(wire.Report{})
	}
	for _, r := range over {
		l.endpoint.Counters.PeerEnded.Add(1)
		r.Report(wire.Report{Over: true})
	}
}

// askAfter is the age in ns at which a slot is asked for the (n+1)th time:
// 1 s, 3 s, 7 s, 15 s, 31 s, then every 30 s.
func askAfter(n uint8) int64 {
	if n < 5 {
		return int64(time.Second) * (2<<n - 1)
	}
	return int64(time.Second) * (31 + 30*(int64(n)-4))
}

// endSession refuses new commands, and reports those in flight as unknown and Over. Their slots stay
// occupied for slotRetention, so that late outcomes are still delivered.
func (l *link) endSession(now int64) {
	var receivers []Receiver
	l.mu.Lock()
	if l.endedAt == 0 {
		l.endedAt = now
	}
	l.doubtedAt.Store(now) // for callers whose view still lists the peer
	l.spare = nil          // the peer may never come back

	for i := range l.slots.length {
		if s := l.slots.at(i); s.inUse && !s.reportedOver {
			s.deadline, s.reportedUnknown, s.reportedOver = 0, true, true
			if s.receiver != nil {
				receivers = append(receivers, s.receiver)
			}
		}
	}
	l.mu.Unlock()

	l.wakeSenders()
	for _, r := range receivers {
		l.endpoint.Counters.PeerEnded.Add(1)
		r.Report(wire.Report{Over: true})
	}
}

// refuseCommands refuses new commands, and leaves those in flight to sweep.
func (l *link) refuseCommands(now int64) {
	l.mu.Lock()
	if l.endedAt == 0 {
		l.endedAt = now
	}
	l.mu.Unlock()
	l.wakeSenders()
}

// handleCredit records how many sends the peer has started.
func (l *link) handleCredit(count uint64) {
	l.mu.Lock()
	if count > l.sendsCredited && count <= l.sendsIssued {
		l.sendsCredited = count
	}
	l.mu.Unlock()
	l.wakeSenders()
}

// resetCredit reopens the whole window after a reconnection: lost sends would never be credited.
func (l *link) resetCredit() {
	l.mu.Lock()
	l.sendsCredited = l.sendsIssued
	l.mu.Unlock()
	l.wakeSenders()
}

func (l *link) wakeSenders() {
	select {
	case l.credit <- struct{}{}:
	default:
	}
}
