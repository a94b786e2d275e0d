package member

// This file carries out a select that has a shared channel. A plain send or receive is a select
// with one case.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A selection is one execution of a select. Its cases may point into the goroutine's stack, so
// nothing of it may be stored on the heap.
type selection struct {
	cases []runtime.DGCase // the sends first
	sends int
	block bool

	waited  bool // the lock was released since the cases were last tried
	refused bool // it was first in a queue, and its offer came too late
	chosen  int
	closed  bool
}

// aboutToSelect is set while the holder of the lock is queued and not yet in its native select.
var aboutToSelect bool

func (upperHalf) Select(cases []runtime.DGCase, sends int, block bool) (chosen int, received, closed bool) {
	s := selection{cases: cases, sends: sends, block: block, chosen: -1}
	lock()
	for i := 0; hasChannelStandIns && i < len(cases); i++ {
		refuseStandIn(cases[i].Channel)
	}
	s.run()
	advanceHorizon()
	unlock()
	return s.chosen, s.chosen >= sends && !s.closed, s.closed && s.chosen < sends
}

func (s *selection) run() {
	var small [8]int
	order := small[:0]
	for i, c := range s.cases {
		if c.Channel != nil {
			order = append(order, i)
			other := runtime.DGRandom(len(order))
			order[other], order[len(order)-1] = i, order[other]
		}
	}

	// A case that is ready in another process must have its chance against the others and against
	// default. Without such rivals the goroutine can just wait.
	ask := len(order) > 1 || !s.block
	for {
		s.waited = false
		if s.tryAll(order, ask) || s.waited && s.tryAll(order, false) {
			return
		}
		if s.block && s.wait(order, false) || !s.block && !s.seemsReady(order) {
			return
		}
	}
}

// seemsReady reports whether a case has become ready elsewhere while the others were tried.
func (s *selection) seemsReady(order []int) bool {
	for _, i := range order {
		if c := channelAt(s.cases[i].Channel); c != nil && c.meets()&s.need(i) != 0 {
			return true
		}
	}
	return false
}

// tryAll reports whether a case was chosen. With ask it may wait for answers of other processes.
func (s *selection) tryAll(order []int, ask bool) bool {
	for _, i := range order {
		c := channelAt(s.cases[i].Channel)
		if c == nil {
			if done, received, closed := runtime.DGTryPrivate(s.cases[i], i < s.sends); done {
				return s.choose(i, closed || i >= s.sends && !received)
			}
			continue
		}

		c.token.noteAttempt()
		if !s.waited && c.isTurnOfOthers(i < s.sends) && s.tryElsewhere(i, c) {
			return true
		}
		if s.tryHere(i, c) || ask && s.tryElsewhere(i, c) {
			return true
		}
	}
	return false
}

func (s *selection) choose(i int, closed bool) bool {
	s.chosen, s.closed = i, closed
	return true
}

func (s *selection) need(i int) protocol.Needs {
	if i < s.sends {
		return protocol.CanSend
	}
	return protocol.CanReceive
}

// tryHere tries a case without any other process.
func (s *selection) tryHere(i int, c *channel) bool {
	send, value := i < s.sends, s.cases[i].Element
	switch {
	case send && c.closed || c.drained():
		if !send && value != nil {
			runtime.DGZero(c.layout.typ, value)
		}
		if c.closedHere {
			runtime.DGMarkSeen() // for the reason in AcquireWord
		}
		return s.choose(i, true)

	case c.capacity == 0 && send:
		receiver := c.receivers.claimIf(true)
		if receiver == nil {
			return false
		}
		c.copyValue(receiver.value, value)
		receiver.complete(transferred)
		c.noteMeeting()

	case c.capacity == 0:
		sender := c.senders.claimIf(true)
		if sender == nil {
			return false
		}
		c.copyValue(value, sender.value)
		sender.complete(transferred)
		c.noteMeeting()

	case c.token.held < mayWrite || c.meets()&s.need(i) == 0:
		return false

	default:
		if send {
			c.put(value)
		} else {
			c.take(value)
		}
		c.token.yieldToRivals()
		c.serveWaiters()
		c.token.noteUse()
	}
	runtime.DGMarkSeen()
	return s.choose(i, false)
}

// tryElsewhere tries a case that may be ready in another process.
func (s *selection) tryElsewhere(i int, c *channel) bool {
	// To choose default, the copy of the channel must be up to date. Otherwise two processes could
	// each miss what the other has just done.
	if !s.block && c.meets()&s.need(i) == 0 && s.tryWithToken(i, c, mayRead, 0) {
		return true
	}
	if c.capacity > 0 {
		return c.meets()&s.need(i) != 0 && s.tryWithToken(i, c, mayWrite, protocol.Always)
	}

	partners := &c.remoteSenders
	if i < s.sends {
		partners = &c.remoteReceivers
	}
	for len(*partners) > 0 && (!s.block || i >= s.sends || c.worthOffering()) {
		if s.wait([]int{i}, true) || s.tryHere(i, c) {
			return true
		}
	}
	return false
}

func (s *selection) tryWithToken(i int, c *channel, r right, needs protocol.Needs) bool {
	if !c.token.acquire(r, needs) {
		return false
	}
	s.waited = true
	c.token.noteUse()
	return s.tryHere(i, c)
}

// wait waits for one of some cases, none of which is ready here. It reports whether one was chosen.
func (s *selection) wait(indices []int, visiting bool) bool {
	s.waited = true
	w := &waiter{task: currentTask(), visiting: visiting, alsoReceives: s.sends < len(s.cases), cases: make([]waitingCase, 0, len(indices))}
	for _, i := range indices {
		if c := channelAt(s.cases[i].Channel); c != nil {
			w.cases = append(w.cases, waitingCase{waiter: w, channel: c, index: i, value: c.newValue()})
			s.enqueue(&w.cases[len(w.cases)-1])
		}
	}

	if len(w.cases) == len(indices) {
		park(&w.semaphore)
	} else if claimed, chosen := s.waitWithPrivate(w); !claimed {
		return chosen
	}

	i, c := w.chosen.index, w.chosen.channel
	switch w.outcome {
	case tryAgain:
		s.refused = s.refused || !visiting
		return false
	case foundClosed:
		return s.tryHere(i, c)
	}
	if i >= s.sends {
		c.copyValue(s.cases[i].Element, w.chosen.value)
	}
	timedToken = c.token
	return s.choose(i, false)
}

func (s *selection) enqueue(w *waitingCase) {
	c, send := w.channel, w.index < s.sends
	if send {
		c.copyValue(w.value, s.cases[w.index].Element)
		c.senders.add(w, s.refused)
	} else {
		c.receivers.add(w, false)
	}

	if c.capacity == 0 {
		c.noteWaiter(send)
	} else if c.token.held < mayWrite {
		c.token.want()
	}
}

// waitWithPrivate waits in a native select, and reports whether a shared case has claimed the
// waiter, or else whether a private case was chosen.
func (s *selection) waitWithPrivate(w *waiter) (claimed, chosen bool) {
	w.proxy = make(chan struct{})
	native := make([]runtime.DGCase, len(s.cases)+1)
	native[len(s.cases)].Channel = *(*unsafe.Pointer)(unsafe.Pointer(&w.proxy))
	for i, c := range s.cases {
		if c.Channel == nil || channelAt(c.Channel) != nil {
			continue
		}
		element, _, _, _ := runtime.DGDescribeChannel(c.Channel)
		native[i] = runtime.DGCase{Channel: c.Channel, Element: runtime.DGNew(element, element.Size())}
		if i < s.sends {
			runtime.DGCopy(element, native[i].Element, c.Element, 1)
		}
	}

	if schedule.now {
		aboutToSelect = true
		service(false)
		aboutToSelect, schedule.now = false, false
	}
	releaseToWait()
	i, received := runtime.DGSelectPrivate(native, s.sends, &w.parked)
	if i == len(s.cases) {
		runtime.DGPark(&w.semaphore)
		lock()
		return true, false
	}
	lock()
	w.leaveQueues()

	// A channel that seems closed may have become shared.
	if i < 0 || i >= s.sends && !received && channelAt(native[i].Channel) != nil {
		return false, false
	}
	if element, _, _, _ := runtime.DGDescribeChannel(native[i].Channel); i >= s.sends && s.cases[i].Element != nil {
		runtime.DGCopy(element, s.cases[i].Element, native[i].Element, 1)
	}
	return false, s.choose(i, i >= s.sends && !received)
}
