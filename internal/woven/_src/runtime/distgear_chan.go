package runtime

// This file passes operations on shared channels to the upper half. When a channel becomes shared,
// the native one is closed: every native operation that waits or is under way then ends, sees that
// the channel is shared, and starts again.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// DGCase is a case of a select statement, laid out like scase.
type DGCase struct{ Channel, Element unsafe.Pointer }

var _ [unsafe.Sizeof(scase{})]byte = [unsafe.Sizeof(DGCase{})]byte{}

func makechan(t *chantype, size int) *hchan {
	c := makechanNative(t, size)
	*dgTagAt(uintptr(unsafe.Pointer(c))) = dgTagFor(DGChannelType())
	dgNoteMaker(c)
	getg().dg.progress.noteMade(c)
	if DGOwnsShutdown && dgIsOfExchange(sys.GetCallerPC()) {
		c.dgKind = dgOfExchange
	}
	return c
}

// DGChannelType returns the type that DGFind reports for every channel.
func DGChannelType() *abi.Type { return abi.TypeFor[hchan]() }

// DGChannelIndex returns the index of a shared channel, and 0 for a private one or nil.
func DGChannelIndex(channel unsafe.Pointer) uint32 {
	if channel == nil {
		return 0
	}
	return atomic.Load(&(*hchan)(channel).dgShared)
}

func (c *hchan) dgIsShared() bool { return DGChannelIndex(unsafe.Pointer(c)) != 0 }

// dgAfterCases is dgAfterWord for a send, a receive or a select.
func dgAfterCases(cases []scase) {
	if dgAnyShared(cases) && dgCanBlock() {
		DGUpper.Passed(nil)
	}
}

// DGDescribeChannel returns what never changes about a channel.
func DGDescribeChannel(channel unsafe.Pointer) (element *abi.Type, capacity int, ofTimer, inBubble bool) {
	c := (*hchan)(channel)
	return c.elemtype, int(c.dataqsiz), c.dgOfTimer, c.bubble != nil
}

// dgNoteTimer marks the channel of a timer, which Go does not for modules older than 1.23.
func dgNoteTimer(when, period int64, argument any) {
	if e := efaceOf(&argument); e._type != nil && e._type.Kind() == abi.Chan {
		c := (*hchan)(e.data)
		c.dgOfTimer, c.dgKind = true, 0
		if DGOwnsShutdown && period == 0 && when < dgShutdown.clock.Load()+DGLongestWork {
			c.dgKind = dgFiresSoon
		}
	}
}

// DGNewChannel returns a channel without a buffer of its own, for DGTakeChannel.
func DGNewChannel(element *abi.Type, capacity int) unsafe.Pointer {
	c := new(hchan)
	c.elemtype, c.dataqsiz = element, uint(capacity)
	return unsafe.Pointer(c)
}

// DGTakeChannel makes a channel shared, and returns the n values that it held.
func DGTakeChannel(channel unsafe.Pointer, index uint32) (values unsafe.Pointer, n int, closed bool) {
	c := (*hchan)(channel)
	lock(&c.lock)
	n = int(c.qcount)
	closed = c.closed != 0

	// The index comes first: an operation that finds the channel closed, without its lock, must
	// also find it shared.
	atomic.Store(&c.dgShared, index)
	atomic.Store(&c.closed, 1)
	c.qcount = 0

	// Wake all waiting goroutines as close does. The type of elem differs between releases of Go.
	var waiting gQueue
	var blank sudog
	for _, queue := range [...]*waitq{&c.recvq, &c.sendq} {
		for sg := queue.dequeue(); sg != nil; sg = queue.dequeue() {
			sg.elem = blank.elem
			sg.success = false
			sg.g.param = unsafe.Pointer(sg)
			waiting.pushBack(sg.g)
		}
	}
	unlock(&c.lock)
	for !waiting.empty() {
		goready(waiting.pop(), 2)
	}

	// No native operation uses the buffer any more, so the values can move without the lock.
	values = newarray(c.elemtype, n)
	for i := range uint(n) {
		place := chanbuf(c, (c.recvx+i)%c.dataqsiz)
		typedmemmove(c.elemtype, add(values, uintptr(i)*c.elemtype.Size_), place)
		typedmemclr(c.elemtype, place)
	}
	c.dgBuffer = values
	return values, n, closed
}

// DGReadChannel returns a copy of the n values in a private channel that no other goroutine uses.
func DGReadChannel(channel unsafe.Pointer) (values unsafe.Pointer, n int, closed bool) {
	c := (*hchan)(channel)
	n = int(c.qcount)
	values = newarray(c.elemtype, n)
	for i := uint(0); i < uint(n) && c.elemsize > 0; i++ {
		typedmemmove(c.elemtype, add(values, uintptr(i)*c.elemtype.Size_), chanbuf(c, (c.recvx+i)%c.dataqsiz))
	}
	return values, n, c.closed != 0
}

// DGMakeChannel returns a private channel.
func DGMakeChannel(element *abi.Type, capacity int) unsafe.Pointer {
	return unsafe.Pointer(makechan(&chantype{Elem: element}, capacity))
}

// DGFillChannel gives a new private channel what DGReadChannel has returned.
func DGFillChannel(channel, values unsafe.Pointer, n int, closed bool) {
	c := (*hchan)(channel)
	if n > 0 {
		DGCopy(c.elemtype, c.buf, values, n)
		c.qcount, c.sendx = uint(n), uint(n)%c.dataqsiz
	}
	c.closed = uint32(bool2int(closed))
}

// DGKeepBuffer lets a survey find the values of a shared channel. The collector skips this pointer
// in a channel whose values have none.
func DGKeepBuffer(channel, values unsafe.Pointer) { (*hchan)(channel).dgBuffer = values }

// dgFoundClosed replaces the panic of a native operation, since the channel may only have become shared.
func dgFoundClosed() { getg().dg.foundClosed = true }

// dgWouldHavePanicked reports whether the last native operation has called dgFoundClosed.
func dgWouldHavePanicked() (closed bool) {
	gp := getg()
	closed = gp.dg.foundClosed
	gp.dg.foundClosed = false
	return closed
}

func dgPanicSendClosed() {
	dgAfterChannels(nil, false)
	panic(plainError("send on closed channel"))
}

func dgSelectShared(cases *scase, n, sends int, block bool) (chosen int, received bool) {
	chosen, received, closed := DGUpper.Select(unsafe.Slice((*DGCase)(noescape(unsafe.Pointer(cases))), n), sends, block)
	if closed {
		dgPanicSendClosed()
	}
	return chosen, received
}

// dgSendBeforeReceive is a send after which the goroutine does nothing but receive from next.
func dgSendBeforeReceive(c *hchan, ep unsafe.Pointer, next *hchan) {
	getg().dg.progress.beforeReceive(next) // the checkpoint before the send may be the only one
	if DGProcess < 2 || !c.dgIsShared() || !next.dgIsShared() {
		chansend(c, ep, true, sys.GetCallerPC())
		return
	}

	dgCountMeeting(unsafe.Pointer(c))
	if closed := DGUpper.SendBeforeReceive(DGCase{unsafe.Pointer(c), noescape(ep)}, unsafe.Pointer(next)); closed {
		dgPanicSendClosed()
	}
}

func chansend(c *hchan, ep unsafe.Pointer, block bool, callerpc uintptr) (sent bool) {
	if DGSteps {
		dgBeforeChannels([]scase{{c: c}}, 1, block)
	}

	if c.dgIsShared() {
		chosen, _ := dgSelectShared(&scase{c, ep}, 1, 1, block)
		sent = chosen == 0
	} else if chansendNative(c, ep, block, callerpc) {
		sent = true
	} else {
		closed := dgWouldHavePanicked()
		if c.dgIsShared() {
			return chansend(c, ep, block, callerpc) // it has become shared meanwhile
		}
		if closed {
			dgPanicSendClosed()
		}
	}

	if DGSteps {
		dgAfterChannels(nil, false)
	}
	if sent {
		dgCountMeeting(unsafe.Pointer(c))
	}
	if getg().dg.watchesExits {
		dgAfterCases([]scase{{c: c}})
	}
	return sent
}

func chanrecv(c *hchan, ep unsafe.Pointer, block bool) (selected, received bool) {
	getg().dg.progress.beforeReceive(c)
	if DGSteps {
		dgBeforeChannels([]scase{{c: c}}, 0, block)
	}

	// The value may go straight into a shared variable. It gets there after the operation, and
	// behind a barrier.
	gp := getg()
	mayBeShared := c != nil && ep != nil && (uintptr(ep) < gp.stack.lo || uintptr(ep) >= gp.stack.hi)
	if mayBeShared {
		gp.dg.copying = dgWrite{uintptr(ep), c.elemtype.Size_}
	}
	if mayBeShared && DGIsShared(ep) {
		value := newobject(c.elemtype)
		selected, received = chanrecv(c, value, block)
		if selected {
			reflect_typedmemmove(c.elemtype, ep, value)
		}
		return selected, received
	}

	if c.dgIsShared() {
		var chosen int
		chosen, received = dgSelectShared(&scase{c, ep}, 1, 0, block)
		selected = chosen == 0
	} else {
		selected, received = chanrecvNative(c, ep, block)
		if !received && c.dgIsShared() {
			return chanrecv(c, ep, block) // it has become shared meanwhile, and only seemed closed
		}
	}

	if mayBeShared {
		DGAfterRange(ep, c.elemtype.Size_) // it may have become shared meanwhile
	}
	if DGSteps && selected {
		dgAfterChannels(c, received)
	}
	if received {
		// A function for this would be too large to be inlined.
		if p := &getg().dg.progress; p.source == c {
			p.Holds = true
		} else if p.Pool != nil && p.source == nil {
			p.seekSource(c)
		}
		dgCountMeeting(unsafe.Pointer(c))
	}
	if getg().dg.watchesExits {
		dgAfterCases([]scase{{c: c}})
	}
	return selected, received
}

func closechan(c *hchan) {
	dgEndStep()
	if c == nil {
		panic(plainError("close of nil channel"))
	}
	if DGIsCopy {
		getg().dgPassHangUp(c)
	}
	if DGHasLearntOfSignal() {
		c.dgIsClosedByShutdown = true
	}
	if !c.dgIsShared() {
		closechanNative(c)
		if !dgWouldHavePanicked() {
			return
		}
	}

	// The native channel is closed: by the program, or because it is shared, perhaps only just.
	if c.dgIsShared() && DGUpper.Close(unsafe.Pointer(c)) {
		return
	}
	panic(plainError("close of closed channel"))
}

func chanlen(c *hchan) int {
	// The length is read first, because a channel that becomes shared is emptied.
	n := chanlenNative(c)
	if !c.dgIsShared() {
		return n
	}
	return DGUpper.Len(unsafe.Pointer(c))
}

func selectgo(cas0 *scase, order0 *uint16, pc0 *uintptr, nsends, nrecvs int, block bool) (chosen int, received bool) {
	cases := unsafe.Slice(cas0, nsends+nrecvs)
	for i := nsends; i < len(cases) && getg().dg.progress.Holds; i++ {
		getg().dg.progress.beforeReceive(cases[i].c)
	}
	if DGSteps {
		dgBeforeChannels(cases, nsends, block)
	}

	shared := dgAnyShared(cases)
	if !shared {
		chosen, received = selectgoNative(cas0, order0, pc0, nsends, nrecvs, block)
		closed := dgWouldHavePanicked()

		// A value that has passed counts. Default, or a channel that seems closed, does not count if
		// a channel has become shared meanwhile.
		sent := 0 <= chosen && chosen < nsends
		gotValue := chosen >= nsends && received
		shared = !sent && !gotValue && dgAnyShared(cases)
		if closed && !shared {
			dgPanicSendClosed()
		}
	}
	if shared {
		chosen, received = dgSelectShared(cas0, len(cases), nsends, block)
	}

	if DGSteps && chosen >= nsends {
		dgAfterChannels(cases[chosen].c, received)
	} else if DGSteps {
		dgAfterChannels(nil, false)
	}
	if chosen >= nsends && received {
		if p := &getg().dg.progress; p.source == cases[chosen].c {
			p.Holds = true
		} else if p.Pool != nil && p.source == nil {
			p.seekSource(cases[chosen].c)
		}
	}
	if chosen >= 0 {
		dgCountMeeting(unsafe.Pointer(cases[chosen].c))
	}
	if getg().dg.watchesExits {
		dgAfterCases(cases)
	}
	return chosen, received
}

// dgAnyShared looks at every channel, so that one of another process faults before a lock is held.
func dgAnyShared(cases []scase) (shared bool) {
	for i := range cases {
		shared = cases[i].c.dgIsShared() || shared
	}
	return shared
}

// DGTryPrivate tries one case with a private channel. closed means that a send would panic.
func DGTryPrivate(c DGCase, send bool) (done, received, closed bool) {
	channel, element := (*hchan)(noescape(c.Channel)), noescape(c.Element)
	if !send {
		done, received = chanrecvNative(channel, element, false)
		return done, received, false
	}
	done = chansendNative(channel, element, false, 0)
	closed = dgWouldHavePanicked()
	return done || closed, false, closed
}

// DGSelectPrivate waits for one of the cases, and returns -1 for a send that would panic. It sets
// *parked once another goroutine can tell by DGTryPrivate whether this one is still waiting.
func DGSelectPrivate(cases []DGCase, sends int, parked *uint32) (chosen int, received bool) {
	gp := getg()
	gp.dg.parked = parked
	order := make([]uint16, 2*len(cases))
	chosen, received = selectgoNative((*scase)(unsafe.Pointer(&cases[0])), &order[0], nil, sends, len(cases)-sends, true)
	dgSelectParks(gp) // a case may have been ready at once

	gp.dg.parked = nil
	gp.dg.foundClosed = false
	return chosen, received
}

// dgSelectParks is called when a native select is in the queues of all its channels.
func dgSelectParks(gp *g) {
	if gp.dg.parked != nil {
		atomic.Store(gp.dg.parked, 1)
	}
}
