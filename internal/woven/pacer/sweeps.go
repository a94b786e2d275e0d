package pacer

// recordWeight is what a record counts as beside its bytes.
const recordWeight = 128

// Pinned says which pages are in memory that cannot be stored. Only a sweep can tell whether a record
// still leads to such a page, and so only a sweep can free it.
type Pinned struct {
	Any bool
	Map bool // one of them is a paged map, which keeps its entries on disk
}

// Sweeps paces the sweeps of the store. A sweep reads all records, so it waits until the new ones
// are as many bytes as the last sweep has read.
type Sweeps struct {
	// All are since the beginning of the last sweep.
	pageBytes, entryBytes uint64 // of new records
	readBytes             uint64 // by that sweep
	leastHeap             uint64 // after an eviction; 0 before the first sweep
}

// AddPage notes that a page has got a number.
func (s *Sweeps) AddPage() { s.pageBytes += recordWeight }

// AddPageRecord notes the first record of a page.
func (s *Sweeps) AddPageRecord(size int) { s.pageBytes += uint64(size) }

// AddEntryRecord notes the first record of an entry.
func (s *Sweeps) AddEntryRecord(size int) { s.entryBytes += uint64(size) }

// IsDue is called after each eviction, with the live heap and Evictions.Floor. It reports whether to
// sweep now.
func (s *Sweeps) IsDue(heap, floor uint64, pinned Pinned) bool {
	s.leastHeap = min(s.leastHeap, heap)
	worth := max(s.readBytes, floor/8)

	switch {
	case s.pageBytes >= worth:
		return true
	case pinned.Map && s.entryBytes >= worth:
		return true // the entries may be those of a map that only dead records lead to
	default:
		// A pinned page may keep any amount of memory, which shows as a heap that evictions leave large.
		return pinned.Any && heap > max(floor/2, s.leastHeap/2*3)
	}
}

// Begin notes the beginning of a sweep, with the live heap.
func (s *Sweeps) Begin(heap uint64) { *s = Sweeps{leastHeap: heap} }

// Read notes a record that the sweep has read.
func (s *Sweeps) Read(size int) { s.readBytes += uint64(size) + recordWeight }
