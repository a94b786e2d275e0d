package coordinator

// This file lets an operator take a whole state out, and bring one in.

import "github.com/distgear/distgear/internal/machine/program/heap"

// MaxCatalogue is the greatest size of a state's catalogue, in bytes.
const MaxCatalogue = maxCatalogue

// A Snapshot is a state at one moment, which stays readable while the Machine goes on.
type Snapshot struct {
	Heap      *heap.Frozen
	Catalogue []byte
	LastCopy  uint32 // the greatest number that a copy has had
}

// Freeze returns the present moment of a run of copies, or nil while a commit is half applied. It changes nothing that is
// stored. room is that of heap.Machine.Freeze.
func (m *Machine) Freeze(room int64) *Snapshot {
	frozen := m.heap.Freeze(room)
	if frozen == nil {
		return nil
	}
	return &Snapshot{Heap: frozen, Catalogue: m.Catalogue(), LastCopy: m.lastNumber}
}

// MayLackAdditions reports whether a copy may have answered for additions to its statistics that it has yet to commit. An
// active copy does not tell the hub whether it has any statistics.
func (m *Machine) MayLackAdditions() bool { return m.active != 0 || m.usesStatistics() }

// Has reports whether a snapshot is one of this machine.
func (m *Machine) Has(s *Snapshot) bool { return s.Heap.IsOf(m.heap) }

// NumberAbove follows AdmitCopies in a state that is imported. That names its former copies, such as the owners of inherited
// work, and no new copy may be taken for one of them.
func (m *Machine) NumberAbove(lastCopy uint32) { m.lastNumber = max(m.lastNumber, lastCopy) }
