package heap

// This file lets an operator change the state of copies. It holds only the objects that it makes.

import "github.com/distgear/distgear/internal/woven/protocol"

// SetOperator names the process that may change objects without holding them, or with 0 none. It is not stored, and so must
// follow Restore.
func (h *Machine) SetOperator(number uint32) { h.operator = number }

// mayChange reports whether a process may change an object, which is nil if it does not exist. The values in a channel are
// with the copy that has its token, so they are for the operator only while no copy has the channel.
func (h *Machine) mayChange(process uint32, o *object) bool {
	return o != nil && (o.holders.has(process) || process == h.operator && (o.class != protocol.Channel || !h.hasFollower(o)))
}

func (h *Machine) hasFollower(o *object) bool {
	for i := range o.holders.count() {
		if h.follows(o.holders.at(i).process) {
			return true
		}
	}
	return false
}

// IsHeld reports whether a copy gets the changes of an object.
func (v *View) IsHeld(o Object) bool { return v.heap.hasFollower(o.record) }
