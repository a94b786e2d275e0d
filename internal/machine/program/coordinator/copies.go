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

// Catalogue returns all entries of the catalogue, as in the Body of Names.
func (m *Machine) Catalogue() []byte {
	var w protocol.Writer
	for _, entry := range m.names {
		w.Text(entry)
	}
	return w
}

// addNames handles a Names.
func (m *Machine) addNames(p *process, entries []byte) {
	var added protocol.Writer
	for r := (protocol.Reader{Rest: entries}); len(r.Rest) > 0; {
		if entry := r.Text(); r.Failed || !m.ofCopies {
			m.fail("process %d sent malformed names, or is no copy", p.number)
			return
		} else if !slices.Contains(m.names, entry) {
			m.names = append(m.names, entry)
			added.Text(entry)
		}
	}

	if len(added) > 0 {
		m.broadcast(&protocol.Message{Kind: protocol.Names, Body: added})
	}
}
