package member

// This file announces home's read-only mappings to the members; see syscall/distgear_mappings.go. They are
// changes of the process, like a new umask, and their numbers begin with the range of addresses.

import (
	"internal/distgear/lite"
	"runtime"
	"unsafe"
)

// Exclusively runs f with the lock held. The caller does not hold the lock.
func Exclusively(f func()) {
	lock()
	defer unlock()
	f()
}

// IsHomeOfOthers reports whether this process is home, and has members. The caller does not hold the lock.
func IsHomeOfOthers() bool {
	lock()
	defer unlock()
	return atHome && len(peers.ready) > 0
}

// ChangeMappings runs change at home, with the lock held, and has the members follow unless it returns nil.
func ChangeMappings(change func() *Change) {
	lock()
	defer unlock()

	c := change()
	if c == nil {
		return
	}

	changes.anyWithdrawn = changes.anyWithdrawn || c.Function == "Mprotect"

	// A member that joins later need not hear of what is gone. It must hear of a hole in a mapping.
	isNeeded := c.Function != "Munmap"
	changes.list = lite.Filter(changes.list, func(earlier *Change) bool {
		if !earlier.isOfMapping() || c.covers(earlier) {
			return !earlier.isOfMapping()
		}
		isNeeded = isNeeded || earlier.overlaps(c)
		return true
	})
	if isNeeded {
		changes.list = append(changes.list, c)
	}

	// No member can have a pointer to the memory before the next commit.
	c.encode()
	commitWithin(eventually)
}

func (c *Change) isOfMapping() bool {
	return c.Function == "Mmap" || c.Function == "Munmap" || c.Function == "Mprotect"
}

func (c *Change) start() int { return c.Numbers[0] }
func (c *Change) size() int  { return c.Numbers[1] }

func (c *Change) has(address int) bool { return uint(address-c.start()) < uint(c.size()) }

func (c *Change) overlaps(other *Change) bool { return c.has(other.start()) || other.has(c.start()) }

func (c *Change) covers(other *Change) bool {
	return c.has(other.start()) && c.has(other.start()+other.size()-1)
}

// isWhole reports whether no part of a mapping has been withdrawn.
func (c *Change) isWhole() bool {
	for _, other := range changes.list {
		if other != c && other.isOfMapping() && other.overlaps(c) {
			return false
		}
	}
	return true
}

// latestAt returns nil in a member, or if nothing is mapped at p any more.
func (l *changeLog) latestAt(p unsafe.Pointer) *Change {
	for i := len(l.list) - 1; i >= 0; i-- {
		if c := l.list[i]; c.isOfMapping() && c.has(int(uintptr(p))) {
			return c
		}
	}
	return nil
}

// mayMissMapping reports whether the site's goroutines must stay, because a member that is apart has no
// mapped files.
//
// To send that member a copy would not do. A goroutine that has begun there cannot come back, and nothing
// can keep its copy right once the file is written, or supply in time a mapping that it learns of later.
func (s *site) mayMissMapping() bool { return s.readsMappings && anyApart && !Apart }

// mayMeetNewMapping reports whether the site's goroutines need a thorough search every time. A shared object
// may have come to lead to a mapping that only home has.
func (s *site) mayMeetNewMapping() bool { return s.readsMappings && changes.anyWithdrawn }

// visitMapping reports whether p points into a mapping, which it has then dealt with.
func (s *anchorSearch) visitMapping(p unsafe.Pointer) bool {
	if !runtime.DGInMappings(p) {
		return false
	}
	if s.weighing {
		return true
	}
	s.site.readsMappings = true

	switch c := changes.latestAt(p); {
	case c == nil || c.Function == "Munmap":
	case c.Function == "Mprotect" || !c.isWhole() && changes.anyWithdrawn:
		s.anchor = "mapped memory that the program has protected or remapped"
	}
	return true
}

// RequireMapping precedes a use of b in a member that must not fault, or in which a fault would go unnoticed.
// It returns unless b lies in a mapping that the member lacks. The caller does not hold the lock.
func RequireMapping(b []byte) {
	p := unsafe.Pointer(unsafe.SliceData(b))
	if runtime.DGInMappings(p) && !runtime.DGIsReadable(p, uintptr(len(b))) {
		upperHalf{}.Fault(uintptr(p))
	}
}

// isSameEverywhere reports whether a pointer means the same in all processes, and so travels as a number.
func isSameEverywhere(p unsafe.Pointer) bool {
	return p == nil || runtime.DGInImage(p) || runtime.DGInMappings(p)
}
