package heap

// This file tells operators which copies have joined.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// ViewHoldsRoot is HoldsRoot for a live process, also within a commit. Like a View, it changes nothing.
func (h *Machine) ViewHoldsRoot(process uint32) bool {
	view := &View{heap: h}
	return slices.ContainsFunc(h.roots, func(root protocol.Root) bool {
		if !root.IsVariable {
			return false
		}
		o, exists := view.Find(root.Object)
		return exists && o.record.holders.has(process)
	})
}
