package machine

import (
	"sort"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/table"
)

// A queue can evict its oldest items to a table on disk, in blocks. An evicted item takes no memory. Neither an
// effect nor a snapshot shows where an item is, so each replica may decide that for itself.

// Sizes in bytes of memory.
const (
	itemOverhead = 48 // of an item, beside its encoded value

	// A block is at least as large as what the table needs for it, and small enough to be read for one item.
	minBlockBytes = 4 << 10
	maxBlockBytes = 32 << 10
)

// queueItems are the items of a queue: those on disk, followed by those in memory.
type queueItems[T any] struct {
	disk   *itemBlocks[T] // nil while no item is on disk
	memory Ring[T]

	codec       *Codec[T] // nil: items are neither measured nor evicted
	memoryBytes int64     // of the encoded items in memory
}

// itemBlocks are the items on disk. They have consecutive positions, and a block's key is that of its first item.
// A block is deleted when its last item leaves.
type itemBlocks[T any] struct {
	table      *table.Table
	starts     Ring[uint64] // the position at which each block begins
	first, end uint64       // the position of the first item, and the one after the last
	bytes      int64        // of the encoded items

	// Takers read the first block, while a snapshot or an operator reads another.
	front, other decodedBlock[T]
}

type decodedBlock[T any] struct {
	start uint64
	items []T
	bytes int64 // of memory
}

func (b *decodedBlock[T]) has(position uint64) bool {
	return position >= b.start && position-b.start < uint64(len(b.items))
}

// SetCodec lets an empty queue measure and evict its items.
func (q *Queue[T]) SetCodec(c *Codec[T]) { q.items.codec = c }

// emptied returns a queue without items or waiters that has the codec of q.
func (q *Queue[T]) emptied() Queue[T] { return Queue[T]{items: queueItems[T]{codec: q.items.codec}} }

// Usage returns where the items are.
func (q *Queue[T]) Usage() Usage {
	u := Usage{InMemory: q.items.memoryBytes + q.held.bytes}
	if d := q.items.disk; d != nil {
		u.OnDisk, u.DiskReads = d.bytes, d.table.Reads()
	}
	return u
}

// Footprint returns about how many bytes of memory the items take.
func (q *Queue[T]) Footprint() int64 {
	return q.items.residentBytes() + q.items.cachedBytes() + q.held.footprint()
}

// Evictable returns about how many bytes of memory Evict can free.
func (q *Queue[T]) Evictable() int64 {
	if q.items.residentBytes() < minBlockBytes {
		return q.items.cachedBytes()
	}
	return q.items.residentBytes() + q.items.cachedBytes()
}

// Evict frees some memory, and reports whether there was any to free. It moves a block of items to a table of pool,
// or else forgets the blocks that it has read.
func (q *Queue[T]) Evict(pool *table.Pool) bool {
	switch s := &q.items; {
	case s.residentBytes() >= minBlockBytes:
		s.evictBlock(pool)
	case s.cachedBytes() > 0:
		s.dropCache()
	default:
		return false
	}
	return true
}

// TrimDisk removes the items that have left the queue from its first block on disk.
func (q *Queue[T]) TrimDisk() {
	s, d := &q.items, q.items.disk
	if d == nil || *d.starts.At(0) == d.first {
		return
	}

	front := s.readBlock(d.first)
	var block []byte
	for _, v := range front.items[d.first-front.start:] {
		block = binenc.AppendBytes(block, s.codec.Encode(v))
	}
	d.table.Delete(table.NumberKey(front.start))
	d.table.Put(table.NumberKey(d.first), string(block))
	*d.starts.At(0) = d.first
	s.dropCache()
}

func (s *queueItems[T]) residentBytes() int64 {
	return s.memoryBytes + int64(s.memory.Len())*itemOverhead
}

func (s *queueItems[T]) cachedBytes() int64 {
	if s.disk == nil {
		return 0
	}
	return s.disk.front.bytes + s.disk.other.bytes
}

func (s *queueItems[T]) dropCache() {
	if s.disk != nil {
		s.disk.front, s.disk.other = decodedBlock[T]{}, decodedBlock[T]{}
	}
}

func (s *queueItems[T]) evictBlock(pool *table.Pool) {
	if s.disk == nil {
		s.disk = &itemBlocks[T]{table: pool.NewTable()}
	}
	d, start := s.disk, s.disk.end

	var block []byte
	for left := s.residentBytes() - maxBlockBytes; s.residentBytes() > max(left, 0); d.end++ {
		encoded := s.codec.Encode(s.popFromMemory())
		block = binenc.AppendBytes(block, encoded)
		d.bytes += int64(len(encoded))
	}
	d.table.Put(table.NumberKey(start), string(block))
	d.starts.Push(start)
}

// dropTable frees the disk space of items that are no longer needed. A snapshot in progress can still read them.
func (s *queueItems[T]) dropTable() {
	if s.disk != nil {
		s.disk.table.Drop()
	}
}

func (s *queueItems[T]) onDisk() int {
	if s.disk == nil {
		return 0
	}
	return int(s.disk.end - s.disk.first)
}

// Len returns the number of items.
func (s *queueItems[T]) Len() int { return s.onDisk() + s.memory.Len() }

// At returns the i-th oldest item, which must exist. The caller must not modify it.
func (s *queueItems[T]) At(i int) *T {
	if n := s.onDisk(); i >= n {
		return s.memory.At(i - n)
	}

	d := s.disk
	position, block := d.first+uint64(i), &d.front
	if d.starts.Len() > 1 && position >= *d.starts.At(1) {
		block = &d.other
	}
	if !block.has(position) {
		*block = s.readBlock(position)
	}
	return &block.items[position-block.start]
}

// readBlock returns the block that has a position.
func (s *queueItems[T]) readBlock(position uint64) decodedBlock[T] {
	d := s.disk
	after := sort.Search(d.starts.Len(), func(i int) bool { return *d.starts.At(i) > position })
	block := decodedBlock[T]{start: *d.starts.At(after - 1)}

	record, _ := d.table.Get(table.NumberKey(block.start))
	for r := binenc.NewReader([]byte(record)); len(r.Rest()) > 0; {
		block.items = append(block.items, s.codec.Decode(r.Text()))
	}
	if !block.has(position) {
		panic("an item of a queue is missing on the hub's disk: check the disk and start the hub again")
	}
	block.bytes = int64(len(record) + len(block.items)*itemOverhead)
	return block
}

// Push appends an item.
func (s *queueItems[T]) Push(v T) {
	s.memory.Push(v)
	s.memoryBytes += s.sizeOf(v)
}

// Pop removes and returns the oldest item, which must exist.
func (s *queueItems[T]) Pop() T {
	d := s.disk
	if d == nil {
		return s.popFromMemory()
	}

	v := *s.At(0)
	d.first++
	d.bytes -= s.sizeOf(v)
	switch {
	case d.first == d.end:
		s.dropTable()
		s.disk = nil
	case !d.front.has(d.first):
		d.table.Delete(table.NumberKey(d.starts.Pop()))
		d.front = decodedBlock[T]{}
	}
	return v
}

func (s *queueItems[T]) popFromMemory() T {
	v := s.memory.Pop()
	s.memoryBytes -= s.sizeOf(v)
	return v
}

func (s *queueItems[T]) sizeOf(v T) int64 {
	if s.codec == nil {
		return 0
	}
	return int64(len(s.codec.Encode(v)))
}
