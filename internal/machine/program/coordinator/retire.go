package coordinator

// This file lets a copy leave the state while its process lives on: see protocol.Retire.

import "github.com/distgear/distgear/internal/woven/protocol"

// retire is to the other copies what a loss is. Unlike a lost copy, this one has hung up on all its clients, so its lease
// does not matter.
func (m *Machine) retire(p *process) {
	if !m.ofCopies {
		m.fail("process %d wants to retire as a copy, and the run has a home", p.number)
		return
	}

	m.heap.Retire(p.number)
	m.broadcast(&protocol.Message{Kind: protocol.Left, Process: p.number})
	m.freeTokens(p.number)
	m.withdrawFromStatistics(p)
	m.leaveRole(p)
	m.serveStatistics()
	m.stopAwaiting(p.number)
}
