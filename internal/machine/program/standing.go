package program

// This file lists the copies of a state for operators.

import (
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// An AttachedCopy is what the ledger knows of a copy.
type AttachedCopy struct {
	coordinator.Standing

	Process uint32
	Session machine.Session
	Build   string
}

// Copies returns the copies of a machine that IsState, in the order of their starts.
func (m *Machine) Copies() (copies []AttachedCopy) {
	for _, l := range m.links {
		if l.phase == running && l.build != importing {
			copies = append(copies, AttachedCopy{m.run.Standing(l.process), l.process, l.session, l.build})
		}
	}
	return copies
}

// HasJoined is that of the coordinator, for a machine that IsState.
func (m *Machine) HasJoined(process uint32) bool { return m.run.HasJoined(process) }

// TokenUsers is that of the coordinator, for a machine that IsState.
func (m *Machine) TokenUsers(key protocol.Key) (keepers, askers []uint32) {
	return m.run.TokenUsers(key)
}
