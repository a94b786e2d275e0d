package copies

// This file writes memory in the stored form. It goes field by field, and takes the words of an interface or a slice
// together, because it needs the type to know what a pointer means.

import (
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A storer encodes a range of one object or value.
type storer struct {
	w         *protocol.Writer
	form      *form
	id        uint64 // of the object; 0 for a value
	elements  uint64
	low, high uintptr
	source    unsafe.Pointer // the bytes from low on

	// For changes: the object, and the twin of low.
	object *member.Object
	twin   unsafe.Pointer

	// For content: the one layer to encode, the place of storedRun, and what stays zero.
	layer  int
	runAt  uint64
	hidden hiddenParts

	writesZeroes bool // content is to replace a stored value: see settings.go

	replacement unsafe.Pointer // keeps what replaceContext has made alive

	apart int // counts the numbers that storeApart has written as facts
}

// storedRun collects the numbers of adjacent fields.
var storedRun []byte

// storeContent writes the leaves that begin in a range of an object or a value. p holds that from low on.
func storeContent(w *protocol.Writer, l *layout, id, elements uint64, p unsafe.Pointer, low, high uintptr, hidden hiddenParts) {
	s := storer{w: w, form: formOf(l), id: id, elements: elements, low: low, high: high, source: p, hidden: hidden}

	// The layers lie far apart, and the hub would open another block for each element.
	for s.layer = range s.form.Layers {
		s.walk(s.form.top, 0, 0, elements, false)
		s.endRun()
	}
}

// storeValue writes the changes that turn zeroes into a value, and their end.
func storeValue(w *protocol.Writer, l *layout, p unsafe.Pointer) {
	if l.isStoredAsIs() {
		diff.EncodeNonZero(w, p, 0, l.size)
	} else {
		f := formOf(l) // the catalogue gets the type even if that has no size
		if l.size > 0 {
			f.noteNewData()
			storeContent(w, l, 0, uint64(l.size/f.top.size), p, 0, l.size, nil)
		}
	}
	w.Byte(protocol.ChangeEnd)
}

// storeChanges writes how a range on one card differs from its twin, and updates the twin.
func (m memory) storeChanges(w *protocol.Writer, twinOfLow unsafe.Pointer, low, high uintptr) {
	s := storer{
		w: w, form: formOf(m.layout), id: m.ID(), elements: m.elements, low: low, high: high,
		source: unsafe.Add(m.Address(), low), object: m.Object, twin: twinOfLow,
	}
	s.walk(s.form.top, 0, 0, m.elements, m.isRow)
}

// walk encodes what lies in the range of a row of count values, which begins with the value first at the offset start.
func (s *storer) walk(p *part, start uintptr, first, count uint64, mayMove bool) {
	low, high := max(s.low, start), min(s.high, start+uintptr(count)*p.size)
	if low >= high || p.kind != catalogue.Struct && (p.Size == 0 || s.object == nil && p.Layer != s.layer) {
		return
	}
	if p.kind < catalogue.Counter && s.hidden.contain(low) {
		return
	}
	if s.writesZeroes && p.kind.IsNumber() {
		s.zeroNumbers(p, low, high, first+uint64((low-start)/p.size))
		return
	}
	if p.isWider {
		s.widenedNumbers(p, low, high, first+uint64((low-start)/p.size))
		return
	}
	if p.kind < catalogue.Counter {
		s.numbers(p, low, high-low, p.Place(s.elements, first)+uint64(low-start))
		return
	}

	for i := (low - start) / p.size; start+i*p.size < high; i++ {
		at, value, before := start+i*p.size, first+uint64(i), len(*s.w)+s.apart
		if p.kind != catalogue.Struct && !s.hidden.contain(at) {
			s.leaf(p, at, uintptr(p.Place(s.elements, value)))
		}
		for _, field := range p.fields {
			s.walk(field, at+field.offset, value*field.Len, field.Len, field.Len > 1)
		}

		if p.lacks && mayMove && !p.hasLock && s.object != nil && len(*s.w)+s.apart > before {
			s.reset(p, value)
		}
	}
}

func (s *storer) numbers(p *part, offset, size uintptr, place uint64) {
	now := unsafe.Add(s.source, offset-s.low)
	if s.object != nil {
		if twin := unsafe.Add(s.twin, offset-s.low); !diff.Equal(now, twin, size) {
			diff.EncodeChangedNumbers(s.w, now, twin, uintptr(place), size, uintptr(p.typ.Align()))
		}
		return
	}
	s.addToRun(place, lite.BytesAt(now, size))
}

func (s *storer) addToRun(place uint64, numbers []byte) {
	if place != s.runAt+uint64(len(storedRun)) {
		s.endRun()
		s.runAt = place
	}
	storedRun = append(storedRun, numbers...)
}

func (s *storer) endRun() {
	diff.EncodeNonZero(s.w, unsafe.Pointer(unsafe.SliceData(storedRun)), uintptr(s.runAt), uintptr(len(storedRun)))
	storedRun = lite.Emptied(storedRun)
}

// leafWords holds any leaf but numbers.
type leafWords [3]uintptr

func (l *leafWords) pointer(i int) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&l[i])) }

// leaf encodes how a leaf differs from its twin, or for content from zero.
func (s *storer) leaf(p *part, offset, place uintptr) {
	var now, before leafWords
	switch {
	case s.object == nil && offset >= s.low: // or the block before has encoded it
		copy(lite.BytesAt(unsafe.Pointer(&now), p.size), lite.BytesAt(unsafe.Add(s.source, offset-s.low), p.size))
	case s.object == nil:
	case p.kind == catalogue.Counter:
		// Several copies may add to a counter at once, so the difference travels.
		word := unsafe.Add(s.object.Address(), offset)
		twin := (*uint32)(runtime.DGTwin(word))
		if delta := *(*uint32)(word) - *twin; delta != 0 {
			*twin, now[0] = *twin+delta, uintptr(delta)
			s.wakeForCounter(int32(delta))
		}
	default:
		s.readChanged(p, offset, &now, &before)
	}
	if now == before && !s.writesZeroes {
		return
	}
	if p.isMadeEmpty && s.object != nil {
		s.noteChangeOfEmptyMap(p, offset, now.pointer(0), before.pointer(0))
	}
	if p.mayBeForHeir {
		s.replaceContext(p, &now)
	}
	if p.isValueOfContext {
		replacePartOfFramework(&now)
	}
	if p.isMadeEmpty {
		noteMoveOfEmptyMap(p, now.pointer(0))
	}

	switch w := s.w; p.kind {
	case catalogue.Counter:
		diff.BeginChange(w, protocol.ChangeCounter, place)
		w.Uint(uint64(uint32(now[0])))
	case catalogue.Tickets:
		member.Wake(0) // any copy may have a waiter
		diff.BeginChange(w, protocol.ChangeTickets, place)
		w.Uint(uint64(now[0]))
	case catalogue.String:
		storeString(w, stringHeader{now.pointer(0), now[1]}, place)
	case catalogue.Interface:
		diff.BeginChange(w, protocol.ChangeString, place)
		storeInterface(w, p.typ, [2]unsafe.Pointer{now.pointer(0), now.pointer(1)})
	case catalogue.Slice:
		// Whether a slice has a name also depends on its length.
		if v, isNamed := ownValues.sliceAt(p.typ.Elem(), now.pointer(0), now[1]); isNamed {
			diff.BeginChange(w, protocol.ChangePointer, place)
			ownValues.storeValue(w, v)
		} else if _, wasNamed := ownValues.byTarget[now.pointer(0)]; wasNamed || now[0] != before[0] || now[2] != before[2] || s.writesZeroes {
			diff.BeginChange(w, protocol.ChangePointer, place)
			storeSlice(w, p, now.pointer(0), now[2])
		}
		diff.EncodeRun(w, unsafe.Pointer(&now[1]), place+wordSize, 2*wordSize)
	default:
		diff.BeginChange(w, protocol.ChangePointer, place)
		storeWord(w, p, now.pointer(0))
	}
}

// wakeForCounter wakes the object's maker for a decrease, since a Wait may have begun there while the object was private.
func (s *storer) wakeForCounter(delta int32) {
	if delta < 0 {
		member.Wake(protocol.Maker(s.id))
	}
}

// readChanged reads the words of a leaf and their twins, which may lie on two cards, and updates the twins.
func (s *storer) readChanged(p *part, offset uintptr, now, before *leafWords) {
	for i := range p.size / wordSize {
		word := unsafe.Add(s.object.Address(), offset+i*wordSize)
		twin := (*uintptr)(runtime.DGTwin(word))
		before[i] = *twin

		if p.kind == catalogue.Interface || i == 0 && p.kind != catalogue.Tickets {
			pointer := *(*unsafe.Pointer)(word)
			*twin = uintptr(pointer) // which keeps it alive from now on
			runtime.KeepAlive(pointer)
		} else {
			*twin = *(*uintptr)(word)
		}
		now[i] = *twin
	}
}

// reset zeroes the fields that this build lacks in an element that it has changed. It may have moved another
// element there, and those fields would then belong to the wrong one.
func (s *storer) reset(p *part, value uint64) {
	s.form.noteNewData()
	s.form.eachLacking(p.Node, func(field *catalogue.Node) { s.zero(field, p, value) })
}

func (f *form) eachLacking(within *catalogue.Node, visit func(*catalogue.Node)) {
	for _, field := range within.Fields {
		if f.parts[field.Index] != nil {
			f.eachLacking(field, visit)
		} else if field.Type != nil {
			visit(field)
		}
	}
}

// zero zeroes all values of a node within one value of an element.
func (s *storer) zero(n *catalogue.Node, element *part, value uint64) {
	for _, field := range n.Fields {
		s.zero(field, element, value)
	}

	for i, count := uint64(0), n.Count/element.Count; i < count && n.Size > 0; i++ {
		switch place, kind := uintptr(n.Place(s.elements, value*count+i)), n.Type.Kind; {
		case kind.IsNumber():
			diff.EncodeRun(s.w, unsafe.Pointer(&diff.Zeroes), place, uintptr(n.Size))
		case kind == catalogue.String:
			storeString(s.w, stringHeader{}, place)
		case kind == catalogue.Interface:
			diff.BeginChange(s.w, protocol.ChangeString, place)
			storeInterface(s.w, nil, [2]unsafe.Pointer{})
		default:
			diff.BeginChange(s.w, protocol.ChangePointer, place)
			storePointer(s.w, nil, nil)
			if kind == catalogue.Slice {
				diff.EncodeRun(s.w, unsafe.Pointer(&diff.Zeroes), place+wordSize, 2*wordSize)
			}
		}
	}
}
