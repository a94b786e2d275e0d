package archive

import (
	"fmt"
	"slices"
	"testing"
)

// A search reads only the blocks that have what it wants, however many there are, and also after a restart.
// The terms go with their blocks.
func TestSelect_ReadsOnlyBlocksWithMatches(t *testing.T) {
	const blocks, perBlock = 2000, 10
	a := newArchive()
	a.Add(1, numbered("undated-", perBlock, Record{Until: 1 << 20, Marks: 1}))
	for b := range int64(blocks) {
		records := numbered(fmt.Sprint(b, "-"), perBlock, Record{Until: 1<<20 + b, Marks: 1, At: 1000 + b})
		for i := range records {
			records[i].Terms = []string{"common", records[i].ID, fmt.Sprint("tenth-", b%10)}
		}
		a.Add(1, records)
		if b%300 == 0 {
			a = Open(a.table, a.codec)
		}
	}

	for _, c := range []struct {
		Selection
		read, passed int // blocks
	}{
		{Selection{Terms: [][]string{{"0-3"}}}, 1, 0},
		{Selection{Terms: [][]string{{"nobody"}}}, 0, 0},
		{Selection{Terms: [][]string{{"common"}}}, blocks, 0},
		{Selection{Terms: [][]string{{"common"}, {"7-0", "1999-9"}}}, 2, 0},
		{Selection{Terms: [][]string{{"tenth-1"}, {"tenth-2"}}}, 0, 0},
		{Selection{Terms: [][]string{{"tenth-1"}}, From: 1000, Before: 1020}, 2, blocks/10 - 2},
		{Selection{Terms: [][]string{{"5-5"}}, OrUndated: true}, 2, blocks - 1},
		{Selection{From: 1005, Before: 1007}, 3, blocks - 2},
	} {
		c.Marks = 1
		var read []uint64
		passed := 0
		for at, r := range a.Select(Position{}, &c.Selection) {
			if r.ID == "" {
				passed++
			} else {
				read = append(read, at.Block)
			}
		}
		if read = slices.Compact(read); len(read) != c.read || passed != c.passed {
			t.Errorf("%v from %d: %d blocks read and %d passed, want %d and %d", c.Terms, c.From, len(read), passed, c.read, c.passed)
		}
	}

	a.Expire(1<<30, 1<<30, neverNeeded)
	if a.table.Len() != 0 {
		t.Errorf("%d entries are left in the table", a.table.Len())
	}
}
