package history

import "testing"

// Five appends at once have 120 orders. Each gives another state, and the last answer fits none.
func TestCheck_HashSavesComparisons(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	h := at(&Op[uint64, bool]{Call: 3, Return: 4})
	for digit := range 5 {
		h.ops = append(h.ops, &Op[uint64, bool]{Client: digit, In: uint64(digit + 1), Out: true, Call: 1, Return: 2})
	}

	countComparisons := func(hash func(uint64) uint64) (n int) {
		m := Model[uint64, uint64, bool]{
			Step:  func(digits uint64, op Op[uint64, bool]) (uint64, bool) { return 10*digits + op.In, op.Out },
			Equal: func(a, b uint64) bool { n++; return a == b },
			Hash:  hash,
		}
		if Check(&patient{TB: t}, m, h) {
			t.Error("a wrong history was accepted")
		}
		return n
	}

	without, with := countComparisons(nil), countComparisons(func(digits uint64) uint64 { return digits })
	if with >= without/10 {
		t.Errorf("%d comparisons with Hash, %d without", with, without)
	}
}
