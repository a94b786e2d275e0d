package member

// This file lets home perform the operations of members on channels and atomic words.
//
// A token visits one process after the other, and an offer binds its sender for a round trip. So a
// pool of workers would do one task for each round trip, however many processes it has. Instead the
// token stays at home and the operations go there, where those of all members overlap. Package tenure
// decides when. served_select.go and served_words.go have the two kinds of operations.

import (
	"internal/distgear/protocol"
	"runtime"
)

// What follows ofServing.
const (
	servingSelect byte = iota
	servingWord
	servingOutcome
	servingRival
)

// A servedOperation is a select or a change of a word that home performs for a member. Each of the two
// has a copy. Everything happens under the lock, and the steps are:
//
//  1. A goroutine of the member lists the operation for the next commit (sendToHome), and parks.
//  2. Home's link goroutine performs it, or queues it as it would a goroutine of its own (applyServing).
//  3. Once it is performed, or turns out to be better left to the member, home's next commit has the
//     outcome (answer).
//  4. The member's link goroutine wakes the goroutine (applyOutcome). If home has not performed the
//     operation, the goroutine does so in the ordinary way.
//
// The request follows the member's writes and the outcome follows home's, so the memory model holds.
// Home performs only what a goroutine is certain to do next, so a channel keeps its order and capacity.
//
// These invariants hold whenever the lock is free, and checkServing tests them:
//
//   - A commit is due while serving.outgoing is not empty.
//   - The operation has a ticket, or the hub knows no later than the request that its family is exposed. So
//     home never has to take back an operation, which it could not do once a value has left its channel.
//   - Only members have serving.waiting, and only home has serving.open.
type servedOperation struct {
	process uint32  // the member
	number  uint64  // unique within the member
	ticket  uint64  // see receipts.go
	waiter  *waiter // at home, for a select that has had to wait

	// A select has the values of its cases on the heap. For a change of a word, cases is nil.
	cases  []runtime.DGCase
	sends  int
	word   *token
	change runtime.DGWordChange

	// next is the receive that follows a send, or nil. Home begins it if the send need not wait.
	next      *servedOperation
	nextBegun bool

	performed bool
	result    uint64 // of the change, or the index of the chosen case
	sole      bool   // no other process uses the token, so the member had better fetch it

	semaphore uint32
}

// A servingState has the served operations that are under way. checkServing tests its invariants: a member's
// outgoing requests are all waiting, and home has none that wait.
type servingState struct {
	outgoing []*servedOperation // for the next commit: requests of a member, or outcomes of home

	// In a member.
	lastNumber uint64
	waiting    map[uint64]*servedOperation // by number: those without an outcome
	requests   int                         // so far
	latest     [8]*task                    // the goroutines of the last requests

	// At home: those without an outcome. Their goroutines are elsewhere, so only this keeps their channels here.
	open map[*servedOperation]bool
}

var serving servingState

// mayBeServed reports whether the running goroutine is a member's, and may send an operation to home. Its first one
// fetches the token: many new goroutines that each wait for home would make the member look idle, and get it ever more.
// That does not hold for a wait at a semaphore, of which the placer knows.
func mayBeServed() bool {
	t := currentTask()
	return t != nil && t.Seen != nil && (t.Seen.Load() || t.hasTicket && (t.checkpoints > 1 || t.permit.isCounted))
}

// sendToHome lists the operation for a commit. The goroutine then parks at its semaphore.
func (op *servedOperation) sendToHome() {
	if serving.waiting == nil {
		serving.waiting = map[uint64]*servedOperation{}
	}
	op.ticket = currentTask().handOutTicket()
	for each := op; each != nil; each = each.next {
		serving.lastNumber++
		each.process, each.number = self, serving.lastNumber
		serving.waiting[each.number] = each
	}
	serving.outgoing = append(serving.outgoing, op)

	// Workers that share a processor come back one after the other. If they share a commit too, they
	// interrupt home once, and no outcome interrupts them.
	serving.latest[serving.requests%len(serving.latest)] = currentTask()
	serving.requests++
	if serving.otherWorkerRuns() {
		commitWhenIdle(soon)
	} else {
		commitNow()
	}
}

// otherWorkerRuns reports whether another goroutine that was served lately has or wants a processor.
func (s *servingState) otherWorkerRuns() bool {
	for _, t := range s.latest {
		if t != nil && t != currentTask() && !t.done && !t.DGTask.Sleeps() {
			return true
		}
	}
	return false
}

// answer puts the outcome into home's next commit.
func (op *servedOperation) answer(performed bool, result uint64) {
	op.performed, op.result = performed, result
	if op.hasReceived() {
		received := op.cases[result]
		keepReceipt(op.ticket, receipt{result, received.Element, channelAt(received.Channel).layout})
	} else if performed {
		keepReceipt(op.ticket, receipt{result: result})
	}

	delete(serving.open, op)
	serving.outgoing = append(serving.outgoing, op)
	commitNow()
}

// encode empties serving.outgoing into the draft, and shares what the values lead to.
func (s *servingState) encode() {
	for _, op := range s.outgoing {
		if op.process == self {
			op.encodeRequest()
		} else {
			op.encodeOutcome(beginNote(ofServing))
			endNoteTo(&draft.channels, op.process)
			wake(op.process)
		}
		sendFullSections()
	}
	clear(s.outgoing)
	s.outgoing = s.outgoing[:0]
}

// encodeRequest adds a member's operation to the draft.
func (op *servedOperation) encodeRequest() {
	w := beginNote(ofServing)
	if op.cases != nil {
		op.encodeSelect(w)
	} else {
		op.encodeChange(w)
	}
	endNoteTo(&draft.channels, protocol.Home)
	wake(protocol.Home)

	for each := op; each != nil; each = each.next {
		each.eachToken((*token).warnRivals)
	}
}

func (op *servedOperation) eachToken(visit func(*token)) {
	if op.word != nil {
		visit(op.word)
	}
	for _, each := range op.cases {
		if each.Channel != nil {
			visit(channelAt(each.Channel).token)
		}
	}
}

// warnRivals tells the other members now and then that fetching the token would hold up this one.
func (t *token) warnRivals() {
	t.served++
	if t.served == 1 {
		w := beginNote(ofServing, servingRival)
		writeObject(w, t.object)
		w.Uint(t.object.offsetOf(t.word))
		endNoteAbout(&draft.channels, t.object)
	}
}

// applyRival reads what warnRivals writes. One warning is enough for all members.
func applyRival(r *protocol.Reader) {
	t := readObject(r).tokenAt(r.Uint())
	if inMember {
		t.pace.NoteRival()
		t.served = 1
	}
}

func (op *servedOperation) beginRequest(w *protocol.Writer, kind byte) {
	w.Byte(kind)
	w.Uint(op.number)
	w.Uint(op.ticket)
}

func (op *servedOperation) encodeOutcome(w *protocol.Writer) {
	w.Byte(servingOutcome)
	w.Uint(op.number)
	w.Bool(op.performed)
	w.Bool(op.sole)
	w.Bool(op.nextBegun)
	w.Uint(op.result)

	if op.hasReceived() {
		encodeCaseValue(w, op.cases[op.result])
	}
}

func applyServing(from uint32, r *protocol.Reader) {
	switch kind := r.Byte(); kind {
	case servingOutcome:
		applyOutcome(r)
	case servingRival:
		applyRival(r)
	default:
		op := &servedOperation{process: from, number: r.Uint(), ticket: r.Uint()}
		op.serve(kind, r)
	}
}

// serve reads the rest of a request at home.
func (op *servedOperation) serve(kind byte, r *protocol.Reader) {
	if serving.open == nil {
		serving.open = map[*servedOperation]bool{}
	}
	serving.open[op] = true

	if kind == servingSelect {
		op.decodeSelect(r)
		op.serveSelect()
		if op.performed && op.next != nil {
			op.nextBegun = true
			serving.open[op.next] = true
			op.next.serveSelect()
		}
	} else {
		op.decodeChange(r)
		op.serveChange()
	}
}

// applyOutcome reads what encodeOutcome writes, and wakes the goroutine.
func applyOutcome(r *protocol.Reader) {
	op := serving.waiting[r.Uint()]
	delete(serving.waiting, op.number)
	op.performed, op.sole, op.nextBegun, op.result = r.Bool(), r.Bool(), r.Bool(), r.Uint()
	if op.next != nil && !op.nextBegun {
		delete(serving.waiting, op.next.number)
	}
	if op.hasReceived() {
		decodeChanges(r, op.cases[op.result].Element, false)
	}

	runtime.DGUnpark(&op.semaphore)
}

// forget handles the end of a process. An operation of it that is past waiting goes on, and gets its receipt.
func (s *servingState) forget(process uint32) {
	for op := range s.open {
		if op.process != process {
			continue
		}
		require(op.ticket != 0, "home has an operation of an unrecoverable goroutine whose process is gone")
		if op.withdraw() {
			delete(s.open, op)
		}
	}
}

// returnServed leaves its waiting selects without a ticket to a member, which can take checkpoints again.
func returnServed(process uint32) {
	for op := range serving.open {
		if op.process == process && op.ticket == 0 && op.withdraw() {
			op.answer(false, 0)
		}
	}
}

// withdraw takes a select out of its queues, and reports whether it was waiting there.
func (op *servedOperation) withdraw() bool {
	return op.waiter != nil && op.waiter.cases[0].queue != nil && op.waiter.claim()
}

// servesStill reports whether an operation of a process has yet to get its outcome.
func (s *servingState) servesStill(process uint32) bool {
	for op := range s.open {
		if op.process == process {
			return true
		}
	}
	return false
}

func checkServing() {
	require(len(serving.outgoing) == 0 || schedule.commitAt != 0, "an operation for home or its outcome is listed, and no commit is due")
	require(len(serving.waiting) == 0 || survival.enabled || len(families.indispensable) > 0 || schedule.commitAt != 0, "home has an operation of a member that the hub could do without")
	require(serving.waiting == nil || serving.open == nil, "a process serves and is served")
}
