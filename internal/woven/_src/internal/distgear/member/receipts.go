package member

// This file remembers the outcome of an operation that another goroutine may perform for one that waits.
//
// The waiting goroutine's checkpoint lies before the operation, and has a ticket. The process that performs the
// operation writes a receipt, in the commit that has the effect:
//
//   - The goroutine's own process adds it to the checkpoint.
//   - Home keeps that of an operation which it has served, by the ticket.
//   - A process that accepts an offer sends it to home.
//
// A goroutine that resumes with a receipt takes the outcome from it. Without one it performs the operation again.

import (
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// What follows ofSurvival.
const (
	survivalReceipt byte = iota
	survivalSpent        // tickets of checkpoints that the hub no longer has
	survivalSettled      // the sender has answered all offers of a process that is gone
	survivalRecall       // the sender wants its selects back that wait at home without a ticket
)

type receipt struct {
	result uint64         // the index of the chosen case, or the result of a change of a word
	value  unsafe.Pointer // a copy of what was received, or nil
	layout *layout
}

// A bookOfReceipts has the receipts that lie apart from their checkpoints. No ticket in it is 0.
type bookOfReceipts struct {
	// kept is home's. It has a ticket until the checkpoint is replaced, or resumes. A send and the receive behind it
	// have one ticket.
	kept map[uint64][]receipt

	// spent is a member's, for its next commit: the tickets of replaced checkpoints for which home may keep receipts.
	spent []uint64
}

var receiptBook = bookOfReceipts{kept: map[uint64][]receipt{}}

func (r receipt) encode(w *protocol.Writer) {
	w.Uint(r.result)
	w.Bool(r.value != nil)
	if r.value != nil {
		writeType(w, r.layout.typ)
		encodeValue(w, r.layout, r.value, r.layout.size)
	}
}

func decodeReceipt(r *protocol.Reader) (decoded receipt) {
	decoded.result = r.Uint()
	hasValue := r.Bool()
	if hasValue {
		decoded.layout = layoutOf(readType(r))
		decoded.value = runtime.DGNew(decoded.layout.typ, decoded.layout.size)
		decodeValue(r, decoded.value)
	}
	return decoded
}

// recordWithTicket is recordCapture before an operation. A goroutine that has resumed there has made no progress, and
// so keeps its losses.
//
//go:noinline
func recordWithTicket(mayOffer, hasResumed bool) {
	t := currentTask()
	var losses placement.Losses
	if hasResumed {
		losses = t.family.last.losses
	}
	if !recordCapture() {
		return
	}

	t.hasTicket = true
	last := &t.family.last
	last.ticket, last.mayOffer, last.losses = nextGoroutineID(), mayOffer, losses
}

// takeReceipt returns the next receipt with which the goroutine has resumed, if there is one.
//
//go:noinline
func takeReceipt() (next receipt, ok bool) {
	t := currentTask()
	if t == nil || len(t.replays) == 0 {
		return next, false
	}
	next, t.replays = t.replays[0], t.replays[1:]
	if len(t.replays) == 0 {
		t.replays = nil // the array must not keep the received values alive
	}
	return next, true
}

// noteTransfer follows a send or a receive of a task in this process. t may be nil, and so may received.
func (t *task) noteTransfer(index int, c *channel, received unsafe.Pointer) {
	if t == nil || !t.hasTicket || !runtime.DGCheckpoints {
		t.noteEffect("")
		return
	}

	done := receipt{result: uint64(index), layout: c.layout}
	if received != nil {
		done.value = c.newValue()
		c.copyValue(done.value, received)
	}
	t.family.last.receipts = append(t.family.last.receipts, done)
	t.family.updateRecord()
}

// handOutTicket precedes an operation that another process may perform for a task, which may be nil. If it returns
// 0, the task is exposed.
func (t *task) handOutTicket() uint64 {
	if t == nil || !t.hasTicket {
		t.noteEffect("")
		return 0
	}
	t.family.isRemote = true
	return t.family.last.ticket
}

// keepReceipt follows an operation that this process has performed for a goroutine of another.
func keepReceipt(ticket uint64, done receipt) {
	switch {
	case ticket == 0:
	case atHome:
		receiptBook.kept[ticket] = append(receiptBook.kept[ticket], done)
	default:
		w := beginNote(ofSurvival, survivalReceipt)
		w.Uint(ticket)
		done.encode(w)
		endNoteTo(&draft.channels, protocol.Home)
	}
}

func encodeSpentTickets() {
	if len(receiptBook.spent) == 0 {
		return
	}

	w := beginNote(ofSurvival, survivalSpent)
	w.Uint(uint64(len(receiptBook.spent)))
	for _, ticket := range receiptBook.spent {
		w.Uint(ticket)
	}
	endNoteTo(&draft.channels, protocol.Home)
	receiptBook.spent = receiptBook.spent[:0]
}

func applySurvival(from uint32, r *protocol.Reader) {
	switch r.Byte() {
	case survivalReceipt:
		keepReceipt(r.Uint(), decodeReceipt(r))
	case survivalSpent:
		for range r.Uint() {
			delete(receiptBook.kept, r.Uint())
		}
	case survivalRecall:
		returnServed(from)
	case survivalSettled:
		losses.noteSettled(uint32(r.Uint()), from)
	}
}

// prepare takes the checkpoint before a select. It reports whether the goroutine has resumed with its outcome.
func (s *selection) prepare() bool {
	// A loop may look at a context all the time. If such a look does take a value, a checkpoint follows.
	if !runtime.DGCheckpoints || !s.isLikelyToAct() {
		return false
	}

	avoidEffectAmongRelatives()
	done, wasPerformed := checkpointBefore(s.shareValues())
	s.triedCheckpoint = runtime.DGCheckpoints
	for _, receive := range s.cases[s.sends:] {
		if receive.Channel != nil && runtime.DGIsShared(receive.Element) {
			element, _, _, _ := runtime.DGDescribeChannel(receive.Channel)
			runtime.DGBeforeReceive(receive.Element, element.Size())
		}
	}
	return wasPerformed && s.replay(done)
}

func (s *selection) isLikelyToAct() bool {
	for _, each := range s.cases {
		if c := channelAt(each.Channel); c != nil && (c.buffer.length > 0 || !c.senders.empty() || len(c.remoteSenders) > 0) {
			return true
		}
	}
	return s.block || s.sends > 0
}

// shareValues shares what the select may send, since the receiver may be of another family. It reports whether the
// select may make an offer.
//
//go:noinline
func (s *selection) shareValues() (mayOffer bool) {
	finishStep()

	// Once a result is shared, it weighs nothing.
	for i, send := range s.cases[:s.sends] {
		if c := channelAt(send.Channel); c != nil && !s.isReadyHere(i, c) {
			weighResult(c.layout, send.Element)
		}
	}

	// A value may lead to the channel of another case.
	for again := true; again; {
		before := table.made
		s.isPrepared = true
		for _, send := range s.cases[:s.sends] {
			if c := channelAt(send.Channel); c != nil {
				c.shareValue(send.Element)
			} else if send.Channel != nil {
				s.isPrepared = false // a relative may share the channel
			}
			mayOffer = mayOffer || send.Channel != nil && cap(*(*chan struct{})(unsafe.Pointer(&send.Channel))) == 0
		}
		again = !s.isPrepared && table.made != before
	}
	return mayOffer
}

// replay chooses the case of a receipt, and reports true.
func (s *selection) replay(done receipt) bool {
	if to := s.cases[done.result].Element; done.value != nil && to != nil {
		runtime.DGCopy(done.layout.typ, to, done.value, 1)
	}
	s.waited = true
	return s.choose(int(done.result), false)
}

// endTicket follows an operation that may have had a ticket. It reports whether another checkpoint is called for.
//
//go:noinline
func endTicket(hasActed, triedBefore bool) bool {
	t := currentTask()
	if t == nil || t.family == nil {
		return false
	}

	t.hasTicket = false
	if !runtime.DGCheckpoints {
		return false
	}
	return leaving || hasActed && (survival.moves || t.site.OwesGoroutines() || t.isRecalled() || t.isDueAtHome() || !triedBefore && t.Seen.Load())
}
