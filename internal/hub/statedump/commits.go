package statedump

// This file makes the frames that a copy would send for the same objects. The hub checks them like any copy's.

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Sizes in bytes.
const (
	commitSize = 96 << 10
	recordSpan = 32 << 10 // of an object's places in one record. It divides protocol.ChunkSize
)

// A committer collects records. No copy can join before the roots are there, so a commit may end after any record.
type committer struct {
	to    Destination
	clock uint64

	declarations      protocol.Declarations
	declared, records protocol.Writer
	body, frame       []byte
	shapes            map[shape]string
}

func (c *committer) declare(id uint64, s shape) {
	encoded := c.shapes[s]
	if encoded == "" {
		if (s.class == ofMemory || s.class == ofChannel && !s.typ.isSizeless) && bytesOf(s.typ, s.count) > mostObject {
			fail("a %.200s is larger than %d GiB", s, mostObject>>30)
		}
		if c.shapes == nil || len(c.shapes) == 1<<12 { // large rows have a shape each
			c.shapes = map[shape]string{}
		}
		encoded = s.encode()
		c.shapes[s] = encoded
	}
	c.declarations.Write(&c.declared, id, encoded)
	c.endRecord()
}

func (c *committer) endRecord() {
	if len(c.declared)+len(c.records) >= commitSize {
		c.commit()
	}
}

func (c *committer) commit() {
	body := protocol.Writer(c.body[:0])
	body.Uint(c.clock)
	c.body = append(append(body, c.declared...), c.records...)
	c.send(&protocol.Message{Kind: protocol.Changes, Body: c.body})

	c.declared, c.records = c.declared[:0], c.records[:0]
	c.declarations.Reset()
}

func (c *committer) send(m *protocol.Message) {
	c.frame = m.Append(c.frame[:0])
	failIf(c.to.Send(c.frame))
}

// A draft is the content of a new object, a part of one, or a key, an element or the value of a channel.
type draft struct {
	elements uint64
	changes  []change
	data     []byte
	wide     []wideNumber
	encoded  storedform.Changes
}

// A change is a run of numbers, or an encoded leaf.
type change struct {
	place      uint64
	start, end int // in data
	isLeaf     bool
}

type wideNumber struct {
	place  uint64
	number catalogue.Wide
}

func (d *draft) placeOf(s spot) uint64 { return s.Place(d.elements, s.index) }

func (d *draft) setNumbers(place uint64, numbers []byte) {
	if len(d.changes) > 0 {
		if last := &d.changes[len(d.changes)-1]; !last.isLeaf && last.place+uint64(last.end-last.start) == place {
			d.data = append(d.data, numbers...)
			last.end = len(d.data)
			return
		}
	}

	if !isZero(numbers) {
		d.changes = append(d.changes, change{place, len(d.data), len(d.data) + len(numbers), false})
		d.data = append(d.data, numbers...)
	}
}

func isZero(numbers []byte) bool {
	return !slices.ContainsFunc(numbers, func(b byte) bool { return b != 0 })
}

// setLeaf takes the change that write appends.
func (d *draft) setLeaf(place uint64, write func(*storedform.Changes)) {
	start := len(d.data)
	write((*storedform.Changes)(&d.data))
	d.changes = append(d.changes, change{place, start, len(d.data), true})
}

func (d *draft) setPointer(place uint64, p storedform.Pointer) {
	if p != (storedform.Pointer{}) {
		d.setLeaf(place, func(c *storedform.Changes) { c.Pointer(place, p) })
	}
}

// sort orders the changes, or the hub would open another block for each field of an element with layers.
func (d *draft) sort() {
	slices.SortFunc(d.changes, func(a, b change) int { return cmp.Compare(a.place, b.place) })
}

// asValue returns the list of changes, which is valid until the draft is used again.
func (d *draft) asValue() []byte {
	d.sort()
	d.encoded = d.encoded[:0]
	for _, c := range d.changes {
		if c.isLeaf {
			d.encoded = append(d.encoded, d.data[c.start:c.end]...)
		} else {
			d.encoded.Numbers(c.place, d.data[c.start:c.end])
		}
	}
	for _, w := range d.wide {
		d.encoded.Numbers(catalogue.WideKey(w.place), w.number[:])
	}
	d.encoded = d.encoded.End()
	return d.encoded
}

// fill writes a draft into its object. kind is RecordContent if that is all of the object, and else RecordMemory.
func (c *committer) fill(kind byte, id uint64, d *draft) {
	d.sort()
	span, isOpen := uint64(0), false
	endRecord := func() {
		if isOpen {
			c.records.Byte(protocol.ChangeEnd)
			c.endRecord()
		}
	}
	changesAt := func(place uint64) *storedform.Changes {
		if !isOpen || place/recordSpan != span {
			endRecord()
			c.records.Record(kind, id)
			span, isOpen = place/recordSpan, true
		}
		return (*storedform.Changes)(&c.records)
	}

	for _, one := range d.changes {
		data := d.data[one.start:one.end]
		if one.isLeaf {
			changes := changesAt(one.place)
			*changes = append(*changes, data...)
			continue
		}

		for place := one.place; len(data) > 0; {
			n := min(uint64(len(data)), recordSpan-place%recordSpan)
			if !isZero(data[:n]) {
				changesAt(place).Numbers(place, data[:n])
			}
			place, data = place+n, data[n:]
		}
	}
	endRecord()

	for _, w := range d.wide {
		c.records.Fact(id, catalogue.WideKey(w.place), w.number[:])
		c.endRecord()
	}
}
