package machine

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/machine/table"
)

// A map can evict its keys and values to a table on disk, a chunk of slots at a time. The index,
// the revisions and the expiry times stay in memory. Neither an effect nor a snapshot shows where
// an entry is, so each replica may decide that for itself.

// Codec converts the values of a map or a queue to the strings that its table holds, and back. Encode is also
// used to measure values, so it should not copy.
type Codec[V any] struct {
	Encode func(V) string
	Decode func(string) V
}

// Usage says where the keys and values of a map, or the items of a queue, are.
type Usage struct {
	InMemory, OnDisk int64  // bytes
	DiskReads        uint64 // entries
}

// contentOverhead is the size of a content in memory, without the bytes of its key and value.
const contentOverhead = 48

// placement is the part of slots that evicts. All but codec is zero if codec is nil.
type placement[V any] struct {
	codec         *Codec[V]
	table         *table.Table // nil before the first eviction
	resident      []uint32     // the chunks that are in memory, oldest first
	residentSlots int64
	usage         Usage // its DiskReads are those of earlier tables
}

// SetCodec lets an empty map measure and evict its entries.
func (m *Map[V]) SetCodec(c *Codec[V]) { m.slots.codec = c }

// Usage returns where the entries are.
func (m *Map[V]) Usage() Usage {
	u := m.slots.usage
	if m.slots.table != nil {
		u.DiskReads += m.slots.table.Reads()
	}
	return u
}

// Evictable returns about how many bytes of memory Evict can free.
func (m *Map[V]) Evictable() int64 {
	return m.slots.usage.InMemory + m.slots.residentSlots*contentOverhead
}

// Evict moves the oldest chunk that is in memory to a table of pool, and reports whether there was
// one. Later entries in the chunk's slots go there too.
func (m *Map[V]) Evict(pool *table.Pool) bool {
	s := &m.slots
	if len(s.resident) == 0 {
		return false
	}
	if s.table == nil {
		s.table = pool.NewTable()
	}

	number := s.resident[0]
	s.resident = s.resident[1:]
	c := &s.chunks[number]
	contents := c.contents
	c.contents, c.table = nil, s.table
	s.residentSlots -= int64(len(contents))

	for i, e := range contents {
		if c.entries[i].rev != 0 {
			s.usage.InMemory -= s.sizeOf(e)
			s.putContent(number*chunkSize+uint32(i), e)
		}
	}
	return true
}

// DropTable frees the map's room on disk. Call it when the map itself is dropped.
func (m *Map[V]) DropTable() { m.slots = m.dropSlots() }

// dropSlots frees the map's table, and returns the empty slots that must replace m.slots.
func (m *Map[V]) dropSlots() slots[V] {
	if m.slots.table != nil {
		m.slots.table.Drop()
	}
	return slots[V]{placement: placement[V]{codec: m.slots.codec, usage: Usage{DiskReads: m.Usage().DiskReads}}}
}

// addResident accounts for new slots in memory, beginning with first.
func (p *placement[V]) addResident(first, count uint32) {
	if p.codec == nil {
		return
	}
	if p.residentSlots += int64(count); first%chunkSize == 0 {
		p.resident = append(p.resident, first/chunkSize)
	}
}

func (p *placement[V]) sizeOf(e content[V]) int64 {
	if p.codec == nil {
		return 0
	}
	return int64(len(e.key) + len(p.codec.Encode(e.v)))
}

// content returns the key and the value of a slot that is in use. The caller must not modify them.
func (s *slots[V]) content(i uint32) *content[V] {
	c := &s.chunks[i/chunkSize]
	if c.table == nil {
		return &c.contents[i%chunkSize]
	}
	return s.parseContent(c.table.Get(table.NumberKey(uint64(i))))
}

// contentInOrder is content for a caller that goes through the slots.
func (s *slots[V]) contentInOrder(i uint32) *content[V] {
	c := &s.chunks[i/chunkSize]
	if c.table == nil {
		return &c.contents[i%chunkSize]
	}
	return s.parseContent(c.table.GetInOrder(table.NumberKey(uint64(i))))
}

// A record in a table is the length of the key in keyLenSize bytes, the key, and the value.
const keyLenSize = 4

func (s *slots[V]) parseContent(record string, found bool) *content[V] {
	if !found {
		panic("an entry of a map is missing on the hub's disk: check the disk and start the hub again")
	}

	end := keyLenSize + binary.LittleEndian.Uint32([]byte(record[:keyLenSize]))
	return &content[V]{record[keyLenSize:end], s.codec.Decode(record[end:])}
}

// putContent sets the key and the value of a slot that has none.
func (s *slots[V]) putContent(i uint32, e content[V]) {
	c := &s.chunks[i/chunkSize]
	if c.table == nil {
		c.contents[i%chunkSize] = e
		s.usage.InMemory += s.sizeOf(e)
		return
	}

	var keyLen [keyLenSize]byte
	binary.LittleEndian.PutUint32(keyLen[:], uint32(len(e.key)))
	c.table.Put(table.NumberKey(uint64(i)), string(keyLen[:])+e.key+s.codec.Encode(e.v))
	s.usage.OnDisk += s.sizeOf(e)
}

// setValue replaces the value of a slot that is in use.
func (s *slots[V]) setValue(i uint32, v V) {
	if c := &s.chunks[i/chunkSize]; c.table == nil {
		e := &c.contents[i%chunkSize]
		s.usage.InMemory += s.sizeOf(content[V]{e.key, v}) - s.sizeOf(*e)
		e.v = v
		return
	}

	old := *s.content(i)
	s.usage.OnDisk -= s.sizeOf(old)
	s.putContent(i, content[V]{old.key, v})
}

// deleteContent removes the key and the value of a slot that is in use.
func (s *slots[V]) deleteContent(i uint32) {
	size := s.sizeOf(*s.content(i))
	if c := &s.chunks[i/chunkSize]; c.table == nil {
		s.usage.InMemory -= size
		c.contents[i%chunkSize] = content[V]{}
	} else {
		s.usage.OnDisk -= size
		c.table.Delete(table.NumberKey(uint64(i)))
	}
}
