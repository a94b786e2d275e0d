package program

// This file begins a state that an operator imports. The importer is the first process of the state, and sends what a copy
// would. It sends the roots last. So if its session ends before that, the state is vacant, and vanishes like one that no
// copy has joined.

import (
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

// importing is Machine.build of a state from the importer's arrival until it has roots. That of any other state is empty.
// It is also the build of the importer's link, which is no copy.
const importing = "import"

// The reasons for which an import and a process exclude each other.
const (
	NameIsTaken     = "the name is in use"
	NameIsImporting = "an import is making this state; start the copy again when that has ended"
)

// Import attaches a session as the maker of a new state. It receives Admitted with a number above lastCopy, or Rejected.
func (m *Machine) Import(session machine.Session, lastCopy uint32) {
	if m.find(session) != nil {
		return
	}
	l := &link{session: session, build: importing}
	m.links = append(m.links, l)

	if processes, early := m.Count(); m.run != nil || processes+early > 1 {
		m.reject(l, NameIsTaken)
		return
	}
	m.beginState()
	m.run.NumberAbove(min(lastCopy, coordinator.MaxProcess-1))
	m.build = importing
	m.admit(l)
}

// IsImporting reports whether the name has a state that an import has yet to complete.
func (m *Machine) IsImporting() bool { return m.IsState() && m.build == importing }
