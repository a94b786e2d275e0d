package member

// This file lets home perform a member's select, or its plain send or receive. See served.go.
//
// Only a select without default whose channels are all shared is served. At home it is a waiter like
// that of any goroutine, so operations that are not served meet it in the ordinary way.
//
// A worker sends a result and then receives its next job. Where the compiler has found nothing between
// the two, the request for the send has the receive too. If home can perform the send at once, it goes on
// to the receive, as the goroutine would have done a round trip later. No write of the goroutine lies
// between them, so no other goroutine can tell the difference.

import (
	"internal/distgear/protocol"
	"runtime"
)

// mostServedCases bounds the size of a request.
const mostServedCases = 16

// runAtHome has home perform the select if that is better, and reports whether a case was chosen. It
// may release the lock.
func (s *selection) runAtHome(order []int) bool {
	if !s.block || len(s.cases) > mostServedCases || !s.prefersHome(order) {
		return false
	}

	op := s.newServed(order)
	if s.next != nil && !placer.Resting && !leaving {
		receive := selection{cases: []runtime.DGCase{{Channel: s.next}}, block: true}
		if only := []int{0}; receive.prefersHome(only) {
			op.next = receive.newServed(only)
		}
	}

	op.sendToHome()
	chosen := s.awaitServed(op, order)
	if op.nextBegun {
		currentTask().receiving = op.next
	}
	return chosen
}

// finishEarlyReceive waits for the receive that home has begun behind the goroutine's last send, and
// reports whether there was one that has taken a value. It may release the lock.
func (s *selection) finishEarlyReceive() bool {
	t := currentTask()
	if t == nil || t.receiving == nil {
		return false
	}

	op := t.receiving
	t.receiving = nil
	if len(s.cases) != 1 || s.sends != 0 || !s.block || s.cases[0].Channel != op.cases[0].Channel {
		violated("home has begun a receive, and the goroutine does something else")
	}
	t.selects = true
	defer setSelecting(false)
	return s.awaitServed(op, []int{0})
}

// newServed copies the cases and their values to the heap.
func (s *selection) newServed(order []int) *servedOperation {
	op := &servedOperation{cases: make([]runtime.DGCase, len(s.cases)), sends: s.sends}
	for _, i := range order {
		c := channelAt(s.cases[i].Channel)
		op.cases[i] = runtime.DGCase{Channel: c.address, Element: c.newValue()}
		if s.isSend(i) {
			c.copyValue(op.cases[i].Element, s.cases[i].Element)
		}
	}
	return op
}

// awaitServed releases the lock, waits for the outcome, and reports whether a case was chosen.
func (s *selection) awaitServed(op *servedOperation, order []int) bool {
	s.countServed(order, 1)
	began := beginWait()
	park(&op.semaphore)
	s.countServed(order, -1)
	if !op.performed {
		return false
	}

	i := int(op.result)
	c := channelAt(op.cases[i].Channel)
	c.token.countServedMove(began)
	if !s.isSend(i) {
		c.copyValue(s.cases[i].Element, op.cases[i].Element)
	}
	if op.sole {
		c.token.pace.NoteOwnUse()
	}
	tokens.timed = c.token // the gap until the goroutine's next operation begins now
	s.waited = true
	return s.choose(i, false)
}

// prefersHome reports whether some case is better served, and none is better left to this process.
func (s *selection) prefersHome(order []int) (prefers bool) {
	if !mayBeServed() {
		return false
	}

	for _, i := range order {
		c := channelAt(s.cases[i].Channel)
		if c == nil || s.isReadyHere(i, c) {
			return false
		}

		// Partners in one member must not go on meeting at home.
		if c.capacity == 0 && *c.servedCount(!s.isSend(i)) > 0 {
			c.token.pace.NoteOwnUse()
			return false
		}

		c.token.noteAttempt()
		prefers = prefers || tokens.pace.PrefersHome(&c.token.pace)
	}
	return prefers
}

// servedCount returns the number of this member's sends, or receives, that are at home.
func (c *channel) servedCount(send bool) *int32 {
	if send {
		return &c.servedSends
	}
	return &c.servedReceives
}

func (s *selection) countServed(order []int, delta int32) {
	for _, i := range order {
		*channelAt(s.cases[i].Channel).servedCount(s.isSend(i)) += delta
	}
}

// noteChoice follows a select. It tells package tenure of an operation for which the token was of use.
func (s *selection) noteChoice() {
	if s.chosen < 0 || s.waited && inMember {
		return
	}
	if c := channelAt(s.cases[s.chosen].Channel); c != nil {
		c.token.pace.NoteOwnUse()
	}
}

// isReadyHere reports whether tryHere is likely to choose a case.
func (s *selection) isReadyHere(i int, c *channel) bool {
	switch send := s.isSend(i); {
	case c.closed && (send || c.buffer.length == 0):
		return true
	case c.capacity > 0:
		return c.token.held == mayWrite && s.isReadyInCopy(i, c)
	case send:
		return !c.receivers.empty()
	}
	return !c.senders.empty()
}

// seemsReadyElsewhere reports whether a case that is not ready here could be so with a message.
func (s *selection) seemsReadyElsewhere(i int, c *channel) bool {
	switch {
	case c.capacity > 0:
		return s.isReadyInCopy(i, c)
	case s.isSend(i):
		return len(c.remoteReceivers) > 0
	}
	return len(c.remoteSenders) > 0
}

// serveSelect is selection.run for the link's goroutine, which must not wait.
func (op *servedOperation) serveSelect() {
	s := selection{cases: op.cases, sends: op.sends, block: true, chosen: -1}
	var small [mostServedCases]int
	order := s.shuffle(small[:0])

	// A goroutine would ask another process where it is that one's turn, or cases and partners that are
	// always ready here would starve the others. The member can do that as well as home.
	passedOver := false
	for _, i := range order {
		c := channelAt(s.cases[i].Channel)
		if s.isReadyHere(i, c) && (passedOver || c.isTurnOfOthers(s.isSend(i))) {
			op.answer(false, 0)
			return
		}
		if s.tryHere(i, c) {
			op.finishSelect(i, !s.closed)
			return
		}
		passedOver = passedOver || s.seemsReadyElsewhere(i, c)
	}

	w := &waiter{served: op, cases: make([]waitingCase, 0, len(order)), alsoReceives: s.sends < len(s.cases)}
	op.waiter = w
	for _, i := range order {
		w.cases = append(w.cases, waitingCase{waiter: w, channel: channelAt(s.cases[i].Channel), index: i, value: s.cases[i].Element})
		s.enqueue(&w.cases[len(w.cases)-1])
	}
}

// finishSelect answers with the chosen case. If no value has passed, the member finds out why: its
// copy shows a close by the time it has the outcome.
func (op *servedOperation) finishSelect(i int, transferred bool) {
	if c := channelAt(op.cases[i].Channel); transferred && c.capacity > 0 {
		c.token.passing = false // the next operation is likely to come here too
		op.sole = c.token.pace.NoteServed(op.process)
	}
	op.answer(transferred, uint64(i))
}

// hasReceived reports whether the outcome includes a value.
func (op *servedOperation) hasReceived() bool {
	return op.performed && op.cases != nil && int(op.result) >= op.sends
}

func encodeCaseValue(w *protocol.Writer, of runtime.DGCase) {
	c := channelAt(of.Channel)
	encodeValue(w, c.layout, of.Element, c.layout.size)
}

func (op *servedOperation) encodeSelect(w *protocol.Writer) {
	op.beginRequest(w, servingSelect)
	w.Uint(uint64(len(op.cases)))
	w.Uint(uint64(op.sends))

	for i, each := range op.cases {
		w.Bool(each.Channel != nil)
		if each.Channel == nil {
			continue
		}
		writeObject(w, channelAt(each.Channel).object)
		if i < op.sends {
			encodeCaseValue(w, each)
		}
	}

	w.Bool(op.next != nil)
	if op.next != nil {
		w.Uint(op.next.number)
		writeObject(w, channelAt(op.next.cases[0].Channel).object)
	}
}

// decodeSelect reads what encodeSelect writes behind the operation's number.
func (op *servedOperation) decodeSelect(r *protocol.Reader) {
	op.cases = make([]runtime.DGCase, r.Uint())
	op.sends = int(r.Uint())

	for i := range op.cases {
		if !r.Bool() {
			continue
		}
		c := readChannel(r)
		op.cases[i] = runtime.DGCase{Channel: c.address, Element: c.newValue()}
		if i < op.sends {
			decodeChanges(r, op.cases[i].Element, false)
		}
	}

	if r.Bool() {
		number, c := r.Uint(), readChannel(r)
		op.next = &servedOperation{process: op.process, number: number, ticket: op.ticket, cases: []runtime.DGCase{{Channel: c.address, Element: c.newValue()}}}
	}
}
