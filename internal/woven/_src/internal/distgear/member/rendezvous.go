package member

// This file joins a sender and a receiver of a channel without a buffer across processes.
//
// Each process tells the others whether it has waiting receivers, and waiting senders. A process
// with a sender claims it, so that its select cannot choose another case, and offers its value to
// a process with receivers. That one accepts, or refuses if the receiver is gone, and the sender
// then tries again.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"runtime"
)

// mostBackOff bounds the random pause after a refusal. Without it, two selects that each send to
// the other would claim themselves and refuse the other for ever.
const mostBackOff = millisecond

// On a slow link or a busy machine that pause is too short for an offer to arrive within it. So if this
// process has refused an offer while its own was open, the bound is some round trips.
const backOffTrips, longestBackOff = 4, 250 * millisecond

// mostRefusals is how often a process may lose against others before they give way.
const mostRefusals = 8

// postponeFor is the time after which offers are considered again while a receiver is near.
const postponeFor = 100 * microsecond

// A rendezvous is what a channel without a buffer knows of its partners in other processes.
//
// Everything happens under the lock, and all records travel in commits. A send goes:
//
//  1. A receiver joins its queue, and its process announces that it has receivers (noteWaiter).
//  2. The link's goroutine of every other holder notes that (setWaiters).
//  3. A sender joins its queue. service claims it, and offers its value (makeOffers).
//  4. The link's goroutine of the receiver's process completes a receiver, or finds none, and
//     answers (applyOffer).
//  5. That of the sender's process completes the sender, or has it try again (settleOffer).
//
// These invariants hold whenever the lock is free; checkRendezvous and checkOffers test them:
//
//   - remoteReceivers and remoteSenders never list this process.
//   - A sender visits only while remoteReceivers is not empty, and a receiver likewise.
//   - hasReceivers is set while a receiver waits.
//   - toldReceivers is hasReceivers, and toldSenders is set exactly if a sender waits, unless the
//     channel is in channels.changed.
//   - offers has at most one to each process. Its sender is claimed, and is not completed. If it is
//     not sent, the channel is in channels.changed.
//   - No sender is forgotten: while one waits, each of remoteReceivers has an open offer, or
//     inOffering is set, and the channel is in channels.offering.
//   - A sender and a receiver wait at the same time only if they are cases of one select, or if one
//     of them is visiting.
type rendezvous struct {
	// The other processes that have announced waiting goroutines. These may be gone by now.
	remoteReceivers, remoteSenders []uint32

	// hasReceivers is what the next commit announces. It is taken back only in answer to an offer,
	// so that partners within this process cause no messages.
	hasReceivers bool

	// knownSenders has the processes that have ever announced a sender or made an offer, and may include
	// this one. An announcement of receivers wakes these: remoteSenders may be out of date.
	knownSenders []uint32

	// What the commits so far have announced.
	toldReceivers, toldSenders bool

	offers     []offer // not answered yet
	offerAfter int64   // no offer is made before this time
	inOffering bool
	refusals   map[uint32]int // of each process's offers, in a row

	turnOfOthersAt int64 // see isTurnOfOthers; 0: the next turn is for a partner in this process
	metAt          int64 // the last meeting within this process, while others have receivers too
}

type offer struct {
	to     uint32
	sender *waitingCase
	ticket uint64 // of the sender, or 0
	madeAt int64
	sent   bool
}

// backOff draws the pause after the offer's refusal.
func (o offer) backOff(now int64) int64 {
	most := int64(mostBackOff)
	if channels.refusedAt >= o.madeAt {
		most = min(max(most, backOffTrips*(now-o.madeAt)), longestBackOff)
	}
	return int64(runtime.DGRandom(int(most)))
}

// noteWaiter is called when a sender or a receiver has joined its queue.
func (c *channel) noteWaiter(send bool) {
	if send {
		// This announcement can wait: a receiver announces itself whether or not it knows of senders.
		c.noteChange()
		c.considerOffers()

		// But it may not have woken this process, unless it knows that senders wait here at times.
		if !lite.Contains(c.knownSenders, self) {
			commitWhenIdle(soon)
		}
		return
	}

	// No process makes an offer before it has this announcement.
	if !c.hasReceivers {
		c.hasReceivers = true
		c.noteChange()
		commitForWaiters()
	}
}

// noteMeeting is called when a value has passed between two goroutines of this process.
func (c *channel) noteMeeting() {
	c.chargeSharing()
	if len(c.remoteReceivers) > 0 {
		c.metAt = runtime.DGNow()
	}
}

// receiverIsNear reports whether a receiver of this process has just taken a value, and so may be
// back before an offer is answered.
func (c *channel) receiverIsNear(now int64) bool {
	return now < c.metAt+tenure.QuickGap && c.senders.visitors == 0
}

// worthOffering reports whether a sender that could also wait should ask another process first.
func (c *channel) worthOffering() bool {
	now := runtime.DGNow()
	if now < c.offerAfter {
		return false
	}

	// If a receiver waits here, the sender has passed it over because it is the turn of the others.
	return !c.receivers.empty() || !c.receiverIsNear(now)
}

// isTurnOfOthers reports whether to prefer a partner in another process to one that waits here.
// Without such turns, partners here would starve those elsewhere.
func (c *channel) isTurnOfOthers(send bool) bool {
	here, elsewhere := &c.senders, c.remoteSenders
	if send {
		here, elsewhere = &c.receivers, c.remoteReceivers
	}
	if len(elsewhere) == 0 || here.empty() || runtime.DGNow() < c.turnOfOthersAt {
		return false
	}

	// The time begins with a turn of those here, or rare operations would always pass them over.
	if c.turnOfOthersAt == 0 {
		c.turnOfOthersAt = runtime.DGNow() + soon
		return false
	}
	c.turnOfOthersAt = 0
	return true
}

// considerOffers has service call makeOffers for the channel, if an offer may be possible.
func (c *channel) considerOffers() {
	if !c.inOffering && len(c.remoteReceivers) > 0 && !c.senders.empty() {
		c.inOffering = true
		channels.offering = append(channels.offering, c)
		serviceNow()
	}
}

// makeOffers is a part of service. It keeps the channels listed whose offers have to wait.
func (b *channelBacklog) makeOffers(m moment) {
	b.offering = lite.Filter(b.offering, func(c *channel) bool {
		c.inOffering = c.postponesOffers(m)
		if !c.inOffering {
			c.offerToAll()
		}
		return c.inOffering
	})
}

// postponesOffers reports whether it is too early for offers, and if so has service run again.
func (c *channel) postponesOffers(m moment) bool {
	// The running goroutine cannot be claimed before it waits in its native select.
	if m.now < c.offerAfter || aboutToSelect {
		wakeAt(max(c.offerAfter, m.now))
		return true
	}

	// An offer binds its sender for a round trip, in which a receiver here could take many values.
	if c.receiverIsNear(m.now) && !m.allIdle {
		wakeAt(m.now + postponeFor)
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		return true
	}
	return false
}

// offerToAll makes an offer to each process that has receivers and no open offer, while senders last.
func (c *channel) offerToAll() {
	for range c.remoteReceivers {
		to := c.remoteReceivers[0]
		if c.offerTo(to) < 0 {
			sender := c.senders.claimIf(true)
			if sender == nil {
				return
			}

			// The value may be received, even if this process dies before the answer.
			c.offers = append(c.offers, offer{to: to, sender: sender, ticket: sender.waiter.task.handOutTicket(), madeAt: runtime.DGNow()})
			countOpenOffers(1)
			c.noteChange()
			commitNow()
		}
		c.remoteReceivers = append(lite.Without(c.remoteReceivers, to), to) // they take turns
	}
}

// offerTo returns the index of the open offer to a process, or -1.
func (c *channel) offerTo(process uint32) int {
	for i := range c.offers {
		if c.offers[i].to == process {
			return i
		}
	}
	return -1
}

// encodeRendezvous encodes the new offers, and the announcement if that has changed.
func (c *channel) encodeRendezvous() {
	for i := range c.offers {
		if o := &c.offers[i]; !o.sent {
			o.sent = true
			w := beginNote(ofOffer)
			writeObject(w, c.object)
			if survival.enabled {
				w.Uint(o.ticket)
				w.Uint(uint64(o.sender.index))
			}
			form.EncodeValue(w, c.layout.typ, o.sender.value)
			endNoteTo(&draft.channels, o.to)
			wake(o.to)
		}
	}

	hasSenders := !c.senders.empty()
	if c.hasReceivers != c.toldReceivers || hasSenders != c.toldSenders {
		c.wakeForAnnouncement(c.hasReceivers && !c.toldReceivers, hasSenders && !c.toldSenders)
		c.toldReceivers, c.toldSenders = c.hasReceivers, hasSenders
		c.encodeWaiters()
	}
}

// wakeForAnnouncement names the processes that need to know of new receivers or senders here. The end
// of an announcement concerns only visitors: receivers listen, and senders get an answer.
func (c *channel) wakeForAnnouncement(receivers, senders bool) {
	if receivers || senders {
		wake(protocol.Maker(c.id)) // the likeliest partner
	}
	if receivers {
		for _, process := range c.knownSenders {
			wake(process)
		}
	}

	// Any process may have announced receivers without waking this one. See noteSender.
	if senders && !lite.Contains(c.knownSenders, self) {
		c.knownSenders = append(c.knownSenders, self)
		wakeAll()
	}
	if receivers && len(c.knownSenders) == 0 {
		wakeAll()
	}
}

// noteSender is called when another process shows that it sends on the channel. If that is news, the
// hub may be keeping this process's announcement back from it.
func (c *channel) noteSender(process uint32) {
	if lite.Contains(c.knownSenders, process) {
		return
	}

	c.knownSenders = append(c.knownSenders, process)
	if c.toldReceivers {
		wake(process)
		commitNow()
	}
}

// encodeWaiters writes the announcement. Others may get only the latest, so it says whether there ever
// were senders, and in a copy receivers.
func (c *channel) encodeWaiters() {
	w := make(protocol.Writer, 0, 4)
	w.Bool(c.toldReceivers)
	w.Bool(c.toldSenders)
	w.Bool(lite.Contains(c.knownSenders, self))
	if c.toldOfReceiver = c.toldOfReceiver || c.mustTellOfReceiver(); c.toldOfReceiver {
		w.Bool(true)
	}
	draft.channels.Fact(c.id, uint64(self), w)
}

func (c *channel) applyWaiters(process uint32, r *protocol.Reader) {
	c.setWaiters(process, r.Bool(), r.Bool())
	if r.Bool() {
		c.noteSender(process)
	}
	if len(r.Rest) > 0 && r.Bool() && !lite.Contains(c.knownReceivers, process) {
		c.knownReceivers = append(c.knownReceivers, process)
	}
}

// setWaiters records the announcement of another process.
func (c *channel) setWaiters(process uint32, receivers, senders bool) {
	c.remoteReceivers = lite.Without(c.remoteReceivers, process)
	c.remoteSenders = lite.Without(c.remoteSenders, process)
	if receivers {
		c.remoteReceivers = append(c.remoteReceivers, process)
		c.giveHeadStart()
	}
	if senders {
		c.remoteSenders = append(c.remoteSenders, process)
	}

	if len(c.remoteReceivers) == 0 {
		c.senders.endVisits()
	}
	if len(c.remoteSenders) == 0 {
		c.receivers.endVisits()
	}
	c.considerOffers()
}

// applyOffer answers an offer.
func (c *channel) applyOffer(from uint32, r *protocol.Reader) {
	var ticket, index uint64
	if survival.enabled {
		ticket, index = r.Uint(), r.Uint()
	}

	receiver := c.receivers.claimIf(true)
	if receiver != nil {
		keepReceipt(ticket, receipt{result: index})
		r.Rest = form.DecodeValue(r.Rest, c.layout.typ, receiver.value)
		noteChangeForGuard() // if the answer were lost, the sender would give the value to another copy
		receiver.complete(transferred)
		c.token.pace.NoteMiss()
	} else {
		r.Rest = form.DecodeValue(r.Rest, c.layout.typ, c.newValue())
		channels.refusedAt = runtime.DGNow()
	}

	w := beginNote(ofAnswer)
	writeObject(w, c.object)
	w.Uint(uint64(from))
	w.Bool(receiver != nil)
	if isNews := c.countAnswer(from, receiver != nil); isNews {
		endNoteAbout(&draft.channels, c.object)
	} else {
		endNoteTo(&draft.channels, from)
	}
	wake(from)
	c.noteSender(from)

	// A receiver that has come back quickly so far is likely to be back before the next offer.
	comesBack := receiver != nil && c.token.pace.InStreak()
	c.hasReceivers = !c.receivers.empty() || comesBack
	c.noteChange()
	commitNow()
}

func (c *channel) applyAnswer(from uint32, r *protocol.Reader) {
	to, accepted := uint32(r.Uint()), r.Bool()
	c.countAnswer(to, accepted)
	if to == self {
		c.settleOffer(from, accepted)
	}
}

// countAnswer reports whether an answer changes the refusals, which every holder counts for giveHeadStart.
func (c *channel) countAnswer(to uint32, accepted bool) (changed bool) {
	before := c.refusals[to]
	if accepted {
		delete(c.refusals, to)
	} else if c.refusals == nil {
		c.refusals = map[uint32]int{to: 1}
	} else {
		c.refusals[to]++
	}
	return c.refusals[to] != before
}

// giveHeadStart delays the next offer for a process that keeps losing the race for receivers, as
// one that is farther from the hub would for ever.
func (c *channel) giveHeadStart() {
	for _, rival := range c.remoteSenders {
		if lost := c.refusals[rival] - c.refusals[self]; lost > mostRefusals {
			c.offerAfter = max(c.offerAfter, runtime.DGNow()+min(int64(lost)*tenure.QuickGap, eventually))
		}
	}
}

// settleOffer completes the sender of the open offer to a process, if there is one.
func (c *channel) settleOffer(to uint32, accepted bool) {
	i := c.offerTo(to)
	if i < 0 {
		return
	}
	settled, sender := c.offers[i], c.offers[i].sender
	c.offers = lite.Without(c.offers, settled)
	countOpenOffers(-1)

	if accepted {
		sender.complete(transferred)
		c.token.pace.NoteMiss()
		c.token.countMove()
	} else {
		if sender.waiter.alsoReceives { // see mostBackOff
			now := runtime.DGNow()
			c.offerAfter = now + settled.backOff(now)
		}
		sender.complete(tryAgain)
	}
	c.considerOffers()
}

// forget handles the end of a process. What it has not accepted in a commit it has never received.
func (c *channel) forget(process uint32) {
	c.setWaiters(process, false, false)
	c.settleOffer(process, false)
	c.knownSenders = lite.Without(c.knownSenders, process)
}
