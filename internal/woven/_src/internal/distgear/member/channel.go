package member

// This file is the state of a shared channel. The process with the token may change the buffer, and close
// the channel. Other holders know only how long the buffer is. Waiting goroutines are known to their own
// process only. A channel without a buffer needs the token just for closing: see rendezvous.go.

import (
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A channel is this process's copy of a shared channel, with the goroutines that wait at it here.
//
// Everything happens under the lock. Goroutines of the program come through select.go, Close and
// Len; the link's goroutine brings the token and the commits of others. A send into the buffer goes:
//
//  1. With the token and with room, the goroutine appends its value (put). Otherwise it joins
//     senders, and the process asks for the token, to come when the channel has room.
//  2. The Grant arrives. The link's goroutine performs the waiting operations (serveWaiters), so
//     the token can leave again before the goroutines have run.
//  3. A commit carries the new values, at the latest the one that releases the token (encodeBuffer).
//  4. Every other holder makes an empty place for each (applyBuffer). One that receives from the channel
//     gets the values together with the token (applyValues).
//
// These invariants hold whenever the lock is free, and channel.check tests them:
//
//   - buffer: 0 <= committed <= buffer.length <= capacity.
//   - closedHere implies closed.
//   - committed is buffer.length, unless bufferChanged is set.
//   - bufferChanged implies inChanged, and that the process is the token's writer at least until
//     its next commit.
//   - inChanged implies that the channel is in channels.changed, and that a commit is due.
//   - senders is empty if the channel is closed, and receivers if it is also drained.
//   - In the token's writer, no receiver waits while the buffer has a value, and no sender while it
//     has room.
//   - A channel with a buffer has no visitors and no offers.
//
// Go's rule, that a receiver waits only at an empty buffer, does not hold without the token.
type channel struct {
	*object
	token    *token
	capacity int

	buffer     ring
	taken      uint64 // the number of values that have left it, and so that of the first
	isTaker    bool   // the process has the values whenever it is the token's writer
	closed     bool
	closedHere bool // by a goroutine of this process

	hasEndedHere bool // see endHere

	committed     int  // the number of values at the front that the hub has
	bufferChanged bool // or closed has, since the last commit
	inChanged     bool

	senders, receivers waitQueue

	costOfSharing int64 // of the last value that a goroutine has sent here with a checkpoint

	servedSends, servedReceives int32 // of this member, that wait at home

	rendezvous
	channelUsers
}

// A channelBacklog has the channels that the process has yet to look at. A channel is in changed exactly if its inChanged
// is set, and in offering if its inOffering is.
type channelBacklog struct {
	changed  []*channel // the next commit has to encode them
	offering []*channel // makeOffers has to look at them

	refusedAt int64 // when this process last refused an offer

	record, value protocol.Writer // scratch for encodeBuffer
}

var channels channelBacklog

// takeChannel moves the state of a native channel into a shared one.
func takeChannel(o *object, index uint32) *channel {
	c := &channel{object: o, token: newToken(o, o.address), capacity: int(o.size)}
	c.token.channel = c
	c.isTaker = atHome || retirement.hasBegun || o.isOriginal() || c.capacity == 0 || c.layout.size == 0
	if c.capacity == 0 {
		table.unbuffered = append(table.unbuffered, untrace(c))
	}

	values, n, closed := runtime.DGTakeChannel(o.address, index)
	c.buffer = ring{layout: o.layout, values: values, room: n, length: n}
	c.closed = closed

	// What was written before these sends, or before the close, must be in the same commit.
	if n > 0 || closed {
		c.noteBufferChange()
		draft.again = true
	}
	return c
}

// channelAt returns nil for a private channel.
func channelAt(p unsafe.Pointer) *channel {
	if index := runtime.DGChannelIndex(p); index != 0 {
		return table.at(index).detail.(*channel)
	}
	return nil
}

func readChannel(r *protocol.Reader) *channel { return readObject(r).detail.(*channel) }

// meets returns the operations that would not wait, going by this copy of the buffer.
func (c *channel) meets() (met protocol.Needs) {
	if c.closed || c.buffer.length > 0 {
		met |= protocol.CanReceive
	}
	if c.closed || c.buffer.length < c.capacity {
		met |= protocol.CanSend
	}
	return met
}

// needs returns what the waiting goroutines want the token for.
func (c *channel) needs() (needs protocol.Needs) {
	if c.capacity > 0 && !c.receivers.empty() {
		needs |= protocol.CanReceive
	}
	if c.capacity > 0 && !c.senders.empty() {
		needs |= protocol.CanSend
	}
	return needs
}

func (c *channel) drained() bool { return c.closed && c.buffer.length == 0 }

// copyValue copies one value, unless to is nil because the receiver discards it.
func (c *channel) copyValue(to, from unsafe.Pointer) {
	if to != nil {
		runtime.DGCopy(c.layout.typ, to, from, 1)
	}
}

func (c *channel) newValue() unsafe.Pointer { return runtime.DGNew(c.layout.typ, c.layout.size) }

// push returns the place of a new last value.
func (c *channel) push() unsafe.Pointer {
	if c.buffer.length == c.buffer.room {
		c.buffer.grow()
		runtime.DGKeepBuffer(c.address, c.buffer.values)
		noteGrowth(uintptr(c.buffer.room) * c.layout.size)
	}
	c.buffer.length++
	return c.buffer.at(c.buffer.length - 1)
}

// put appends a value. The caller is the token's writer, and has seen that there is room.
func (c *channel) put(value unsafe.Pointer) {
	if !c.hasSenderHere {
		c.noteFirstPut()
	}
	c.copyValue(c.push(), value)
	c.noteBufferChange()
}

// take removes the first value. The caller is the token's writer, and has seen that there is one.
func (c *channel) take(value unsafe.Pointer) {
	require(c.isTaker, "a process receives from a channel whose values it lacks")
	c.copyValue(value, c.buffer.at(0))
	c.buffer.pop()
	c.taken++
	c.chargeSharing()
	c.committed = max(c.committed-1, 0)
	c.noteBufferChange()
}

// serveWaiters completes the operations of waiting goroutines, as far as the state allows.
func (c *channel) serveWaiters() {
	permits := c.permitsToTake()

	// Each receive may make room for a sender, and each send brings a value for a receiver.
	for c.token.held == mayWrite {
		if w := c.receivers.claimIf(c.buffer.length > 0); w != nil {
			noteChangeBy(w.waiter.holder)
			holdForTaker(c, w.waiter.holder)
			c.take(w.value)
			w.complete(transferred)
		} else if hasRoom := c.buffer.length < c.capacity && !c.closed; hasRoom && permits == 0 && !c.senders.empty() {
			c.token.release(false)
		} else if w := c.senders.claimIf(hasRoom); w != nil {
			permits--
			noteChangeBy(w.waiter.holder)
			c.put(w.value)
			w.complete(transferred)
		} else {
			break
		}
	}

	// A closed channel stays closed, so this needs no token. The senders panic when they try again.
	for w := c.senders.claimIf(c.closed); w != nil; w = c.senders.claimIf(true) {
		w.complete(tryAgain)
	}
	for w := c.receivers.claimIf(c.drained()); w != nil; w = c.receivers.claimIf(true) {
		w.complete(foundClosed)
	}
}

// permitsToTake returns how many waiting senders may go on now, or a negative number for all. A channel of empty values is a
// semaphore, and its senders are about to compute. While other processes use it too, each takes as many permits as it has idle
// processors. It always takes one, since its goroutines may depend on each other.
func (c *channel) permitsToTake() int {
	t := c.token
	isContested := t.passing || t.recall&protocol.CanSend != 0
	if c.layout.size != 0 || !isContested || t.promised || runtime.DGIsCopy {
		return -1
	}
	return max(runtime.DGIdleProcessors(), 1)
}

// Close closes a shared channel. It releases the lock while it waits for the token, which decides
// between two processes that close the channel at once.
func (upperHalf) Close(p unsafe.Pointer) (wasOpen bool) {
	lock()
	defer unlock()

	catchUp()
	awaitRelatives()
	rehearseCheckpoint()
	c := channelAt(p)
	if runtime.DGShutsDown() || c.hasEndedHere {
		return c.endHere()
	}
	c.token.acquire(mayWrite, protocol.Always)
	c.token.noteUse()
	if c.closed {
		return false
	}

	releaseStep()
	noteEffect("")
	c.closed, c.closedHere = true, true
	c.noteBufferChange()
	c.serveWaiters()

	// Goroutines that wait elsewhere learn of the close from the commit alone.
	wakeAll()
	commitForWaiters()
	checkpoint()
	return true
}

// Len returns the length of a shared channel. It releases the lock while it waits for the right to
// read, without which the copy of the buffer may be out of date.
func (upperHalf) Len(p unsafe.Pointer) int {
	lock()
	defer unlock()

	catchUp()
	refuseStandIn(p)
	if timerOfHome(p) != nil {
		return lenOfTimer(p)
	}
	c := channelAt(p)
	if c.hasEndedHere {
		return 0
	}
	if c.capacity > 0 {
		c.token.acquire(mayRead, 0)
		c.token.noteUse()
	}
	return c.buffer.length
}

func (c *channel) noteBufferChange() {
	c.bufferChanged = true
	noteChangeForGuard()
	c.noteChange()
}

// noteChange sees to it that the others learn of a change although none of them waits: a select
// with another case that is always ready would never ask.
func (c *channel) noteChange() {
	if !c.inChanged {
		c.inChanged = true
		channels.changed = append(channels.changed, c)
		commitWithin(soon)
	}
}

func (b *channelBacklog) encodeChanged() {
	wasStoring := draft.isStoring
	draft.isStoring = false
	serving.encode()
	for i := 0; i < len(b.changed); i++ { // the values may be channels, which join the list
		c := b.changed[i]
		draft.keep(c.object)
		if c.bufferChanged {
			c.encodeBuffer()
		}
		if c.capacity == 0 {
			c.encodeRendezvous()
		}
		if c.mustTellOfReceiver() {
			c.encodeWaiters()
		}

		c.committed = c.buffer.length
		c.bufferChanged, c.inChanged = false, false
		sendFullSections()
	}
	b.changed = b.changed[:0]
	draft.isStoring = wasStoring
}

// encodeBuffer sends the hub the new values, and the holders the state. It wakes no process.
func (c *channel) encodeBuffer() {
	w := &draft.channels
	for i, more := c.committed, c.capacity > 0 && c.layout.size > 0; more; more = i < c.buffer.length {
		for ; i < c.buffer.length && len(channels.record) < diff.LongRecord; i++ {
			form.EncodeValue(&channels.value, c.layout.typ, c.buffer.at(i))
			channels.record.Uint(c.taken + uint64(i))
			channels.record.Bytes(channels.value)
			channels.value = lite.Emptied(channels.value)
		}

		w.Record(protocol.RecordValues, c.id)
		w.Uint(c.taken)
		w.Bytes(channels.record)
		channels.record = lite.Emptied(channels.record)
		sendFullSections()
	}

	channels.record.Bool(c.closed)
	channels.record.Uint(c.taken)
	channels.record.Uint(uint64(c.buffer.length))
	w.Fact(c.id, factOfWhole, channels.record)
	channels.record = channels.record[:0]
}

// applyBuffer applies the latest state that encodeBuffer has sent. The hub may have left out earlier ones.
func (c *channel) applyBuffer(r *protocol.Reader) {
	closed, taken, length := r.Bool(), r.Uint(), int(r.Uint())
	for range min(taken-c.taken, uint64(c.buffer.length)) {
		c.buffer.pop()
	}
	for c.buffer.length < length {
		c.push()
	}
	c.closed, c.taken, c.committed = closed, taken, length
	c.serveWaiters()
}

// applyValues fills places of the buffer. It may be sent values that this process has put there itself.
func (c *channel) applyValues(r *protocol.Reader) {
	for len(r.Rest) > 0 {
		i, value := r.Uint()-c.taken, r.Bytes()
		if i < uint64(c.buffer.length) {
			runtime.DGZero(c.layout.typ, c.buffer.at(int(i)))
			form.DecodeValue(value, c.layout.typ, c.buffer.at(int(i)))
		}
	}
}

// becomeTaker precedes a member's first receive. If the token is here or on its way, it lacks the values,
// and becomeTaker releases the lock to wait for them.
func (c *channel) becomeTaker() {
	mustWait := c.token.held == mayWrite || c.token.askedNeeds != 0

	var w protocol.Writer
	w.Record(protocol.RecordTake, c.id)
	w.Bool(mustWait)
	commitRecordsOnly(w)
	if mustWait {
		awaitHub()
	}
	c.isTaker = true
}

// A ring is a queue of values that grows as needed. Its free places are zero.
type ring struct {
	layout              *layout
	values              unsafe.Pointer
	room, first, length int
}

func (r *ring) at(i int) unsafe.Pointer {
	i += r.first
	if i >= r.room {
		i -= r.room
	}
	return unsafe.Add(r.values, uintptr(i)*r.layout.size)
}

func (r *ring) grow() {
	grown := ring{layout: r.layout, room: 2*r.room + 1, length: r.length}
	grown.values = runtime.DGNew(r.layout.typ, uintptr(grown.room)*r.layout.size)
	for i := range r.length {
		runtime.DGCopy(r.layout.typ, grown.at(i), r.at(i), 1)
	}
	*r = grown
}

func (r *ring) pop() {
	runtime.DGZero(r.layout.typ, r.at(0))
	r.length--
	r.first++
	if r.first == r.room {
		r.first = 0
	}
}
