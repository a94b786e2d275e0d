package member

// This file joins a sender and a receiver of a channel without a buffer across processes.
//
// Each process tells the others whether it has waiting receivers, and waiting senders. A process
// with a sender claims it, so that its select cannot choose another case, and offers its value to
// a process with receivers. That one accepts, or refuses if the receiver is gone, and the sender
// then tries again.

import (
	"internal/distgear/protocol"
	"runtime"
)

// mostBackOff bounds the random pause after a refusal. Without it, two selects that each send to
// the other would claim themselves and refuse the other for ever.
const mostBackOff = millisecond

// mostRefusals is how often a process may lose against others before they give way.
const mostRefusals = 8

type rendezvous struct {
	remoteReceivers, remoteSenders []uint32

	// What the others were told, or will be by the next commit. Receivers are taken back only in
	// answer to an offer, so that partners within this process cause no messages.
	hasReceivers, toldReceivers, toldSenders bool

	offers     []offer // not answered yet; at most one to each process
	offerAfter int64
	inOffering bool
	refusals   map[uint32]int // of each process's offers, in a row

	turnOfOthersAt int64
	metAt          int64 // the last meeting within this process, while others have receivers too
}

type offer struct {
	to     uint32
	sender *waitingCase
	sent   bool
}

var offeringChannels []*channel

func (c *channel) noteWaiter(send bool) {
	if send {
		c.noteChange()
		c.considerOffers()
	} else if !c.hasReceivers {
		c.hasReceivers = true
		c.noteChange()
		commitNow()
	}
}

func (c *channel) noteMeeting() {
	if len(c.remoteReceivers) > 0 {
		c.metAt = runtime.DGNow()
	}
}

// receiverIsNear reports whether a receiver of this process has just taken a value, and so may be
// back before an offer is answered.
func (c *channel) receiverIsNear(now int64) bool {
	return now < c.metAt+quickGap && c.senders.visitors == 0
}

// worthOffering reports whether a sender that could also wait should ask another process first.
func (c *channel) worthOffering() bool {
	now := runtime.DGNow()
	return c.offerAfter <= now && (!c.receivers.empty() || !c.receiverIsNear(now))
}

// isTurnOfOthers reports whether to prefer a partner in another process to one that waits here.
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

func (c *channel) considerOffers() {
	if !c.inOffering && len(c.remoteReceivers) > 0 && !c.senders.empty() {
		c.inOffering = true
		offeringChannels = append(offeringChannels, c)
		serviceNow()
	}
}

// makeOffers runs on the link's goroutine, or for a goroutine that is about to wait.
func makeOffers(m moment) {
	offeringChannels = filter(offeringChannels, func(c *channel) bool {
		// The running goroutine cannot be claimed before it waits in its native select.
		if m.now < c.offerAfter || aboutToSelect {
			wakeAt(max(c.offerAfter, m.now))
			return true
		}

		if c.receiverIsNear(m.now) && !m.allIdle {
			wakeAt(m.now + workPerSync)
			runtime.DGWakeLinkWhen(runtime.DGAllIdle)
			return true
		}

		for range c.remoteReceivers {
			to := c.remoteReceivers[0]
			if c.offerTo(to) < 0 {
				sender := c.senders.claimIf(true)
				if sender == nil {
					break
				}
				c.offers = append(c.offers, offer{to: to, sender: sender})
				sender.markSeen()
				c.noteChange()
				commitNow()
			}
			c.remoteReceivers = append(without(c.remoteReceivers, to), to) // they take turns
		}
		c.inOffering = false
		return false
	})
}

func (c *channel) offerTo(process uint32) int {
	for i := range c.offers {
		if c.offers[i].to == process {
			return i
		}
	}
	return -1
}

func (c *channel) encodeRendezvous() {
	for i := range c.offers {
		if o := &c.offers[i]; !o.sent {
			o.sent = true
			w := c.beginRecord(recordOffer)
			w.Uint(uint64(o.to))
			encodeValue(w, c.layout, o.sender.value, c.layout.size)
		}
	}

	if hasSenders := !c.senders.empty(); c.hasReceivers != c.toldReceivers || hasSenders != c.toldSenders {
		c.toldReceivers, c.toldSenders = c.hasReceivers, hasSenders
		c.encodeWaiters(self, c.toldReceivers, c.toldSenders)
	}
}

func (c *channel) encodeWaiters(process uint32, receivers, senders bool) {
	w := c.beginRecord(recordWaiters)
	w.Uint(uint64(process))
	w.Bool(receivers)
	w.Bool(senders)
}

func (c *channel) encodeAllWaiters() {
	c.encodeWaiters(self, c.toldReceivers, c.toldSenders)
	for _, list := range [...][]uint32{c.remoteReceivers, c.remoteSenders} {
		for _, process := range list {
			c.encodeWaiters(process, contains(c.remoteReceivers, process), contains(c.remoteSenders, process))
		}
	}
}

func (c *channel) applyWaiters(r *protocol.Reader) {
	c.setWaiters(uint32(r.Uint()), r.Bool(), r.Bool())
}

func (c *channel) setWaiters(process uint32, receivers, senders bool) {
	c.remoteReceivers, c.remoteSenders = without(c.remoteReceivers, process), without(c.remoteSenders, process)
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

func (c *channel) applyOffer(from uint32, r *protocol.Reader) {
	mine := uint32(r.Uint()) == self
	receiver := c.receivers.claimIf(mine)
	if receiver != nil {
		decodeValue(r, receiver.value)
		receiver.complete(transferred)
	} else {
		decodeValue(r, c.newValue())
	}
	if !mine {
		return
	}

	w := c.beginRecord(recordAnswer)
	w.Uint(uint64(from))
	w.Bool(receiver != nil)

	// A receiver that has come back quickly so far is likely to be back before the next offer.
	c.hasReceivers = !c.receivers.empty() || receiver != nil && c.token.streak > 0
	c.noteChange()
	commitNow()
}

func (c *channel) applyAnswer(from uint32, r *protocol.Reader) {
	to, accepted := uint32(r.Uint()), r.Bool()
	if accepted {
		delete(c.refusals, to)
	} else if c.refusals == nil {
		c.refusals = map[uint32]int{to: 1}
	} else {
		c.refusals[to]++
	}

	if to == self {
		c.settleOffer(from, accepted)
	}
}

// giveHeadStart delays the next offer for a process that keeps losing the race for receivers, as
// one that is farther from the hub would for ever.
func (c *channel) giveHeadStart() {
	for _, rival := range c.remoteSenders {
		if lost := c.refusals[rival] - c.refusals[self]; lost > mostRefusals {
			c.offerAfter = max(c.offerAfter, runtime.DGNow()+min(int64(lost)*quickGap, eventually))
		}
	}
}

func (c *channel) settleOffer(to uint32, accepted bool) {
	i := c.offerTo(to)
	if i < 0 {
		return
	}
	sender := c.offers[i].sender
	c.offers = without(c.offers, c.offers[i])

	if accepted {
		sender.complete(transferred)
	} else {
		if sender.waiter.alsoReceives {
			c.offerAfter = runtime.DGNow() + int64(runtime.DGRandom(mostBackOff))
		}
		sender.complete(tryAgain)
	}
	c.considerOffers()
}

// forget handles the end of a process. What it has not accepted in a commit it has never received.
func (c *channel) forget(process uint32) {
	c.setWaiters(process, false, false)
	c.settleOffer(process, false)
}
