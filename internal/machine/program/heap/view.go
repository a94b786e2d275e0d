package heap

// This file lets operators read a heap. Only one replica does so, and must stay like the others.

import (
	"iter"
	"math"
	"math/bits"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A View reads a heap between two commits. The View and all its results are valid until the next call of the heap.
//
// It cannot use find and part, which spend the slice's budget. It also leaves the cache alone, so that a look at
// cold objects does not displace those that the processes use.
type View struct {
	heap   *Machine
	frozen *Frozen // nil for the present
	loaded map[pageKey]*page
	read   int
}

// A Shape is the declaration of an object.
type Shape struct {
	Class protocol.Class
	Size  uint64
	Rest  string // what only processes read
}

// An Object describes a shared object.
type Object struct {
	Shape
	ID uint64

	MapType []byte
	Length  uint64 // of a map

	record *object
}

// View returns a view, or nil while a commit is half applied.
func (h *Machine) View() *View {
	if h.commit.sender != 0 {
		return nil
	}
	return &View{heap: h}
}

// ShapeOf returns the shape of an object, also within a commit. Like a View, it changes nothing.
func (h *Machine) ShapeOf(id uint64) Shape {
	o, _ := (&View{heap: h}).Find(id)
	return o.Shape
}

// Roots returns the roots.
func (v *View) Roots() []protocol.Root { return v.heap.roots }

// Loaded returns the pages and the bytes that the view has read from the store.
func (v *View) Loaded() (pages, bytes int) { return len(v.loaded), v.read }

func (v *View) page(key pageKey) *page {
	if v.frozen != nil && v.frozen.pages[key] != nil {
		return v.frozen.pages[key]
	}
	if p := v.heap.cache.pages[key]; p != nil {
		return p
	}
	if p := v.loaded[key]; p != nil {
		return p
	}

	p := new(page)
	if !v.heap.cache.hasStored {
		return p
	}
	if v.loaded == nil {
		v.loaded = map[pageKey]*page{}
	}

	value, _ := v.heap.config.Store().Get(key.String())
	p.data = []byte(value)
	v.loaded[key] = p
	v.read += len(value)
	return p
}

// Find returns an object, and reports whether it exists.
func (v *View) Find(id uint64) (Object, bool) {
	o := v.record(id)
	if o == nil {
		return Object{}, false
	}

	r := protocol.Reader{Rest: []byte(o.encoded[1:])}
	r.Uint()
	described := Object{ID: id, record: o, Shape: Shape{o.class, o.size, o.encoded[len(o.encoded)-len(r.Rest):]}}
	if o.detail != nil {
		described.MapType, described.Length = o.mapType, o.entries
	}
	return described, true
}

func (v *View) record(id uint64) *object {
	if v.frozen != nil && v.frozen.objects[id] != nil {
		return v.frozen.objects[id]
	}

	p := v.page(groupKey(id))
	if p.group == nil {
		return findPacked(p.data, id)
	}
	if i, found := p.group.search(id); found {
		return &p.group.objects[i]
	}
	return nil
}

// Facts yields the facts about the object, by their keys.
func (o Object) Facts() iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for i := 0; o.record.detail != nil && i < len(o.record.facts); i++ {
			if f := o.record.facts[i]; !yield(f.key, f.value) {
				return
			}
		}
	}
}

// Fact returns a fact about the object, or nil.
func (o Object) Fact(key uint64) []byte {
	if d := o.record.detail; d != nil {
		if i, found := d.searchFact(key); found {
			return d.facts[i].value
		}
	}
	return nil
}

func (v *View) part(o Object, number uint64) []byte {
	if number == 0 && o.record.hasFirstInRecord() {
		return o.record.first
	}
	return v.page(pageKey{o.ID, number}).data
}

// Block returns the changes that fill the block of memory with the given number.
func (v *View) Block(o Object, number uint64) []byte {
	if !o.record.isMemory() || number >= (o.Size+protocol.BlockSize-1)/protocol.BlockSize {
		return nil
	}
	if !o.record.isRaw() {
		return v.part(o, number)
	}

	var w protocol.Writer
	offset := number * protocol.BlockSize
	if part := v.part(o, offset/rawPartSize); len(part) > 0 {
		part = part[offset%rawPartSize:]
		writeRun(&w, offset, part[:min(len(part), protocol.BlockSize)])
	}
	return w
}

// Bucket returns some entries of a map, and the cursor of the next ones, as a scan of protocol/lazy_maps.go does.
func (v *View) Bucket(o Object, cursor uint64) (entries []protocol.Entry, next uint64) {
	number, depth := o.record.bucketAt(cursor)
	eachEntry(v.part(o, number), func(e protocol.Entry, _ []byte) { entries = append(entries, e) })
	return entries, (cursor | math.MaxUint64>>depth) + 1
}

// Position returns the cursor of an entry: a scan meets the buckets in the order of their entries' positions.
func (v *View) Position(e protocol.Entry) uint64 { return bits.Reverse64(v.heap.hash(e.ID())) }

// Entry returns the entry of a map with an identity, and reports whether there is one.
func (v *View) Entry(o Object, identity []byte) (protocol.Entry, bool) {
	e := protocol.Entry{Identity: identity}
	if len(identity) > longIdentity {
		e, _ = shortenIdentity(e)
	}

	bucket := v.part(o, v.heap.bucketOf(o.record, e))
	start, end := findEntry(bucket, e.Identity)
	r := protocol.Reader{Rest: bucket[start:end]}
	return r.Entry(), end > start
}

// Buffered returns the changes that make up a value in a channel. The index of the oldest is 0.
func (v *View) Buffered(o Object, index uint64) []byte {
	number := o.record.taken + index
	r := protocol.Reader{Rest: valuesFrom(v.part(o, number/valuesPerPart), number)}
	r.Uint()
	return r.Bytes()
}
