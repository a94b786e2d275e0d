package archive

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/table"
)

// An archive counts its records by class without reading a block. Beside each block it stores a tally, which has the
// class of each record and the minute at which it stops counting: about two bytes. Open adds the tallies up.
//
// One sum for each block would be smaller. But a block stays until its last record is due, which may be hours after
// its first, and Remove would not know which sum to lower.

// keyTally is followed by the number of a block. The value is the lowest minute of its records, and then for each
// place a class and the minutes beyond the lowest.
const keyTally = "c"

// Classes is how many values Record.Class may have.
const Classes = 16

const (
	removedClass = Classes // of a place whose record was removed
	minute       = 60_000  // ms
)

// tallyEntry is what a tally has of one record.
type tallyEntry struct {
	class byte
	end   int64 // the minute at which it stops counting
}

// tallies is the sum of an archive's tallies. It is not part of the replicated state.
type tallies struct {
	isKept  bool // new blocks get a tally
	records int  // in the tallies, also those that count no more

	now    int64                   // the minute of the latest Count
	counts [Classes]int            // the records that end after it
	byEnd  map[int64]*[Classes]int // the same, by the minute of their end
}

// KeepTallies makes Count include the records that are added from now on. Earlier releases would never delete the
// keys that this adds to the table.
func (a *Archive) KeepTallies() { a.tallies.isKept = true }

// Count returns how many records of each class are within their Record.CountedUntil, rounded up to a minute, at a
// time in ms. unknown is the number of records that were added before KeepTallies. The cost does not depend on the
// number of records.
func (a *Archive) Count(now int64) (counts [Classes]int, unknown int) {
	t := &a.tallies
	if now/minute > t.now {
		t.now = now / minute
		for end, ended := range t.byEnd {
			if end > t.now {
				continue
			}
			for class, n := range ended {
				t.counts[class] -= n
			}
			delete(t.byEnd, end)
		}
	}
	return t.counts, a.records - t.records
}

// add adds entries to the sums, or with a sign of -1 takes them out.
func (t *tallies) add(entries []tallyEntry, sign int) {
	for _, e := range entries {
		if e.class == removedClass {
			continue
		}
		if t.records += sign; e.end <= t.now {
			continue
		}

		ending := t.byEnd[e.end]
		if ending == nil {
			ending = new([Classes]int)
			t.byEnd[e.end] = ending
		}
		ending[e.class] += sign
		t.counts[e.class] += sign

		if sign < 0 && *ending == [Classes]int{} { // nobody may ever call Count
			delete(t.byEnd, e.end)
		}
	}
}

func (a *Archive) loadTallies() {
	a.tallies.byEnd = map[int64]*[Classes]int{}
	for _, value := range withPrefix(a.table, keyTally, "") {
		a.tallies.isKept = true
		a.tallies.add(parseTally(value), +1)
	}
}

// addTally stores the tally of a new block.
func (a *Archive) addTally(block uint64, records []Record) {
	if !a.tallies.isKept {
		return
	}

	entries := make([]tallyEntry, len(records))
	for i := range records {
		entries[i] = tallyEntry{records[i].Class, (records[i].CountedUntil + minute - 1) / minute}
	}
	a.table.Put(tallyKey(block), encodeTally(entries))
	a.tallies.add(entries, +1)
}

// removeFromTally stops counting the record at a place of a block.
func (a *Archive) removeFromTally(block uint64, place int) {
	value, ok := a.table.Get(tallyKey(block))
	if !ok {
		return
	}

	entries := parseTally(value)
	a.tallies.add(entries[place:place+1], -1)
	entries[place].class = removedClass
	a.table.Put(tallyKey(block), encodeTally(entries))
}

// dropTally deletes the tally of a block, if it has one.
func (a *Archive) dropTally(block uint64) {
	if value, ok := a.table.Get(tallyKey(block)); ok {
		a.tallies.add(parseTally(value), -1)
		a.table.Delete(tallyKey(block))
	}
}

func tallyKey(block uint64) string { return keyTally + table.NumberKey(block) }

func encodeTally(entries []tallyEntry) string {
	lowest := entries[0].end
	for _, e := range entries {
		lowest = min(lowest, e.end)
	}

	b := binary.AppendUvarint(make([]byte, 0, 8+2*len(entries)), uint64(lowest))
	for _, e := range entries {
		b = binary.AppendUvarint(append(b, e.class), uint64(e.end-lowest))
	}
	return string(b)
}

func parseTally(value string) []tallyEntry {
	r, entries := binenc.NewReader([]byte(value)), make([]tallyEntry, 0, len(value)/2)
	for lowest := r.Int(); len(r.Rest()) > 0; {
		e := tallyEntry{class: r.Byte(), end: lowest + r.Int()}
		if r.Bad() || e.class > removedClass {
			panic(damaged("the tally of a block is malformed"))
		}
		entries = append(entries, e)
	}
	return entries
}
