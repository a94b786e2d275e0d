// Package pacer decides when home, the first process of a woven program, spends time to get memory
// or disk back. It is pure, is compiled into every woven program, and therefore imports nothing.
//
//   - Evictions move entries of paged maps from the heap to the hub's store.
//   - Sweeps free the pages in that store which no record leads to.
//   - Collections free the shared objects that no process reaches. Package rounds has their protocol.
//
// Each of these takes time in proportion to all that there is, not to what it frees. So each is due
// only when enough has been added since the last, as Go's own collector is.
//
// A Share paces any other activity, in any process, by what that activity costs. A Gathering paces the commits of a
// busy copy.
//
// Sizes are bytes, and times nanoseconds. Zero values are ready to use, and nothing here is safe for
// concurrent use.
package pacer

const (
	// namedFloor is the heap's size at which named maps are evicted if the user has set no memory.
	namedFloor = 48 << 20

	// leastRoom is by how much the heap may grow between evictions, whatever the settings.
	leastRoom = 4 << 20

	// hotShare is the part of a map's resident entries that may stay because they are used often.
	hotShare = 3

	// filterShare is the part of the heap that the key filters of all maps may take.
	filterShare = 5
)

// Memory is what the settings say about the memory of a process. A size of 0 is unknown.
type Memory struct {
	Limit     uint64 // that the user has set
	Machine   uint64 // of the machine or its container
	NamedMaps bool   // the user has named maps to be paged
}

// isLimited reports whether the user's limit gives a ceiling, which one of a few bytes does not.
func (m Memory) isLimited() bool { return m.Limit >= 10 }

// Ceiling returns the size of the heap at which memory is short, or 0 for never. The rest of the
// memory is for the collector's own tables, stacks, code, and the work of an eviction.
func (m Memory) Ceiling() uint64 {
	if m.isLimited() {
		return m.Limit / 10 * 4
	}
	return m.Machine / 10 * 6
}

// Floor returns the size of the heap below which nothing is evicted.
func (m Memory) Floor() uint64 {
	if m.NamedMaps && !m.isLimited() {
		return namedFloor // the user wants these maps on disk, however large the machine is
	}
	return m.Ceiling()
}

// Evictions paces the evictions by the size of the heap.
type Evictions struct {
	floor    uint64 // 0 before Begin, and constant after it
	at       uint64 // the heap's size at which the next is due; at least floor
	dropsHot bool   // the next one keeps no entry for being used often
}

// Begin is called whenever a map becomes paged. Only the first call has an effect.
func (e *Evictions) Begin(m Memory) {
	if !e.Begun() {
		e.floor = m.Floor()
		e.at = e.floor
	}
}

// Begun reports whether a map was ever paged.
func (e *Evictions) Begun() bool { return e.floor != 0 }

// Floor returns the size of the heap below which nothing is evicted.
func (e *Evictions) Floor() uint64 { return e.floor }

// FilterBytes returns the memory that the key filters of all maps may take.
func (e *Evictions) FilterBytes() uint64 { return e.floor / filterShare }

// IsDue reports whether an operation on a paged map must evict first. heap includes garbage.
func (e *Evictions) IsDue(heap uint64) bool { return heap > e.at }

// IsDueUnasked reports whether to evict although no operation has asked: values may grow without any.
// live is what the last garbage collection has left.
func (e *Evictions) IsDueUnasked(live uint64) bool { return live > e.at/4*3 }

// IsReclaimingDue reports whether so much has become shared that a round of collection is to make it
// private again. A shared object cannot be evicted.
func (e *Evictions) IsReclaimingDue(growth int64) bool { return uint64(growth) > e.at/4 }

// DropHot makes the next eviction keep no entry for being used often.
func (e *Evictions) DropHot() { e.dropsHot = true }

// HotRoom returns how many of a map's resident entries may stay because they are used often. A value
// of a linked type may not, since it would keep all that was followed from it.
func (e *Evictions) HotRoom(resident int, linked bool) int {
	if e.dropsHot || linked {
		return 0
	}
	return resident / hotShare
}

// Ended notes the size of the live heap after an eviction.
func (e *Evictions) Ended(live uint64) {
	e.dropsHot = live > e.at/3*2 // it has freed too little

	// What cannot be evicted raises the limit, or every operation would evict in vain.
	e.at = max(e.floor, live/2*3, live+leastRoom)
}
