package member

// This file announces home's read-only mappings to the members; see syscall/distgear_mappings.go. They are
// changes of the process, like a new umask, and their numbers begin with the range of addresses.

import (
	"runtime"
	"unsafe"
)

// IsHomeOfOthers reports whether this process is home, and has members. The caller does not hold the lock.
func IsHomeOfOthers() bool {
	lock()
	defer unlock()
	return isHome() && len(others) > 0
}

// ChangeMappings runs change at home, with the lock held, and has the members follow unless it returns nil.
func ChangeMappings(change func() *Change) {
	lock()
	defer unlock()

	c := change()
	if c == nil {
		return
	}

	// A member that joins later need not hear of what is gone. It must hear of a hole in a mapping.
	isNeeded := c.Function != "Munmap"
	changes = filter(changes, func(earlier *Change) bool {
		if !earlier.isOfMapping() || c.covers(earlier) {
			return !earlier.isOfMapping()
		}
		isNeeded = isNeeded || earlier.has(c.Numbers[0]) || c.has(earlier.Numbers[0])
		return true
	})
	if isNeeded {
		changes = append(changes, c)
	}

	// No member can have a pointer to the memory before the next commit.
	c.encode()
	commitWithin(eventually)
}

func (c *Change) isOfMapping() bool {
	return c.Function == "Mmap" || c.Function == "Munmap" || c.Function == "Mprotect"
}

func (c *Change) has(address int) bool { return uint(address-c.Numbers[0]) < uint(c.Numbers[1]) }

func (c *Change) covers(other *Change) bool {
	return c.has(other.Numbers[0]) && c.has(other.Numbers[0]+other.Numbers[1]-1)
}

// mappingTravels reports whether every member can read what p points to, outside the heap.
func mappingTravels(p unsafe.Pointer) bool {
	if !runtime.DGInMappings(p) {
		return false
	}
	for i := len(changes) - 1; i >= 0; i-- {
		if c := changes[i]; c.isOfMapping() && c.has(int(uintptr(p))) {
			return c.Function != "Mprotect" && !anyApart
		}
	}
	return true // this is a member, or nothing is mapped there any more
}

// isSameEverywhere reports whether a pointer means the same in all processes, and so travels as a number.
func isSameEverywhere(p unsafe.Pointer) bool {
	return p == nil || runtime.DGInImage(p) || runtime.DGInMappings(p)
}
