package member

// This file finds the goroutines of a copy that wait for one which has ended with its copy.
//
// Nothing says which goroutine a channel is meant for, so the rules go by the copies that have made and used it. A channel
// is abandoned if its maker has ended, and no live copy has used its other end. The rules would rather miss a hang than
// report a healthy wait.
//
// An operation that need not wait pays one store. The link's goroutine judges the others, and wakes a goroutine that
// hangs, which reports its own line and waits again.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// hangsAfter counts from the beginning of the wait and from the end of the copy, so that an heir has time to act.
	hangsAfter = 5000 * millisecond

	// Reviews lie at least leastReviewPeriod apart, and take at most one part in reviewShare of the time.
	leastReviewPeriod = 500 * millisecond
	reviewShare       = 500

	// A request leads to its channel for the reply by at most deepestReply pointers, in objects up to largestRequest.
	deepestReply   = 3
	largestRequest = 1024
)

// A Hang says what a goroutine waits for in vain. It is 0 for a healthy wait.
type Hang uint8

// The hangs.
const (
	HangsAtSend    Hang = iota + 1 // no receiver is left
	HangsAtReceive                 // no sender is left
	HangsForReply                  // its request lies in a buffer that has no receiver left
)

// channelUsers is what a channel knows of those who have ever used it.
type channelUsers struct {
	hasReceiverHere, hasSenderHere bool
	toldOfReceiver                 bool     // a commit has announced hasReceiverHere
	knownReceivers                 []uint32 // the other copies that have announced that
}

// A watchedWait is a part of a waiter. All but hang is zero unless the waiter is in the list of a hangWatch.
type watchedWait struct {
	older, newer *waiter
	seenAt       int64 // by the first review
	mayIdle      bool  // see runtime.DGMayIdle
	hang         Hang
}

// A hangWatch is empty in a process that is no copy.
type hangWatch struct {
	newest *waiter // the goroutines that wait now, and have not reported this wait
	dueAt  int64

	// The copies that are older than this one and not among atJoin had ended at joinedAt.
	endedAt  map[uint32]int64
	atJoin   []uint64
	joinedAt int64
}

var hangs = hangWatch{endedAt: map[uint32]int64{}}

// noteTurn follows the hub's Enter, which lists the copies. That of version 0.3.0 lists none.
func (h *hangWatch) noteTurn(copies []uint64) {
	if h.joinedAt == 0 {
		h.atJoin, h.joinedAt = append([]uint64(nil), copies...), runtime.DGNow()
	}
}

// endOf returns when this copy has learnt of the end of another, or 0 if that may live.
func (h *hangWatch) endOf(process uint32) int64 {
	switch at := h.endedAt[process]; {
	case process == self:
		return 0
	case at != 0:
		return max(at, h.joinedAt)
	case runtime.DGHasOneActive, process < self && len(h.atJoin) > 0 && !lite.Contains(h.atJoin, uint64(process)):
		return h.joinedAt
	}
	return 0
}

// HasEnded reports whether a copy is known to have left the state.
func HasEnded(process uint32) bool { return hangs.endOf(process) != 0 }

func (h *hangWatch) areLongGone(now int64, processes ...uint32) bool {
	for _, process := range processes {
		if at := h.endOf(process); process != self && (at == 0 || now < at+hangsAfter) {
			return false
		}
	}
	return true
}

// begin lists the waiter of a select, unless a private channel may bring it work.
func (h *hangWatch) begin(w *waiter, s *selection) {
	for _, c := range s.cases {
		if c.Channel != nil && runtime.DGChannelIndex(c.Channel) == 0 && !onlyEndsWaits(c.Channel) {
			return
		}
	}

	w.mayIdle, w.older = runtime.DGMayIdle(), h.newest
	if w.older != nil {
		w.older.newer = w
	}
	h.newest = w
}

// onlyEndsWaits reports whether a private channel looks like that of a timer or a context.
func onlyEndsWaits(channel unsafe.Pointer) bool {
	element, capacity, ofTimer, _ := runtime.DGDescribeChannel(channel)
	return ofTimer || capacity == 0 && element.Size() == 0
}

// end takes a waiter off the list, if it is there.
func (h *hangWatch) end(w *waiter) {
	if w.older != nil {
		w.older.newer = w.newer
	}
	if w.newer != nil {
		w.newer.older = w.older
	} else if h.newest == w {
		h.newest = w.older
	}
	w.older, w.newer = nil, nil
}

// review runs in each turn of the link's goroutine.
func (h *hangWatch) review(now int64) {
	if now < h.dueAt || h.newest == nil {
		return
	}

	var stranded map[uint64]bool
	for w := h.newest; w != nil; w = w.older {
		if w.seenAt == 0 {
			w.seenAt = now
		}

		// A waiter that is in no queue has been claimed.
		if now < w.seenAt+hangsAfter || len(w.cases) == 0 || w.cases[0].queue == nil {
			continue
		}
		if stranded == nil {
			stranded = h.findStrandedReplies(now)
		}
		if hang := h.judge(w, stranded, now); hang != 0 && w.claim() {
			w.hang = hang
			w.cases[0].complete(tryAgain)
		}
	}
	h.dueAt = now + max(leastReviewPeriod, reviewShare*(runtime.DGNow()-now))
}

// judge takes a send for the purpose of a select, and its receives for ways to give up. Without a send, one live channel
// makes the wait healthy: a subscriber waits for news, and also for the end of its room.
func (h *hangWatch) judge(w *waiter, stranded map[uint64]bool, now int64) Hang {
	sends, hasLiveReceiver, hasLiveSender := false, false, false
	for i := range w.cases {
		switch c := w.cases[i].channel; {
		case w.cases[i].sends:
			// A goroutine of start-up may offer values, such as IDs, long before any request takes one.
			sends = true
			hasLiveReceiver = hasLiveReceiver || !h.lacksReceiver(c, now) || w.mayIdle && guard.IsOfStartUp(c.object)
		case stranded[c.id] && !w.mayIdle:
			return HangsForReply
		default:
			hasLiveSender = hasLiveSender || w.mayIdle || !h.lacksSender(c, now)
		}
	}

	switch {
	case sends && !hasLiveReceiver:
		return HangsAtSend
	case !sends && !hasLiveSender:
		return HangsAtReceive
	}
	return 0
}

func (h *hangWatch) lacksReceiver(c *channel, now int64) bool {
	// A maker does not announce that it receives, so another that lives may be the receiver.
	hasEndedUser := !c.madeHere() || len(c.knownReceivers) > 0
	return hasEndedUser && !c.hasReceiverHere && len(c.remoteReceivers) == 0 &&
		h.areLongGone(now, protocol.Maker(c.id)) && h.areLongGone(now, c.knownReceivers...)
}

// lacksSender reports false for a queue, to which any request may yet send.
func (h *hangWatch) lacksSender(c *channel, now int64) bool {
	isQueue := c.capacity > 1 && c.layout.size > 0 || guard.IsOfStartUp(c.object)
	return !isQueue && !c.madeHere() && !c.hasSenderHere &&
		h.areLongGone(now, protocol.Maker(c.id)) && h.areLongGone(now, c.knownSenders...)
}

// findStrandedReplies returns the IDs of this copy's reply channels whose requests lie in a buffer without a live receiver.
func (h *hangWatch) findStrandedReplies(now int64) map[uint64]bool {
	replies := map[uint64]bool{}
	for _, each := range table.fed {
		c := each.get()
		if c.buffer.length == 0 || !h.lacksReceiver(c, now) {
			continue
		}
		for i := range c.buffer.length {
			findOwnChannels(c.layout, c.buffer.at(i), c.layout.size, deepestReply, replies)
		}
	}
	return replies
}

// findOwnChannels follows only what this copy has made, so it stays within a request.
func findOwnChannels(l *layout, p unsafe.Pointer, size uintptr, depth int, found map[uint64]bool) {
	l.eachLeaf(0, 0, size, func(leaf *layout, offset, _ uintptr) {
		if leaf.kind != kindPointer {
			return
		}
		switch o := objectAt(*(*unsafe.Pointer)(unsafe.Add(p, offset))); {
		case o == nil || !o.madeHere() || guard.IsOfStartUp(o):
		case o.kind == channelObject:
			found[o.id] = true
		case o.kind == memoryObject && o.size <= largestRequest && depth > 1:
			findOwnChannels(o.layout, o.address, o.size, depth-1, found)
		}
	})
}

// noteFirstPut follows the first value that this process has put into the buffer.
func (c *channel) noteFirstPut() {
	c.hasSenderHere = true
	if runtime.DGIsCopy && !c.madeHere() && c.layout.size > 0 && !c.layout.plain {
		table.fed = append(table.fed, untrace(c))
	}
}

// mustTellOfReceiver is asked by a commit that has the channel anyway, so the announcement costs no message.
func (c *channel) mustTellOfReceiver() bool {
	return c.hasReceiverHere && !c.toldOfReceiver && runtime.DGIsCopy && !runtime.DGHasOneActive && !c.madeHere()
}
