package storedform

// This file turns a memory without LoadBlock into the changes that make it from zeroes.

import (
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// AppendValue appends the memory as the key or the element of a map, or as the value of a channel.
func (m *Memory) AppendValue(b []byte) []byte {
	c := Changes(b)
	m.eachBlock(func(start uint64, b *block) { m.encodeBlock(&c, start, b) })
	m.eachWide(func(key uint64, number []byte) { c.Numbers(key, number) })
	return c.End()
}

// Write appends records of a kind that fill a new object, or the part of it that the memory has. It calls afterRecord
// after each, which may take away the records so far.
func (m *Memory) Write(records *protocol.Writer, kind byte, object uint64, afterRecord func()) {
	m.eachBlock(func(start uint64, b *block) {
		records.Record(kind, object)
		m.encodeBlock((*Changes)(records), start, b)
		records.Byte(protocol.ChangeEnd)
		afterRecord()
	})
	m.eachWide(func(key uint64, number []byte) {
		records.Fact(object, key, number)
		afterRecord()
	})
}

// eachBlock leaves out the blocks that have only zeroes, since the hub refuses a record without changes.
func (m *Memory) eachBlock(visit func(start uint64, b *block)) {
	if !m.first.isZero() {
		visit(0, &m.first)
	}
	for _, number := range sortedKeys(m.others) {
		if b := m.others[number]; !b.isZero() {
			visit(number*protocol.BlockSize, b)
		}
	}
}

func (m *Memory) eachWide(visit func(key uint64, number []byte)) {
	for _, place := range sortedKeys(m.wide) {
		if number := m.wide[place]; number[0] != 0 {
			visit(catalogue.WideKey(place), number[:])
		}
	}
}

func sortedKeys[V any](m map[uint64]V) []uint64 {
	if len(m) == 0 {
		return nil // the usual case must not allocate
	}
	return slices.Sorted(maps.Keys(m))
}

func (b *block) isZero() bool {
	return isZero(b.numbers) && !slices.ContainsFunc(b.leaves, func(l placedLeaf) bool { return !l.isZero() })
}

func isZero(numbers []byte) bool {
	return !slices.ContainsFunc(numbers, func(b byte) bool { return b != 0 })
}

func (m *Memory) encodeBlock(c *Changes, start uint64, b *block) {
	// A run must not cover the word of a leaf, and those words are zero here. Nor may it cover the unset bytes: a large row
	// is written in parts, and the part before this one may end within a word.
	c.runs(start, b.numbers, b.unset, WordSize)

	for _, l := range b.leaves {
		if !l.isZero() {
			node, _, _ := m.Element.Form().AtPlace(m.Elements, l.place)
			c.Leaf(l.place, node.Type.Kind, l.Leaf)
		}
	}
}

// runs sets some bytes from an index on. It divides all the bytes into units of a size, and leaves out those that are zero.
func (c *Changes) runs(place uint64, numbers []byte, from, unit int) {
	for start := 0; start < len(numbers); {
		end := start
		for end < len(numbers) && !isZero(numbers[end:min(end+unit, len(numbers))]) {
			end = min(end+unit, len(numbers))
		}
		if first := max(start, from); end > first {
			c.Numbers(place+uint64(first), numbers[first:end])
		}
		start = end + unit
	}
}
