package coordinator

import (
	"cmp"
	"iter"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A tokenTable has the tokens that were ever wanted or released. The zero value is empty.
//
// An array may have millions of tokens, and the whole hub waits while they are dropped or freed. So the
// tokens of one object lie together. In one map for all, each would cost a miss of the processor's cache.
type tokenTable struct {
	first   map[uint64]*packedToken // by object, those at offset 0: most objects have no other
	further map[uint64][]tokenRow   // by object, the others in the order of their offsets
	count   int
}

// A tokenRow has at least one token, and fewer than longestRow.
type tokenRow []placedToken

const longestRow = 512

type placedToken struct {
	offset uint64
	packed *packedToken
}

// searchRows returns where an offset is, or belongs. There must be a row.
func searchRows(rows []tokenRow, offset uint64) (row, i int, found bool) {
	compare := func(t placedToken, offset uint64) int { return cmp.Compare(t.offset, offset) }
	row, _ = slices.BinarySearchFunc(rows[:len(rows)-1], offset, func(r tokenRow, offset uint64) int { return compare(r[len(r)-1], offset) })
	i, found = slices.BinarySearchFunc(rows[row], offset, compare)
	return row, i, found
}

// get returns a token, or nil.
func (t *tokenTable) get(key protocol.Key) *packedToken {
	if key.Offset == 0 {
		return t.first[key.Object]
	}
	if rows := t.further[key.Object]; rows != nil {
		if row, i, found := searchRows(rows, key.Offset); found {
			return rows[row][i].packed
		}
	}
	return nil
}

func (t *tokenTable) set(key protocol.Key, packed *packedToken) {
	if t.first == nil {
		t.first, t.further = map[uint64]*packedToken{}, map[uint64][]tokenRow{}
	}
	if key.Offset == 0 {
		before := len(t.first)
		t.first[key.Object] = packed
		t.count += len(t.first) - before
		return
	}

	rows := t.further[key.Object]
	if rows == nil {
		rows = make([]tokenRow, 1)
		t.further[key.Object] = rows
	}
	row, i, found := searchRows(rows, key.Offset)
	if found {
		rows[row][i].packed = packed
		return
	}

	t.count++
	grown := slices.Insert(rows[row], i, placedToken{key.Offset, packed})
	if rows[row] = grown; len(grown) == longestRow {
		t.further[key.Object] = slices.Replace(rows, row, row+1, slices.Clone(grown[:longestRow/2]), slices.Clone(grown[longestRow/2:]))
	}
}

// objects yields each object that has a token once, in no fixed order.
func (t *tokenTable) objects() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for id := range t.first {
			if !yield(id) {
				return
			}
		}
		for id := range t.further {
			if t.first[id] == nil && !yield(id) {
				return
			}
		}
	}
}

// update replaces each token of an object with the result of change, in the order of their offsets.
func (t *tokenTable) update(id uint64, change func(protocol.Key, *packedToken) *packedToken) {
	if before := t.first[id]; before != nil {
		if after := change(protocol.Key{Object: id}, before); after != before {
			t.first[id] = after
		}
	}
	for _, row := range t.further[id] {
		for i := range row {
			row[i].packed = change(protocol.Key{Object: id, Offset: row[i].offset}, row[i].packed)
		}
	}
}

// each visits all tokens in the order of their keys.
func (t *tokenTable) each(visit func(protocol.Key, *packedToken)) {
	for _, id := range slices.Sorted(t.objects()) {
		t.update(id, func(key protocol.Key, packed *packedToken) *packedToken {
			visit(key, packed)
			return packed
		})
	}
}

// forget removes the tokens of an object.
func (t *tokenTable) forget(id uint64) {
	if t.first[id] != nil {
		t.count--
	}
	for _, row := range t.further[id] {
		t.count -= len(row)
	}
	delete(t.first, id)
	delete(t.further, id)
}

// forgetIfUnused removes the tokens of an object unless a process has or wants one. The object must have left its
// maker, so that a missing token counts as free. A state would otherwise keep one for each lock that was ever taken.
func (t *tokenTable) forgetIfUnused(id uint64) {
	unused := true
	t.update(id, func(_ protocol.Key, packed *packedToken) *packedToken {
		unused = unused && packed.unused
		return packed
	})
	if unused {
		t.forget(id)
	}
}
