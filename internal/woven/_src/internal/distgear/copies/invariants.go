package copies

// This file is the part of the verify mode that checks the invariants of lazyMap, entryCache, queryQueue, answerGate,
// dutyTable and timerQueue.

import (
	"internal/distgear/member"
	"internal/runtime/atomic"
)

// stepsPerRelease bounds the average work of Check. A step is a shared object or a cached entry.
const stepsPerRelease = 64

// checkDebt is the number of steps that the last look at all lazy maps has taken, and that are not paid for yet.
var checkDebt int

// Check looks at the lazy maps only now and then, so that a copy with a million entries does not check them all for
// every Unlock.
func (*server) Check() {
	answers.check()
	member.Require(queries.answered+uint64(len(queries.open)) == queries.sent, "a query about a lazy map is neither open nor resolved")

	// Between the frames of an update a map may have its new length, and not all its news.
	checkDebt = max(checkDebt-stepsPerRelease, 0)
	if checkDebt > 0 || arriving.isUnderWay {
		return
	}
	checkDebt += duties.check() + timers.check()
	member.EachObject(func(o *member.Object) {
		checkDebt++
		if m, isMap := o.Stored.(*storedMap); isMap && m.lazy != nil {
			checkDebt += len(m.lazy.cache.byIdentity)
			m.lazy.check()
		}
	})
}

func (g *answerGate) check() {
	member.Require(g.confirmed <= g.sent && g.sent <= g.finished, "the hub has confirmed a change that was not sent")
	member.Require(g.mustWait.Load() || g.confirmed == g.finished, "responses may be sent ahead of a change")
}

// check returns the number of its steps.
func (b *dutyBook) check() (steps int) {
	for _, t := range b.tables {
		member.Require(t.Owner == thisCopy.number, "a copy writes a table of inherited work that is not its own")
		member.Require(t.remaining >= 0, "more items of inherited work have left a table than it had")
		for _, d := range t.changed {
			member.Require(d.table != t || !d.hasEnded || shutdown.signal != 0, "inherited work that has ended is about to be stored")
		}
		steps += len(t.changed)
	}
	return steps
}

// check returns the number of its steps.
func (q *timerQueue) check() (steps int) {
	for i, d := range q.queue {
		member.Require(d.place == i+1 && (i == 0 || !d.firesBefore(q.queue[(i-1)/2])), "the queue of timers is out of order")
		member.Require(!d.hasEnded && !d.HasFired, "a timer is queued that has fired or was stopped")
	}
	for t, d := range q.ofState {
		member.Require(d.Timer == t && !d.hasEnded && !d.HasFired, "a Reset would use inherited work that is over")
	}
	return len(q.queue) + len(q.ofState)
}

func (m *lazyMap) require(holds bool, fault string) {
	if !holds {
		member.Require(false, "a lazy "+m.shared.Describe(0)[len("a "):]+": "+fault)
	}
}

func (m *lazyMap) check() {
	m.require(m.header().DGIsPaged() && lazyOf(m.header()) == m, "its header leads to another")
	m.require(m.cache.countChained() == len(m.cache.byIdentity), "its chains and its index have different entries")

	var present uint64
	for identity, e := range m.cache.byIdentity {
		m.checkEntry(identity, e)
		if e.element != nil {
			present++
		}
	}
	length := m.header().Used()
	m.require(present <= length, "it has more cached entries than its length")
	m.require(m.missing == nil || present+uint64(len(m.missing)) >= length, "it has a key that is neither cached nor listed as missing")

	hasOpenStep := len(m.changed) > 0 || m.clearedUntil == inOpenStep
	m.require(!hasOpenStep || m.shared.HasLog(), "an open step has changed it, and it has no log")
	for _, e := range m.changed {
		m.require(e.pinnedUntil == inOpenStep, "an entry that an open step has changed is not pinned")
		m.require(e.hasZone || m.cache.byIdentity[e.identity] == e, "an entry that an open step has changed is not cached")
	}
}

// checkEntry leaves out the digest of a key with a zone, which gets its identity only with its commit.
func (m *lazyMap) checkEntry(identity string, e *cachedEntry) {
	m.require(e.identity == identity && m.cache.isChained(e), "a cached entry cannot be found by its key")
	m.require(e.pinnedUntil <= queries.sent || e.pinnedUntil == inOpenStep && len(m.changed) > 0, "an entry stays pinned forever")
	m.require(!m.missing[identity], "a key is cached, and listed as missing")
	m.require(e.element == nil || e.hasZone || m.digests.mayHave(identity), "its digests lack one of its keys")
}

func (c *entryCache) isChained(e *cachedEntry) bool {
	each := (*cachedEntry)(c.chainOf(e.hash).Load())
	for each != nil && each != e {
		each = (*cachedEntry)(each.next.Load())
	}
	return each != nil
}

func (c *entryCache) countChained() (count int) {
	chains := *(*[]atomic.UnsafePointer)(c.chains.Load())
	for i := range chains {
		for e := (*cachedEntry)(chains[i].Load()); e != nil; e = (*cachedEntry)(e.next.Load()) {
			count++
		}
	}
	return count
}
