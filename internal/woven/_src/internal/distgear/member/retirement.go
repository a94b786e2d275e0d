package member

// This file lets a copy leave the state before its shutdown code changes that. The process then goes on with its heap as
// a private one: see protocol.Retire.
//
// To drop only the changes of the shutdown code would let the workers go on for longer. But they would compute from a heap
// that the state no longer equals, and store the results.

import (
	"internal/distgear/diff"
	"internal/distgear/masks"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A retirementState says how far the copy has left. From hasBegun on it encodes no step, makes no commit and asks for no
// token. Until isComplete, changes of other copies may still arrive, so it lacks their tokens. Afterwards it has all.
type retirementState struct{ hasBegun, isComplete bool }

var retirement retirementState

// retire sends the last commit, which lacks all open steps.
func (r *retirementState) retire() {
	if r.hasBegun {
		return
	}

	// A draft that depends on an exposed turn is given up, as in a death. No answer has covered it.
	givesUp := !MayCommit()
	if !givesUp {
		commit()
	}
	turns.exposed = nil
	runtime.DGEachHolder(runtime.DGHolder.Release)
	turns.releaseCommit()
	send(&protocol.Message{Kind: protocol.Retire})
	guard.Retired(givesUp)
	write()

	// The invariants are those of a process that commits.
	r.hasBegun, settings.verify = true, false

	// What waits in a shared queue is for the other copies. Empty values are rather those of a semaphore.
	eachChannel(func(c *channel) {
		for c.isTaker = true; c.buffer.length > 0 && c.layout.size > 0; {
			c.buffer.pop()
		}
	})
}

// complete follows the hub's confirmation of the Retire.
func (r *retirementState) complete() {
	r.isComplete = true
	statistics.keepForGood()
	for _, each := range table.wordTokens {
		each.get().keepForGood()
	}

	eachChannel(func(c *channel) {
		c.token.keepForGood()
		for len(c.offers) > 0 {
			c.forget(c.offers[0].to)
		}
		for _, others := range [...]*[]uint32{&c.remoteReceivers, &c.remoteSenders} {
			for len(*others) > 0 {
				c.forget((*others)[0])
			}
		}
	})
}

func (t *token) keepForGood() {
	t.recall, t.recallWrite = 0, false
	t.granted(true, self)
}

// eachChannel also visits the channels that a survey is hiding.
func eachChannel(visit func(*channel)) {
	for _, record := range table.byIndex {
		if o := record.get(); o != nil {
			if c, isChannel := o.detail.(*channel); isChannel {
				visit(c)
			}
		}
	}
}

// discardsStep precedes the encoding of the calling goroutine's step. It reports whether it has ended the step instead.
func (r *retirementState) discardsStep() bool {
	switch shutsDown := runtime.DGShutsDown(); {
	case r.hasBegun && !shutsDown && stepChangesState():
		guard.WarnOfLateChange()
	case r.hasBegun:
	case shutsDown && stepChangesState():
		r.retire()
	default:
		return false
	}

	// The logs of maps stay, so that a lazy map never forgets what only this process knows.
	if changed := (*mapsOfStep)(*runtime.DGMapsOfStep()); changed != nil {
		for _, m := range changed.maps {
			m.step = nil
		}
		changed.maps = nil
	}
	runtime.DGTakeStep(func(uintptr, *runtime.DGMask, uintptr) {})
	return true
}

// beforeSelect is for a copy that has been asked to end. It retires the copy if shutdown code may give a value to the
// others, or take one from them. It may release the lock, while the copy drains.
func (r *retirementState) beforeSelect(s *selection) {
	for i, each := range s.cases {
		c := channelAt(each.Channel)
		if c == nil || c.capacity == 0 && runtime.DGHasOneActive {
			continue
		}

		for s.block && !s.isSend(i) && guard.PausesAt(c.object) {
			Sleep(10 * millisecond)
		}

		// A goroutine that counts as shutdown code only for lack of work may be an idle worker, and may still take a value.
		takes := c.buffer.length > 0 && !c.hasEndedHere && runtime.DGHasLearntOfSignal()
		if s.isSend(i) && runtime.DGShutsDown() || takes {
			r.retire()
		}
	}
}

// endHere is the close of a channel by shutdown code. The receivers of this process find it closed and empty, so that they
// can finish their work and end. The other copies go on with it.
func (c *channel) endHere() (wasOpen bool) {
	wasOpen = !c.closed && !c.hasEndedHere
	c.hasEndedHere = true
	for w := c.receivers.claimIf(true); w != nil; w = c.receivers.claimIf(true) {
		w.complete(foundClosed)
	}
	return wasOpen
}

// stepChangesState reports whether the calling goroutine's open step has changed anything but the copy's own fields.
func stepChangesState() (changes bool) {
	if changed := (*mapsOfStep)(*runtime.DGMapsOfStep()); changed != nil && len(changed.maps) > 0 {
		return true
	}

	sweeps := runtime.DGEachMark(func(card uintptr, marked *runtime.DGMask, _ uintptr) {
		if changes || runtime.DGIsAbsent(card) {
			return
		}
		eachMarkedRange(card, (*masks.Mask)(marked), func(o *object, low, high uintptr) {
			changes = changes || o.differsFromTwin(low, high)
		})
	})
	return changes || sweeps
}

// differsFromTwin looks at the shared leaves within a range of one card.
func (o *object) differsFromTwin(low, high uintptr) (differs bool) {
	o.layout.eachLeaf(0, low, high, func(_ *layout, offset, size uintptr) {
		if start, end := max(offset, low), min(offset+size, high); start < end {
			p := unsafe.Add(o.address, start)
			differs = differs || !diff.Equal(p, runtime.DGTwin(p), end-start)
		}
	})
	return differs
}
