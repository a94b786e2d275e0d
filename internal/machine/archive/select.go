package archive

import (
	"iter"
	"slices"

	"github.com/distgear/distgear/internal/machine/table"
)

// A Selection says which blocks may have the records that a search wants. The caller tests the records
// themselves.
type Selection struct {
	Marks    uint64 // a record has one of these
	Required uint64 // and all of these

	// Terms has a list for each condition. A record has one term of each list.
	Terms [][]string

	// OrUndated also selects the blocks that have a record without At, whatever their terms.
	OrUndated bool

	OnlyDependent bool // a record is Dependent

	From, Before int64 // of At, in ms; 0: no bound

	blocks []uint64 // those with the Terms, ascending
	looked bool     // blocks is set
}

// Select yields the records of the selected blocks after a position, the one that was added last first. For a
// block that it passes over, and for a removed record, it yields a Record without an ID, so that the caller can
// limit its work. The loop must not change the archive.
//
// A Selection remembers its blocks. A search that goes on with it misses those that were added meanwhile.
func (a *Archive) Select(after Position, s *Selection) iter.Seq2[Position, Record] {
	return func(yield func(Position, Record) bool) {
		for number, d := range a.candidates(after.Block, s) {
			if !s.admits(number, &d) {
				if !yield(Position{Block: number}, Record{}) {
					return
				}
				continue
			}

			for i, r := range slices.Backward(a.read(number)) {
				passed := number == after.Block && i >= after.Place
				if !passed && !yield(Position{number, i}, r) {
					return
				}
			}
		}
	}
}

// candidates yields at least the selected blocks up to a number, the highest first; with zero, up to the last.
func (a *Archive) candidates(upTo uint64, s *Selection) iter.Seq2[uint64, description] {
	if !s.looked {
		s.blocks, s.looked = a.blocksWith(s.Terms), true
	}
	if upTo == 0 {
		upTo = a.lastBlock
	}

	return func(yield func(uint64, description) bool) {
		if len(s.Terms) == 0 || s.OrUndated {
			for key, value := range withPrefix(a.table, keyDescription, table.NumberKey(^upTo)) {
				if !yield(^numberOf(key), parseDescription(value)) {
					return
				}
			}
			return
		}

		end, _ := slices.BinarySearch(s.blocks, upTo+1)
		for _, number := range slices.Backward(s.blocks[:end]) {
			if a.live.has(number) && !yield(number, a.descriptionOf(number)) {
				return
			}
		}
	}
}

// blocksWith returns the blocks that may have a term of each list, ascending.
func (a *Archive) blocksWith(conditions [][]string) (blocks []uint64) {
	for i, terms := range conditions {
		var having []uint64
		for _, term := range terms {
			having = append(having, a.terms.blocksOf(term)...)
		}
		slices.Sort(having)
		having = slices.Compact(having)

		if i > 0 {
			having = slices.DeleteFunc(having, func(number uint64) bool { return !contains(blocks, number) })
		}
		blocks = having
	}
	return blocks
}

func contains(sorted []uint64, number uint64) bool {
	_, ok := slices.BinarySearch(sorted, number)
	return ok
}

// admits reports whether a block is selected.
func (s *Selection) admits(number uint64, d *description) bool {
	dated := d.earliest != 0
	switch {
	case d.marks&s.Marks == 0, d.marks&s.Required != s.Required, s.OnlyDependent && !d.dependent:
		return false
	case dated && (d.latest < s.From || s.Before != 0 && d.earliest >= s.Before):
		return false
	}
	return len(s.Terms) == 0 || s.OrUndated && !dated || contains(s.blocks, number)
}

// termsOf returns the hashes of the terms that records have, each once.
func termsOf(records []Record) (hashes []byte) {
	var seen map[string]bool
	for i := range records {
		for _, term := range records[i].Terms {
			if seen[term] {
				continue
			}
			if seen == nil {
				seen = make(map[string]bool, len(records))
			}
			seen[term], hashes = true, appendField(hashes, hashOf(term))
		}
	}
	return hashes
}
