package member

// This file checks what the comments on gate, eviction, store and lending promise.

// checkPaging is the part of checkInvariants for paged maps. It runs whenever the lock is released, so
// it looks at no entry.
func checkPaging() {
	gate.check()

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
	case g.hidden != (resident == nil) || !surveyor.runs && g.hidden != (table.holdings.residents != nil):
		violated("the resident entries are not where the gate says")
	case g.hidden && (!g.reclaims.Reclaiming || collection.stage < surveying):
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
