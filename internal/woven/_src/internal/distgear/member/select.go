package member

// This file carries out a select that has a shared channel. A plain send or receive is a select
// with one case.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A selection is one execution of a select. Only its own goroutine uses it, under the lock. The
// steps are:
//
//  1. It draws an order of the cases, as Go does, so that none starves. A member may then leave
//     the rest to home (runAtHome).
//  2. It tries each case in this process (tryHere). If the select has a choice, it also asks for
//     the case where another process seems to have it ready (tryElsewhere). That releases the lock.
//  3. If the lock was released, it tries all cases here once more, without releasing it.
//  4. It waits for all cases at once (wait), or chooses default. If it is woken without a result,
//     it goes back to step 2.
//
// Its invariants are:
//
//   - cases may point into the goroutine's stack, so nothing of a selection is stored on the heap.
//     Other goroutines see only its waiter, which has copies of the values.
//   - waited is set if the lock was released since step 2 began.
//   - Before step 4, all cases have failed here, and the lock was held since. Otherwise the
//     goroutine could join a queue that nobody serves any more; channel.check would find that.
//   - chosen is -1 until one operation has taken effect, and no other is tried afterwards.
//   - aboutToSelect is not set when the lock is released.
//
// The obvious design, to wait for all cases at once and take the first, is not fair. A case that is
// always ready in this process, or default, would always win against one that needs a message.
type selection struct {
	cases []runtime.DGCase // the sends first
	sends int
	block bool // it has no default

	// Unless next is nil, the select is a plain send, and the goroutine then receives from this channel.
	next unsafe.Pointer

	triedCheckpoint bool
	isPrepared      bool // its step has ended, and what it may send is shared

	hasReportedHang bool

	waited  bool
	refused bool // it was first in a queue, and its offer came too late, so it goes back to the front
	chosen  int
	closed  bool // the channel of the chosen case is closed, and no value has passed
}

// aboutToSelect is set while the holder of the lock is queued and not yet in its native select.
var aboutToSelect bool

// Select performs a select, and releases the lock while it waits. chosen is -1 for default. closed
// means that the chosen case sends on a closed channel, for which the runtime panics.
func (upperHalf) Select(cases []runtime.DGCase, sends int, block bool) (chosen int, received, closed bool) {
	s := selection{cases: cases, sends: sends, block: block, chosen: -1}
	s.perform()
	if s.isSend(s.chosen) {
		return s.chosen, false, s.closed
	}
	return s.chosen, !s.closed, false
}

// SendBeforeReceive is Select for a plain send, after which the goroutine receives from next at once.
func (upperHalf) SendBeforeReceive(send runtime.DGCase, next unsafe.Pointer) (closed bool) {
	s := selection{cases: []runtime.DGCase{send}, sends: 1, block: true, next: next, chosen: -1}
	s.perform()
	return s.closed
}

// perform takes the lock, chooses a case or default, and releases the lock.
func (s *selection) perform() {
	lock()

	// A goroutine with relatives can take no checkpoint, so it gives them a moment to end. A mere poll does not wait.
	if s.block || s.sends > 0 {
		awaitRelatives()
		rehearseForStep()
	} else {
		catchUp() // a poll may take no checkpoint, and must follow the operations of a burst
	}
	steps.hasSynchronised = true
	countReturns()

	// The select may release the goroutine's writes. With checkpoints its step ends later, together with the
	// checkpoint, and not at all for a poll that finds nothing.
	if !runtime.DGCheckpoints {
		releaseStep()
	}
	if runtime.DGOwnsShutdown && runtime.DGIsDraining() {
		retirement.beforeSelect(s)
	}
	for i := 0; immovables.hasChannelStandIns && i < len(s.cases); i++ {
		refuseStandIn(s.cases[i].Channel)
	}
	if immovables.hasChannelStandIns && s.performAtHome() {
		unlock()
		return
	}

	// A goroutine that went home for a permit would leave its place to a sibling, which would follow it.
	if inMember && s.needsMessage() && !s.acquiresPermit() {
		beginTripIfBetter(nil)
		noteWait(shortestRoundTrip, false) // how long it waits beyond that is the program's affair
	}

	// The operation may have taken place already, and must not be repeated: before the loss from which the goroutine
	// has resumed, or at home, together with the goroutine's last send.
	done, wasPerformed := takeReceipt()
	if wasPerformed {
		s.replay(done)
	} else if !s.finishEarlyReceive() {
		// prepare takes the checkpoint, and ends the loop if the goroutine has resumed there with a receipt. A select
		// goes round again if it has begun during a pause, and needs a checkpoint before it waits.
		for !s.prepare() {
			setSelecting(s.block)

			// A receive may take a job that home would do better itself.
			if s.block && s.sends < len(s.cases) {
				restIfTold()
			}
			s.beginPermitWait()
			s.run()
			currentTask().endPermitWait()
			setSelecting(false)

			if !s.block || s.chosen >= 0 {
				break
			}
		}
	}
	s.noteChoice()

	// For the race mode, the goroutine has now synchronised with all commits that this process has.
	advanceHorizon()

	// A checkpoint behind the operation covers an effect that had none before it, and lets the goroutine move.
	needsCheckpoint := endTicket(s.chosen >= 0, s.triedCheckpoint)
	if needsCheckpoint {
		checkpoint()
	}
	unlock()
}

// needsMessage reports whether the select is going to wait, and only has shared channels.
//
//go:noinline
func (s *selection) needsMessage() bool {
	for i, each := range s.cases {
		if c := channelAt(each.Channel); each.Channel != nil && (c == nil || s.isReadyHere(i, c)) {
			return false
		}
	}
	return s.block
}

func setSelecting(selects bool) {
	if t := currentTask(); t != nil {
		t.selects = selects
	}
}

// prepareLate precedes what may be an effect, for a select that has not expected one, or that began during a pause.
func (s *selection) prepareLate() {
	if runtime.DGCheckpoints && !s.isPrepared {
		s.shareValues()
	}
}

// isSend reports whether case i is a send. It reports true for default, which receives nothing either.
func (s *selection) isSend(i int) bool { return i < s.sends }

// shuffle fills an empty list with the indices of the cases. One with a nil channel is never ready, and
// is left out.
func (s *selection) shuffle(order []int) []int {
	for i, c := range s.cases {
		if c.Channel != nil {
			order = append(order, i)
			other := runtime.DGRandom(len(order))
			order[len(order)-1] = order[other]
			order[other] = i
		}
	}
	return order
}

// run chooses a case or default, or returns without either if it would wait and a pause of checkpoints has ended.
// It may release the lock.
func (s *selection) run() {
	var small [8]int
	order := s.shuffle(small[:0])
	if s.runAtHome(order) {
		return
	}
	for _, receive := range s.cases[s.sends:] {
		if receive.Channel == nil {
			continue
		}
		if c := channelAt(receive.Channel); c != nil {
			c.hasReceiverHere = true
			if !c.isTaker {
				c.becomeTaker()
			}
		}
	}

	// A case that is ready in another process must have its chance against the others and against
	// default. Without such rivals the goroutine can just wait.
	ask := len(order) > 1 || !s.block
	for {
		s.waited = false
		if s.tryAll(order, ask) {
			return
		}

		// Asking another process released the lock, so a case may have become ready here meanwhile.
		if s.waited && s.tryAll(order, false) {
			return
		}

		if s.block {
			if runtime.DGCheckpoints && !s.triedCheckpoint || s.wait(order, false) {
				return
			}
		} else if !s.seemsReady(order) {
			s.listenForSenders(order)
			return // default
		}
	}
}

// seemsReady reports whether a case has become ready elsewhere while the others were tried.
func (s *selection) seemsReady(order []int) bool {
	for _, i := range order {
		if c := channelAt(s.cases[i].Channel); c != nil && s.isReadyInCopy(i, c) {
			return true
		}
	}
	return false
}

// listenForSenders is for a select that chooses default. It has announced no receiver, so a sender in
// another process would not wake this one.
func (s *selection) listenForSenders(order []int) {
	for _, i := range order {
		if c := channelAt(s.cases[i].Channel); c != nil && !s.isSend(i) && len(c.knownSenders) > 0 {
			listening.notePoll()
		}
	}
}

// isReadyInCopy reports whether a case would not wait, going by this process's copy of the buffer.
func (s *selection) isReadyInCopy(i int, c *channel) bool {
	if s.isSend(i) {
		return c.meets()&protocol.CanSend != 0
	}
	return c.meets()&protocol.CanReceive != 0
}

// tryAll tries the cases in their order, and reports whether one was chosen. It may release the
// lock, unless s.waited is set and ask is not.
func (s *selection) tryAll(order []int, ask bool) bool {
	for _, i := range order {
		c := channelAt(s.cases[i].Channel)
		if c == nil {
			if s.tryPrivate(i) {
				return true
			}
			continue
		}
		c.token.noteAttempt()

		// Now and then a partner in another process comes before one that waits here.
		if !s.waited && c.isTurnOfOthers(s.isSend(i)) && s.tryElsewhere(i, c) {
			return true
		}
		if s.tryHere(i, c) {
			return true
		}
		if ask && s.tryElsewhere(i, c) {
			return true
		}
	}
	return false
}

// choose records the result, and reports true.
func (s *selection) choose(i int, closed bool) bool {
	s.chosen, s.closed = i, closed
	return true
}

// tryPrivate tries a case whose channel is not shared. It cannot become so under the lock.
func (s *selection) tryPrivate(i int) bool {
	done, received, closed := runtime.DGTryPrivate(s.cases[i], s.isSend(i))
	if !done {
		return false
	}

	if !s.isSend(i) {
		closed = !received
	}
	return s.choose(i, closed)
}

// tryHere tries a case without any other process, and keeps the lock.
func (s *selection) tryHere(i int, c *channel) bool {
	send, value := s.isSend(i), s.cases[i].Element
	if runtime.DGCheckpoints && !s.isPrepared && !c.drained() && s.isReadyHere(i, c) {
		s.prepareLate()
	}

	switch {
	case c.closed && (send || c.buffer.length == 0), c.hasEndedHere && !send:
		// This state is final, so the copy is right even without the token.
		if !send && value != nil {
			runtime.DGZero(c.layout.typ, value)
		}
		if c.closedHere {
			noteAcquire()
		}
		return s.choose(i, true)

	case c.capacity == 0 && send:
		receiver := c.receivers.claimIf(true)
		if receiver == nil {
			return false
		}
		c.hasSenderHere = true
		runtime.DGHandOver(runtime.DGCurrentHolder(), receiver.waiter.holder)
		c.copyValue(receiver.value, value)
		receiver.complete(transferred)
		c.noteMeeting()

	case c.capacity == 0:
		sender := c.senders.claimIf(true)
		if sender == nil {
			return false
		}
		runtime.DGHandOver(sender.waiter.holder, runtime.DGCurrentHolder())
		c.copyValue(value, sender.value)
		sender.complete(transferred)
		c.noteMeeting()

	case c.token.held < mayWrite:
		return false // only the token's writer may change the buffer

	case !s.isReadyInCopy(i, c):
		return false // the buffer is full, or empty

	default:
		if send {
			c.put(value)
		} else {
			holdForTaker(c, runtime.DGCurrentHolder())
			c.take(value)
		}

		// The new value or the new room goes to a waiter here, unless it is another process's turn.
		c.token.yieldToRivals()
		c.serveWaiters()
		c.token.noteUse()
	}

	switch {
	case !runtime.DGCheckpoints:
		runtime.DGNoteEffect()
	case send:
		currentTask().noteTransfer(i, c, nil)
	default:
		currentTask().noteTransfer(i, c, value)
	}
	return s.choose(i, false)
}

// tryElsewhere tries a case that may be ready in another process. It may release the lock, but
// waits only for answers of other processes, never for an operation of the program.
func (s *selection) tryElsewhere(i int, c *channel) bool {
	// To choose default, the copy of the channel must be up to date. Otherwise two processes could
	// each miss what the other has just done.
	if !s.block && !s.isReadyInCopy(i, c) {
		if s.tryWithToken(i, c, mayRead, 0) {
			return true
		}
	}

	if c.capacity == 0 {
		return s.visit(i, c)
	}

	// The token must come in whatever state: another process may be quicker, and then this
	// goroutine has to go on to its other cases.
	return s.isReadyInCopy(i, c) && s.tryWithToken(i, c, mayWrite, protocol.Always)
}

// visit waits at a channel without a buffer for as long as another process announces a partner. It
// may release the lock.
func (s *selection) visit(i int, c *channel) bool {
	partners := &c.remoteSenders
	if s.isSend(i) {
		partners = &c.remoteReceivers
	} else if len(*partners) > 0 {
		listening.begin() // for the news that the senders are gone
		defer listening.end()
	}

	for len(*partners) > 0 {
		// A sender that can wait for all its cases does so while its offer would be postponed.
		if s.block && s.isSend(i) && !c.worthOffering() {
			return false
		}
		if s.wait([]int{i}, true) {
			return true
		}

		// The visit has failed. Meanwhile a partner may have come here, or the channel was closed.
		if s.tryHere(i, c) {
			return true
		}
	}
	return false
}

// tryWithToken gets a right and then tries a case. It may release the lock.
func (s *selection) tryWithToken(i int, c *channel, r right, needs protocol.Needs) bool {
	waited := c.token.acquire(r, needs)
	if !waited {
		return false // the lock was held all along, and tryAll tries the case here itself
	}

	s.waited = true
	c.token.noteUse()
	return s.tryHere(i, c)
}

// wait releases the lock and waits for one of some cases. It reports whether one was chosen.
func (s *selection) wait(indices []int, visiting bool) bool {
	s.waited = true
	s.prepareLate()
	w := &waiter{
		task:            currentTask(),
		holder:          runtime.DGCurrentHolder(),
		cases:           make([]waitingCase, 0, len(indices)),
		visiting:        visiting,
		lacksCheckpoint: !s.triedCheckpoint,
		alsoReceives:    s.sends < len(s.cases),
	}
	for _, i := range indices {
		if c := channelAt(s.cases[i].Channel); c != nil {
			c.token.noteUser()
			w.cases = append(w.cases, waitingCase{waiter: w, channel: c, index: i, value: c.newValue()})
			s.enqueue(&w.cases[len(w.cases)-1])
		}
	}

	if runtime.DGIsCopy && !visiting && !s.hasReportedHang {
		hangs.begin(w, s)
	}
	began, claimed, chosen := beginWait(), true, false
	if allShared := len(w.cases) == len(indices); allShared {
		park(&w.semaphore)
	} else {
		claimed, chosen = s.waitWithPrivate(w)
	}
	hangs.end(w)
	if !claimed {
		return chosen
	}
	if w.hang != 0 {
		s.hasReportedHang = true
		guard.WarnOfHang(w.hang)
	}

	// Another goroutine has claimed and completed a shared case.
	i, c := w.chosen.index, w.chosen.channel
	c.token.countWait(began)
	switch w.outcome {
	case tryAgain:
		if !visiting {
			s.refused = true
		}
		return false
	case foundClosed:
		return s.tryHere(i, c)
	}

	if !s.isSend(i) {
		c.copyValue(s.cases[i].Element, w.chosen.value)
	}
	tokens.timed = c.token // the gap until the goroutine's next operation begins now
	return s.choose(i, false)
}

// enqueue puts a case into its queue, and sees to it that other processes can end the wait.
func (s *selection) enqueue(w *waitingCase) {
	c, send := w.channel, s.isSend(w.index)
	w.sends = send
	if send {
		c.copyValue(w.value, s.cases[w.index].Element)
		c.senders.add(w, s.refused)
		if !s.isPrepared {
			weighResult(c.layout, w.value)
		}
	} else {
		c.receivers.add(w, false)
	}

	// The writer of a buffered channel asks for the token when it releases it.
	if c.capacity == 0 {
		c.noteWaiter(send)
	} else if c.token.held < mayWrite {
		c.token.want()
	}
}

// waitWithPrivate releases the lock and waits in a native select. It reports whether a shared case
// has claimed the waiter, or else whether a private case was chosen.
func (s *selection) waitWithPrivate(w *waiter) (claimed, chosen bool) {
	w.proxy = make(chan struct{})
	native := s.privateCases(w.proxy)

	// service must not claim this waiter: it would wait for ever for the native select to begin.
	// So it runs here, where it leaves the offers to the link's goroutine, and not in release.
	if schedule.now {
		aboutToSelect = true
		service(false)
		aboutToSelect = false
		schedule.now = false
	}

	releaseToWait()
	i, received := runtime.DGSelectPrivate(native, s.sends, &w.parked)
	if i == len(s.cases) {
		runtime.DGPark(&w.semaphore) // the proxy: a claim, whose completion may need an answer first
		lock()
		return true, false
	}
	lock()
	w.leaveQueues()

	// A native channel is closed when it becomes shared, so one that seems closed may be open.
	switch {
	case i < 0:
		return false, false // a send has found its channel closed; the next attempt finds out why
	case s.isSend(i):
		return false, s.choose(i, false)
	case !received && channelAt(native[i].Channel) != nil:
		return false, false
	}

	if to := s.cases[i].Element; to != nil {
		element, _, _, _ := runtime.DGDescribeChannel(native[i].Channel)
		runtime.DGCopy(element, to, native[i].Element, 1)
	}
	return false, s.choose(i, !received)
}

// privateCases returns the cases of a native select, with their values on the heap. Each private case
// keeps its index, each shared one has a nil channel, and a receive from proxy comes last.
func (s *selection) privateCases(proxy chan struct{}) []runtime.DGCase {
	native := make([]runtime.DGCase, len(s.cases)+1)
	native[len(s.cases)].Channel = *(*unsafe.Pointer)(unsafe.Pointer(&proxy))

	for i, c := range s.cases {
		if c.Channel == nil || channelAt(c.Channel) != nil {
			continue
		}
		element, _, _, _ := runtime.DGDescribeChannel(c.Channel)
		native[i] = runtime.DGCase{Channel: c.Channel, Element: runtime.DGNew(element, element.Size())}
		if s.isSend(i) {
			runtime.DGCopy(element, native[i].Element, c.Element, 1)
		}
	}
	return native
}
