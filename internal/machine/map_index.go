package machine

import "hash/maphash"

// index maps keys to slots. The keys themselves are only in the slots: a cell of 8 bytes holds 32
// bits of a key's hash and its slot number. A Go map needs three times the memory, and would take
// most of the time that a starting hub spends on loading a large map.
//
// The cells are in buckets, small hash tables with linear probing. A full bucket is split by one
// more bit of the hash (Fagin et al., Extendible Hashing, 1979), so no operation waits for a large
// index to grow. Buckets are never merged: the map drops an empty index. The zero value is empty.
type index struct {
	seed    maphash.Seed
	buckets []*bucket // by the first depth bits of the hash; neighbors may be the same one
	depth   uint8
	n       int // cells in use
}

type bucket struct {
	cells []cell // a power of two; at least a quarter is free
	n     int
	depth uint8 // how many bits of the hash all its cells have in common
}

// cell holds a hash in its high half and a slot plus 1 in its low half. A zero cell is free.
type cell uint64

const (
	minCells = 8
	maxCells = 1024 // of a bucket that can be split: the low 10 bits of a hash select the cell
	maxDepth = 22   // the other bits select the bucket
)

func newCell(hash, slot uint32) cell { return cell(hash)<<32 | cell(slot+1) }

func (c cell) hash() uint32 { return uint32(c >> 32) }
func (c cell) slot() uint32 { return uint32(c) - 1 }

// init allocates the first bucket, if there is none.
func (x *index) init() {
	if x.buckets == nil {
		x.seed, x.buckets = maphash.MakeSeed(), []*bucket{{cells: make([]cell, minCells)}}
	}
}

func (x *index) hash(key string) uint32 { return uint32(maphash.String(x.seed, key)) }

// bucketOf returns the position in buckets for a hash.
func (x *index) bucketOf(hash uint32) int { return int(hash >> (32 - x.depth)) }

// slot returns the slot of a key.
func (m *Map[V]) slot(key string) (slot uint32, ok bool) {
	if m.index.n == 0 {
		return 0, false
	}
	return m.find(m.index.hash(key), key)
}

func (m *Map[V]) find(hash uint32, key string) (slot uint32, ok bool) {
	b := m.index.buckets[m.index.bucketOf(hash)]
	for i := b.home(hash); b.cells[i] != 0; i = b.after(i) {
		if c := b.cells[i]; c.hash() == hash && m.slots.content(c.slot()).key == key {
			return c.slot(), true
		}
	}
	return 0, false
}

// add inserts the cell of a key that is not in the index.
func (x *index) add(hash, slot uint32) {
	b := x.buckets[x.bucketOf(hash)]
	for b.n >= len(b.cells)/4*3 {
		if len(b.cells) < maxCells || b.depth == maxDepth {
			*b = *b.resized(2 * len(b.cells))
		} else {
			x.split(x.bucketOf(hash))
			b = x.buckets[x.bucketOf(hash)]
		}
	}

	b.add(newCell(hash, slot))
	x.n++
}

// remove deletes the cell of a key that is in the index.
func (x *index) remove(hash, slot uint32) {
	x.buckets[x.bucketOf(hash)].remove(newCell(hash, slot))
	x.n--
}

// split makes two buckets of one.
func (x *index) split(at int) {
	b := x.buckets[at]
	if b.depth == x.depth {
		twice := make([]*bucket, 0, 2*len(x.buckets))
		for _, b := range x.buckets {
			twice = append(twice, b, b)
		}
		x.buckets, at = twice, 2*at
		x.depth++
	}

	low, high := &bucket{cells: make([]cell, maxCells), depth: b.depth + 1}, &bucket{cells: make([]cell, maxCells), depth: b.depth + 1}
	for _, c := range b.cells {
		switch {
		case c == 0:
		case c.hash()>>(31-b.depth)&1 == 0:
			low.add(c)
		default:
			high.add(c)
		}
	}

	half := 1 << (x.depth - b.depth - 1) // number of positions that point to each new bucket
	first := at &^ (2*half - 1)
	for i := range half {
		x.buckets[first+i], x.buckets[first+half+i] = low, high
	}
}

func (b *bucket) home(hash uint32) int { return int(hash) & (len(b.cells) - 1) }
func (b *bucket) after(i int) int      { return (i + 1) & (len(b.cells) - 1) }

func (b *bucket) add(c cell) {
	i := b.home(c.hash())
	for b.cells[i] != 0 {
		i = b.after(i)
	}
	b.cells[i] = c
	b.n++
}

// remove frees a cell, and shifts back the following cells that a probe would no longer reach.
func (b *bucket) remove(c cell) {
	free := b.home(c.hash())
	for b.cells[free] != c {
		free = b.after(free)
	}

	mask := len(b.cells) - 1
	for i := b.after(free); b.cells[i] != 0; i = b.after(i) {
		if (i-b.home(b.cells[i].hash()))&mask >= (i-free)&mask {
			b.cells[free], free = b.cells[i], i
		}
	}

	b.cells[free] = 0
	b.n--
}

// resized returns a copy of the bucket with another number of cells.
func (b *bucket) resized(cells int) *bucket {
	to := &bucket{cells: make([]cell, cells), depth: b.depth}
	for _, c := range b.cells {
		if c != 0 {
			to.add(c)
		}
	}
	return to
}
