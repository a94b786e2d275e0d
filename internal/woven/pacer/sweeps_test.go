package pacer

import "testing"

func TestSweeps_IsDue(t *testing.T) {
	const floor, worth = 80 * mib, 10 * mib
	none, object, pagedMap := Pinned{}, Pinned{Any: true}, Pinned{Any: true, Map: true}

	for _, test := range []struct {
		name           string
		lastHeap, read int // of the last sweep
		pages, entries int // bytes that are new since then
		heap           uint64
		pinned         Pinned
		want           bool
	}{
		{"few new pages", 0, 0, worth - 1, 0, mib, none, false},
		{"many new pages", 0, 0, worth, 0, mib, none, true},
		{"fewer than the last sweep has read", 0, 3 * worth, 3*worth - 1, 0, mib, none, false},
		{"as many as it has read", 0, 3 * worth, 3 * worth, 0, mib, none, true},
		{"entries alone", 0, 0, 0, 100 * worth, mib, object, false},
		{"few entries beside a pinned map", 0, 0, 0, worth - 1, mib, pagedMap, false},
		{"many entries beside a pinned map", 0, 0, 0, worth, mib, pagedMap, true},
		{"a large heap alone", 0, 0, 0, 0, floor, none, false},
		{"a small heap with a pinned page", 0, 0, 0, 0, floor / 2, object, false},
		{"a large heap with a pinned page", 0, 0, 0, 0, floor/2 + 1, object, true},
		{"which the last sweep has left", floor, 0, 0, 0, floor / 2 * 3, object, false},
		{"and which has grown since", floor, 0, 0, 0, floor/2*3 + 1, object, true},
	} {
		var s Sweeps
		s.AddPageRecord(100 * worth) // Begin forgets it
		s.Begin(uint64(test.lastHeap))
		if test.read > 0 {
			s.Read(test.read - recordWeight)
		}
		if test.pages > 0 {
			s.AddPage()
			s.AddPageRecord(test.pages - recordWeight)
		}
		s.AddEntryRecord(test.entries)

		if got := s.IsDue(test.heap, floor, test.pinned); got != test.want {
			t.Errorf("%s: due is %v", test.name, got)
		}
	}
}

// However large the store becomes, sweeps read each record only a few times on average.
func TestSweeps_CostIsLinear(t *testing.T) {
	const pages, size = 100_000, 1000
	var s Sweeps
	read := 0
	for stored := 1; stored <= pages; stored++ {
		s.AddPage()
		s.AddPageRecord(size)
		if s.IsDue(mib, mib, Pinned{}) {
			s.Begin(mib)
			for range stored {
				s.Read(size)
			}
			read += stored
		}
	}
	if read < pages/2 || read > 2*pages {
		t.Errorf("sweeps have read %d records of %d", read, pages)
	}
}
