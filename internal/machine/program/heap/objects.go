package heap

// This file finds objects, and the parts of their content.

import (
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// An object is the hub's record of a shared object. There may be hundreds of millions, so it is small.
//
// Its content is in numbered parts, each a page in the space of its ID. A part that is missing is empty.
// Only the first part of a map or of a small object is in the record itself.
type object struct {
	*shape
	holders holders
	first   []byte
	*detail // nil for most memory

	mark      uint32 // the last collection that has found it alive
	leaving   bool   // the drop under way has listed it, and has not decided yet
	leftMaker bool
}

// A shape is what a declaration says. It never changes.
type shape struct {
	encoded string
	class   protocol.Class
	size    uint64
	isValid bool

	isResult bool // it was declared as a protocol.ResultArray, and its class is Array
}

const (
	// mostBytes is the size of the largest object that Go can allocate.
	mostBytes = 1 << 48

	// mostBytesOfCopies is less, because a collection visits each part, and a state outlives a faulty copy.
	mostBytesOfCopies = 64 << 30
)

func (h *Machine) largestObject() uint64 {
	if h.ofCopies {
		return mostBytesOfCopies
	}
	return mostBytes
}

// detail is the rest of the record of a map, a channel, a lazy array, or an object with facts.
type detail struct {
	facts  []fact  // by ascending key
	shares []share // of the takers of a channel, or of the lazy holders of an array or a map

	mapType         []byte
	entries, splits uint64 // a map has one bucket more than splits

	taken, put uint64 // a channel has the values with the numbers from taken on, and before put
}

// A share says how much a holder has of an object's content.
type share struct {
	process uint32
	values  uint64 // it has those of a channel before this number
	chunks  []byte // a bit for each of an array

	generation uint32 // of its copy of an array
}

func (o *object) needDetail() {
	if o.detail == nil {
		o.detail = new(detail)
	}
}

func (o *object) shareOf(process uint32) *share {
	for i := 0; o.detail != nil && i < len(o.shares); i++ {
		if o.shares[i].process == process {
			return &o.shares[i]
		}
	}
	return nil
}

// groupSize is the number of consecutive IDs whose objects lie in one page.
const groupSize = 32

type group struct {
	present  uint32 // a bit for each ID
	borrowed uint32 // the size of the packed bytes in which the content of its objects may lie
	objects  []object
}

func groupKey(id uint64) pageKey { return pageKey{spaceOfGroups, id / groupSize} }

func (g *group) search(id uint64) (i int, found bool) {
	bit := uint32(1) << (id % groupSize)
	return bits.OnesCount32(g.present & (bit - 1)), g.present&bit != 0
}

func (g *group) weigh() int64 {
	const ofGroup, ofObject, ofDetail, ofFactOrShare = 32, 72, 128, 48 // bytes, as allocated

	weight, content := ofGroup+cap(g.objects)*ofObject, 0
	for i := range g.objects {
		o := &g.objects[i]
		content += cap(o.first)
		if o.detail != nil {
			weight += ofDetail + (len(o.facts)+len(o.shares))*ofFactOrShare
		}
	}
	return int64(weight + max(content, int(g.borrowed)))
}

// find returns an object, or nil. The caller must call touch before it changes the record.
func (h *Machine) find(id uint64) *object {
	key := groupKey(id)
	h.budget -= costOfObject
	if key.number != h.lastGroup {
		h.lastGroup = key.number
		h.budget -= costOfPage
	}

	if p := h.cache.find(key); p != nil {
		if i, found := p.group.search(id); found {
			return &p.group.objects[i]
		}
	}
	return nil
}

func (h *Machine) touch(id uint64) { h.cache.change(groupKey(id)) }

// declare makes an empty object, which its maker holds. It moves the other objects of the group.
func (h *Machine) declare(id uint64, s *shape) {
	if !s.isValid {
		h.malformed()
		return
	}
	maker := protocol.Maker(id)
	if maker != h.commit.sender || h.find(id) != nil {
		h.fail("process %d declared the object %#x, which is not its own or not new", h.commit.sender, id)
		return
	}

	o := object{shape: s, holders: h.with("", hold{process: maker}), mark: h.collector.cycle}
	switch s.class {
	case protocol.Variable, protocol.ArrayVariable:
		if !h.ofCopies {
			h.variables = append(h.variables, id)
		}
	case protocol.Map:
		o.needDetail()
	case protocol.Channel:
		o.addTaker(maker)
	default:
	}

	p := h.cache.change(groupKey(id))
	if p.group == nil {
		p.group = &group{objects: make([]object, 0, groupSize)}
		h.groups.push(p.key.number)
		h.cache.noteUnpacked(p)
	}
	i, _ := p.group.search(id)
	p.group.objects = slices.Insert(p.group.objects, i, o)
	p.group.present |= 1 << (id % groupSize)
	h.budget -= 2 * costOfObject // its record is allocated, and may have to be written to disk
	h.objects++
	h.bytes += int64(s.size)
}

func (h *Machine) internShape(encoded []byte) *shape {
	if s := h.shapes[string(encoded)]; s != nil {
		return s
	}

	s := parseShape(encoded)
	s.isValid = s.isValid && s.size <= h.largestObject()
	if h.shapes == nil || len(h.shapes) == mostInterned {
		h.shapes = map[string]*shape{}
	}
	h.shapes[s.encoded] = s
	return s
}

func parseShape(encoded []byte) *shape {
	r := protocol.Reader{Rest: encoded}
	s := &shape{encoded: string(encoded), class: protocol.Class(r.Byte()), size: r.Uint()}
	if s.class == protocol.ResultArray && s.size > protocol.BlockSize {
		s.class, s.isResult = protocol.Array, true
	}
	s.isValid = !r.Failed && s.class <= protocol.Growing && (s.isMemory() || s.size == 0)
	return s
}

func (s *shape) isMemory() bool {
	return s.class <= protocol.ArrayVariable || s.class == protocol.Growing
}

// grow gives an object of the class Growing a larger size, and keeps the rest of its shape.
func (h *Machine) grow(id uint64, o *object, size uint64) {
	r := protocol.Reader{Rest: []byte(o.encoded[1:])}
	r.Uint()
	w := protocol.Writer{byte(o.class)}
	w.Uint(size)

	h.touch(id)
	h.bytes += int64(size - o.size)
	o.shape = h.internShape(append(w, r.Rest...))
}

func (s *shape) hasOnlyNumbers() bool {
	return s.class == protocol.Array || s.class == protocol.ArrayVariable
}

func (s *shape) hasFirstInRecord() bool {
	return s.class == protocol.Growing || s.class != protocol.Channel && s.size <= protocol.BlockSize
}

// parts returns the range of the numbers that the object's parts may have.
func (o *object) parts() (from, end uint64) {
	switch o.class {
	case protocol.Map:
		return 0, o.splits + 1
	case protocol.Channel:
		return o.taken / valuesPerPart, (o.put + valuesPerPart - 1) / valuesPerPart
	default:
		return 0, (o.size + o.partSize() - 1) / o.partSize()
	}
}

// part returns a part of an object's content, which the caller does not change.
func (h *Machine) part(id uint64, o *object, number uint64) []byte {
	data := o.first
	if number != 0 || !o.hasFirstInRecord() {
		h.budget -= costOfPage
		data = h.cache.read(pageKey{id, number})
	}
	h.budget -= len(data)
	return data
}

// changePart returns the place of a part of an object's content.
func (h *Machine) changePart(id uint64, o *object, number uint64) *[]byte {
	if number == 0 && o.hasFirstInRecord() {
		h.touch(id)
		return &o.first
	}
	h.budget -= costOfPage
	return &h.cache.change(pageKey{id, number}).data
}

// discardContent has the pages of an object removed.
func (l *list) discardContent(id uint64, o *object) {
	from, end := o.parts()
	if o.hasFirstInRecord() {
		from = 1
	}
	l.discard(id, from, end)
}

// replace copies data into a part, which it leaves with little unused room.
func replace(part *[]byte, data []byte) {
	if len(data) > cap(*part) || len(data) < cap(*part)/2 {
		*part = nil
	}
	*part = append((*part)[:0], data...)
}
