package program

// This file has what operators do with the state of copies.

import (
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Inspect returns the content of a machine that IsState, or nil while a commit is half applied.
func (m *Machine) Inspect() *coordinator.Inspection { return m.run.Inspect() }

// Coordinator returns that of a machine that IsState, for the steps of a change. Flush must follow each.
func (m *Machine) Coordinator() *coordinator.Machine { return m.run }

// Drop deletes the content of a machine that IsState, unless copies are attached. It returns their number.
func (m *Machine) Drop() (copies int) {
	if copies, _ = m.Count(); copies == 0 {
		m.retireRun()
	}
	return copies
}

// ListRoots returns the roots of a machine that IsState. The list is valid until the next operation.
func (m *Machine) ListRoots() []protocol.Root { return m.run.ListRoots() }

// Roles returns who serves a machine that IsState.
func (m *Machine) Roles() coordinator.Roles { return m.run.Roles() }

// HandOver asks the active copy of a machine that IsState to give up its role. It reports false, and does nothing,
// unless one copy is active and another stands by.
func (m *Machine) HandOver() bool { return m.run.HandOver() }
