package transport

import "math/bits"

// A table is a list that grows without moving its elements. A slice that grows to 100 000 slots leaves four times
// its size as garbage, and is copied each time while its link is locked. The zero value is empty.
type table[T any] struct {
	blocks [][]T // block k has 2^k elements, so a peer with few commands costs little
	length uint32
}

// at returns element i, which is below t.length.
func (t *table[T]) at(i uint32) *T {
	k := bits.Len32(i+1) - 1
	return &t.blocks[k][i+1-1<<k]
}

// add appends a zero element and returns it.
func (t *table[T]) add() *T {
	if next := uint32(1) << len(t.blocks); t.length == next-1 {
		t.blocks = append(t.blocks, make([]T, next))
	}
	t.length++
	return t.at(t.length - 1)
}
