package member

// This file is the part of the verify mode that checks the runtime's own state. The invariants stand
// above the types token, channel, rendezvous, waiter and selection. Most of them say that nothing
// is forgotten, so a fault that would hang the program ends it with a message instead.
// paging/invariants.go has the checks of paged maps, and survival_invariants.go those of families and steps.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"internal/runtime/atomic"
	"runtime"
)

// stepsPerRelease bounds the average work of checkInvariants. A step is a token, a waiting goroutine's
// case, or an element of a list. Most programs have fewer, and are checked whole at every release.
const stepsPerRelease = 64

// A checkProgress spreads the checks over the releases of the lock.
type checkProgress struct {
	next  int // the index in table.checkedTokens at which to go on
	steps int // that were taken and are not paid for yet
}

var checks checkProgress

// assertLockHeld is for a function that needs the lock. Without the verify mode it only tests a flag.
func assertLockHeld() {
	if settings.verify {
		checkLockHeld()
	}
}

// checkLockHeld finds every caller that has not taken the lock. It finds one that has released the lock for a wait
// only if no other goroutine holds it: to record the holder would slow down every lock of the program.
//
//go:noinline
func checkLockHeld() {
	if !runtime.DGIsInside() || atomic.Load(&mutex.word) == 0 {
		caller, _, _, _ := runtime.Caller(2) // behind assertLockHeld
		lock()
		violated(runtime.FuncForPC(caller).Name() + " is called without the lock")
	}
}

// checkInvariants precedes the release of the lock. It takes the tokens in turn, each with its
// channel, so that a program with a million locks does not check them all for every Unlock.
func checkInvariants() {
	checkLockHeld()
	require(!aboutToSelect, "a goroutine releases the lock while it is about to select")
	require(len(draft.message.Releases) == 0 || schedule.commitAt != 0, "a token was released, and no commit is due")
	require(!draft.hubKeepsPieces && !openNote.isOpen, "a commit or a note is unfinished")
	if joined {
		role.check()
	}
	require(len(draft.notices) == 0 || schedule.commitAt != 0, "a notice is to follow a commit, and none is due")
	checkServing()
	checkSteps()
	checkBursts()
	checkFamilies(familiesPerRelease)

	checks.steps = max(checks.steps-stepsPerRelease, 0)
	for left := len(table.checkedTokens); left > 0 && checks.steps < stepsPerRelease; left-- {
		checks.next = (checks.next + 1) % len(table.checkedTokens)
		table.checkedTokens[checks.next].get().check()
	}
}

// checkEverything is for a process that has nothing else to do, perhaps because of a fault.
func checkEverything() {
	checkAllFamilies()
	for _, t := range table.checkedTokens {
		t.get().check()
	}
	checks.steps = 0
}

// violated ends the program because of a fault in this package.
func violated(fault string) {
	settings.verify = false // the last messages must not meet the fault again
	end(protocol.ExitFinding, "distgear: internal error in "+describeProcess(self)+": "+fault+
		"\n\tAn invariant of DistGear's runtime is broken. Please report this, with the program if you can.\n")
}

func require(holds bool, fault string) {
	if !holds {
		violated(fault)
	}
}

func (t *token) require(holds bool, fault string) {
	if !holds {
		violated(t.describe() + ": " + fault)
	}
}

func (t *token) describe() string {
	if t.channel == nil {
		return t.object.describe(uintptr(t.object.offsetOf(t.word)))
	}
	element, _ := runtime.DGTypeName(t.channel.layout.typ)
	return "a channel of " + element + " with capacity " + lite.Decimal(t.channel.capacity)
}

// isListed is contains, and counts its steps.
func isListed[T comparable](list []T, x T) bool {
	checks.steps += len(list)
	return lite.Contains(list, x)
}

func (t *token) check() {
	checks.steps++
	if t.lock != typeinfo.NoLock {
		t.checkLock()
		return
	}
	t.checkWants()
	t.checkRecall()

	if t.channel != nil {
		t.require(!t.cached, "its token is cached")
		t.channel.check()
		return
	}

	mayLoad, mayChange := runtime.DGCachedToken(t.word)
	if t.isBundled() {
		t.require(!t.cached && !t.isSummed() && !t.isInBursts(), "it is in a bundle, and is used by its own token")
		t.require(!mayLoad || t.ruling().held == mayWrite, "the fast path is open, and the token of its bundle has left")
		return
	}
	t.require(!t.cached || t.held != noRight, "its token is cached, and not held")
	t.require(!mayLoad || t.cached, "the fast path is open, and its token is not cached")
	t.require(!mayChange || t.held == mayWrite, "the fast path lets a reader write")
	t.checkSum()
}

func (t *token) checkLock() {
	admitsReaders, admitsAll := runtime.DGCachedToken(t.word)
	t.require(!admitsReaders || t.held >= mayRead && (t.recall == 0 || t.inRecalled), "it admits goroutines, and its token is gone or wanted")
	t.require(!admitsAll || t.held == mayWrite, "it admits a writer, and the process is a reader")
	t.require(len(t.waiters) == 0 || t.inWanted || t.askedRead || t.askedNeeds != 0 || t.recall != 0, "a goroutine waits, and the hub is not asked")
}

func (t *token) checkSum() {
	t.require(t.isSummed() == isListed(table.sums[cardOf(t.word)], untrace(t)), "it is summed or in table.sums, and not both")

	mayLoad, _ := runtime.DGCachedToken(t.word)
	width := runtime.DGCachedAddition(t.word)
	t.require(width == 0 || t.cached, "the fast path adds, and its token is not cached")
	if t.held != mayWrite {
		t.require(width == 0 || width == t.sum.Width(), "the fast path lets a reader add to a word that is not summed")
		t.require(!mayLoad || !t.isSummed(), "the fast path lets a reader load a summed word")
	}
}

func (t *token) checkWants() {
	var readerWaits, writerWaits bool
	for _, w := range t.waiters {
		t.require(w.right > t.held, "a goroutine waits for a right that the process has")
		readerWaits = readerWaits || w.right == mayRead
		writerWaits = writerWaits || w.right == mayWrite
	}
	checks.steps += len(t.waiters)

	t.require(t.wantsRead == readerWaits && (t.needs != 0) == writerWaits, "the wants for its token differ from those of the waiters")
	t.require(t.held < mayWrite || t.askedNeeds == 0, "the writer has an open Want")
	t.require(!t.askedRead || t.wantsRead, "a Want to read is open, and no reader waits")

	if t.inWanted {
		t.require(isListed(tokens.wanted, t), "its token is missing in wantedTokens")
		return
	}
	t.require(t.held == mayWrite || t.allNeeds()&^t.askedNeeds == 0, "a goroutine waits to write, and the hub is not asked")
	t.require(!t.wantsRead || t.askedRead, "a goroutine waits to read, and the hub is not asked")
}

func (t *token) checkRecall() {
	t.require(t.recall == 0 || t.held != noRight, "its token is recalled, and not held")
	t.require(!t.recallWrite || t.recall != 0, "recallWrite is set without a recall")
	t.require(t.recall == 0 || t.held == mayWrite || t.recallWrite, "a reader is recalled for another reader")
	t.require(t.woken > 0 || t.woken == 0 && !t.promised, "its token is promised, and no goroutine was woken")
	t.require(!t.passing || t.channel != nil && t.channel.capacity > 0 && t.held != mayRead, "its token is passing, and may not go back unasked")

	if t.inRecalled {
		t.require(isListed(tokens.recalled, t), "its token is missing in recalledTokens")
		return
	}
	if t.recall == 0 || t.woken > 0 {
		return
	}

	// A word's value does not count: the program may overwrite a mutex without any lock.
	met := metByWords
	if t.channel != nil {
		met = t.meets()
	}
	t.require(t.recall&met == 0, "its token is due, and service will not release it")
	t.require(!t.cached, "its token is recalled, and service will not close the fast path")
}

func (c *channel) check() {
	t, length := c.token, c.buffer.length
	t.require(0 <= c.committed && c.committed <= length && length <= min(c.capacity, c.buffer.room), "the counts of its buffer are out of order")
	t.require(!c.closedHere || c.closed, "it was closed here, and is open")

	if c.bufferChanged {
		t.require(c.inChanged, "its buffer has changed, and no commit will carry that")
		t.require(t.held == mayWrite || t.isBeingReleased(), "its buffer has changed without the token")
	} else {
		t.require(c.committed == length, "its buffer differs from that of the last commit")
	}
	if c.inChanged {
		t.require(isListed(channels.changed, c), "it is missing in changedChannels")
		t.require(schedule.commitAt != 0, "it has changed, and no commit is due")
	}

	c.checkQueue(&c.senders)
	c.checkQueue(&c.receivers)
	t.require(c.senders.empty() || !c.closed, "a sender waits, and it is closed")
	t.require(c.receivers.empty() || !c.drained(), "a receiver waits, and it is closed and empty")

	if c.capacity == 0 {
		c.checkRendezvous()
		c.checkOffers()
		return
	}
	t.require(t.held < mayWrite || c.needs()&c.meets() == 0, "a goroutine waits, and could continue")
	t.require(c.senders.visitors+c.receivers.visitors+len(c.offers) == 0, "it has a buffer, and visitors or offers")
}

// isBeingReleased reports whether the next commit releases the token.
func (t *token) isBeingReleased() bool {
	checks.steps += len(draft.message.Releases)
	for _, released := range draft.message.Releases {
		if released.Key == t.key() {
			return true
		}
	}
	return false
}

func (c *channel) checkQueue(q *waitQueue) {
	t := c.token
	var previous *waitingCase
	visitors := 0
	for queued := q.first; queued != nil; previous, queued = queued, queued.next {
		t.require(queued.prev == previous && queued.queue == q && queued.channel == c, "a queue is linked wrongly")

		w := queued.waiter
		t.require(w.chosen == nil, "a completed select is still in a queue")
		t.require(q == &c.senders || w.alsoReceives, "a select without a receive is among the receivers")
		for i := range w.cases {
			t.require(w.cases[i].queue != nil, "a select has left only some of its queues")
		}
		checks.steps += len(w.cases)

		if w.visiting {
			t.require(len(w.cases) == 1 && w.proxy == nil, "a visitor waits for several cases")
			visitors++
		}
	}
	t.require(q.last == previous, "a queue is linked wrongly")
	t.require(q.visitors == visitors, "a queue miscounts its visitors")
}

func (c *channel) checkRendezvous() {
	t := c.token
	t.require(!lite.Contains(c.remoteReceivers, self) && !lite.Contains(c.remoteSenders, self), "the process counts itself among the others")
	t.require(c.senders.visitors == 0 || len(c.remoteReceivers) > 0, "a sender visits, and no process has receivers")
	t.require(c.receivers.visitors == 0 || len(c.remoteSenders) > 0, "a receiver visits, and no process has senders")

	t.require(c.receivers.empty() || c.hasReceivers, "a receiver waits, and hasReceivers is not set")
	isTold := c.toldReceivers == c.hasReceivers && c.toldSenders != c.senders.empty()
	t.require(isTold || c.inChanged, "its waiters have changed, and no commit will carry that")

	// Only one select can be in both queues, because it cannot meet itself.
	sender, moreSenders := c.senders.residents()
	receiver, moreReceivers := c.receivers.residents()
	if sender != nil && receiver != nil {
		t.require(sender == receiver && !moreSenders && !moreReceivers, "a sender and a receiver wait for each other")
	}
}

// residents returns the first waiter that is not visiting, and reports whether there is another.
func (q *waitQueue) residents() (first *waiter, more bool) {
	for queued := q.first; queued != nil; queued = queued.next {
		if w := queued.waiter; w.visiting || w == first {
			continue
		}
		if first != nil {
			return first, true
		}
		first = queued.waiter
	}
	return first, false
}

func (c *channel) checkOffers() {
	t := c.token
	for i, o := range c.offers {
		t.require(c.offerTo(o.to) == i, "two offers to one process are open")
		t.require(o.sender.queue == nil && o.sender.waiter.chosen == nil, "the sender of an open offer is not claimed, or is completed")
		t.require(o.sent || c.inChanged, "no commit will carry an offer")
	}

	if c.inOffering {
		t.require(isListed(channels.offering, c), "it is missing in offeringChannels")
		return
	}
	for _, process := range c.remoteReceivers {
		t.require(c.senders.empty() || c.offerTo(process) >= 0, "a sender waits, and a process with receivers gets no offer")
	}
}
