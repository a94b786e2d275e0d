package coordinator

// This file admits copies of a server. Their run has no home, so no loss ends it.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// AdmitCopies makes a new run one of copies. The state of such a run cannot be stored.
func (m *Machine) AdmitCopies() {
	m.ofCopies, m.lastNumber = true, protocol.Home
	m.needHeap()
	m.heap.UseLazyMaps()
}

// enter handles an Enter. Copies join one after the other, or two could each take itself for the first.
func (m *Machine) enter(p *process, ends bool) {
	switch {
	case !m.ofCopies:
		m.fail("process %d wants to join as a copy, and the run has a home", p.number)
	case ends:
		m.endTurn(p.number)
	default:
		if m.entering = append(m.entering, p.number); len(m.entering) == 1 {
			m.beginTurn()
		}
	}
}

func (m *Machine) endTurn(number uint32) {
	hadTurn := len(m.entering) > 0 && m.entering[0] == number
	m.entering = slices.DeleteFunc(m.entering, func(n uint32) bool { return n == number })
	if hadTurn && len(m.entering) > 0 {
		m.beginTurn()
	}
}

func (m *Machine) beginTurn() {
	m.send(m.find(m.entering[0]), &protocol.Message{Kind: protocol.Enter, Body: m.heap.Roots()})
}
