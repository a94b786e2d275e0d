package paging

// This file checks what the comments on gate, eviction, store and lending promise.

import "internal/distgear/member"

// Check runs whenever the lock is released under -verify, so it looks at no entry.
func (pager) Check() {
	gate.check()
	if member.IsHome() {
		member.Require(len(lending.waiting) == 0, "home waits for a response about a paged map")
	} else {
		checkBorrowing()
	}

	if len(store.writing) > 0 && len(store.reads) > 0 {
		violated("a write to the store overlaps a read")
	}
	if store.retryAt != 0 && len(store.writing) == 0 {
		violated("a write is to be repeated that the store has confirmed")
	}
}

// check checks that operations, evictions and collections are kept apart.
func (g *pagingGate) check() {
	switch {
	case g.users < 0:
		violated("more operations on paged maps have ended than begun")
	case g.hidden != (resident == nil):
		violated("the resident entries are not where the gate says")
	case g.hidden && !g.reclaims.Reclaiming:
		violated("the resident entries are hidden outside a collection that reclaims")
	case len(newlyPaged) > 0 && !g.hidden && !eviction.underWay:
		violated("a paged map is not among the residents")
	case eviction.kept != nil:
		violated("objects are kept for a census that has ended")
	}
}

// checkBorrowing checks that a member leaves the gate alone, and can forget no request or filled object.
func checkBorrowing() {
	if gate.users > 0 || gate.hidden || len(gate.waiters) > 0 || eviction.underWay {
		violated("a member uses the gate of paged maps")
	}
	if len(lending.filled) > 0 {
		violated("an object is still hollow after the commit that has filled it")
	}
	for _, q := range lending.outgoing {
		if lending.waiting[q.number] != q {
			violated("no goroutine waits for a request about a paged map")
		}
	}
}

func violated(fault string) { member.Require(false, fault) }
