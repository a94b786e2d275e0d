package heap

// This file keeps the roots of copies of a server.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// AdmitCopies follows New in a run of copies.
func (h *Machine) AdmitCopies() { h.ofCopies = true }

// HasRoots reports whether a copy has ever joined.
func (h *Machine) HasRoots() bool { return len(h.roots) > 0 }

// HoldsRoot reports whether a process holds a root, as each copy does from its join on.
func (h *Machine) HoldsRoot(process uint32) bool {
	return slices.ContainsFunc(h.roots, func(root protocol.Root) bool { return root.IsVariable && h.Holds(process, root.Object) })
}

// Roots returns one protocol.Root after the other.
func (h *Machine) Roots() []byte {
	var w protocol.Writer
	for _, root := range h.roots {
		w.Root(root)
	}
	return w
}

// ListRoots returns the roots, also within a commit. The list is valid until the next call of the heap.
func (h *Machine) ListRoots() []protocol.Root { return h.roots }

// applyRoot needs no barrier for the collector, because the sender has held the object at the check.
func (h *Machine) applyRoot(root protocol.Root) {
	if !h.ofCopies {
		h.fail("process %d made a root, and is no copy", h.commit.sender)
		return
	}

	root.Fields = slices.Clone(root.Fields)
	h.roots = append(slices.DeleteFunc(h.roots, func(r protocol.Root) bool { return r.Path == root.Path }), root)
}

// markRoots keeps the state alive while no copy holds it.
func (h *Machine) markRoots() {
	for _, root := range h.roots {
		if root.IsVariable {
			h.shade(root.Object, h.find(root.Object))
		}
	}
}
