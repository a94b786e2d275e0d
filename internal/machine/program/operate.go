package program

// This file has what operators do with the state of copies.

import "github.com/distgear/distgear/internal/machine/program/coordinator"

// Inspect returns the content of a machine that IsState, or nil while a commit is half applied.
func (m *Machine) Inspect() *coordinator.Inspection { return m.run.Inspect() }

// Drop deletes the content of a machine that IsState, unless copies are attached. It returns their number.
func (m *Machine) Drop() (copies int) {
	if copies, _ = m.Count(); copies == 0 {
		m.retireRun()
	}
	return copies
}
