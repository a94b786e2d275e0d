package paging

// This file writes records. A record holds the value of an entry, or a page, together with the
// pieces that only it leads to:
//
//   - the pages that it points to, each with its type if it may stay hollow, and a zero;
//   - the entry's serial number and the pointer that is its value, or the page itself as the first piece;
//   - the contents of the pieces, in the order in which pointers have declared them.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// The forms of a slot in a record. An offset follows those that name an object.
const (
	slotAddress   byte = iota // outside the heap
	slotText                  // in place of both words of a string
	slotNewMemory             // a type and a size
	slotNewMap                // a type
	slotPiece                 // an index
	slotPage                  // a number
)

// A checksum tells whether a record has changed: private memory has no barrier that would. It has
// 128 bits and secret seeds.
type checksum [2]uint64

var checksumSeeds = [2]uintptr{runtime.DGSeed(), runtime.DGSeed()}

func sumOf(record []byte) checksum {
	return checksum{runtime.DGHash(asText(record), checksumSeeds[0]), runtime.DGHash(asText(record), checksumSeeds[1]) | 1}
}

// eachReference visits the pages that a record points to, and returns the rest of the record.
func eachReference(record []byte, visit func(number uint64, linked *abi.Type)) []byte {
	r := protocol.Reader{Rest: record}
	for number := r.Uint(); number != 0; number = r.Uint() {
		visit(number, (*abi.Type)(image.Pointer(r.Uint())))
	}
	return r.Rest
}

func skipReferences(record []byte) []byte { return eachReference(record, func(uint64, *abi.Type) {}) }

// A recordWriter reads only objects that the last census has not reached, so none of them changes.
type recordWriter struct {
	// joins has the pieces with more than one pointer to them. The number is a piece's index if the
	// record at hand has it there.
	joins map[unsafe.Pointer]int

	// Of the record at hand.
	head   protocol.Writer // the pages that it points to
	body   protocol.Writer
	pieces []piece // in the order of their declarations
}

// ofEntry returns a record that is valid until the next.
func (w *recordWriter) ofEntry(e *entry) []byte {
	w.reset()
	w.body.Uint(e.serial)
	w.pointer(e.value, nil)
	return w.finish()
}

// ofPage returns a record that is valid until the next.
func (w *recordWriter) ofPage(p *page) []byte {
	w.reset()
	w.declare(runtime.DGFind(p.address))
	return w.finish()
}

func (w *recordWriter) reset() { w.head, w.body, w.pieces = w.head[:0], w.body[:0], w.pieces[:0] }

// finish writes the contents of the pieces, which may declare more, and returns the whole record.
func (w *recordWriter) finish() []byte {
	for i := 0; i < len(w.pieces); i++ {
		if p := w.pieces[i]; p.mapType != nil {
			w.body.Uint((*maps.Map)(p.address).Used())
		}
		w.pieces[i].eachValue(w.value)
	}
	w.head = append(append(w.head, 0), w.body...)
	return w.head
}

// value writes a row of elements: each slot in its form, and the bytes between the slots as they are.
func (w *recordWriter) value(s *format, start unsafe.Pointer, size uintptr) {
	memory, done := lite.BytesAt(start, size), uintptr(0)
	s.eachSlot(size, func(at *slot, offset uintptr) {
		w.body = append(w.body, memory[done:offset]...)
		done = offset + wordSize
		if p := unsafe.Add(start, offset); at.holdsText(p) {
			w.body.Byte(slotText)
			w.body.Text(*(*string)(p))
			done += wordSize
		} else {
			w.pointer(*(*unsafe.Pointer)(p), at.linked)
		}
	})
	w.body = append(w.body, memory[done:]...)
}

// pointer writes the form of a pointer and what follows that. linked is the type that it points to, if
// objects of that type may be hollow.
func (w *recordWriter) pointer(p unsafe.Pointer, linked *abi.Type) {
	found := runtime.DGFind(p)
	if found.Start == nil {
		w.body.Byte(slotAddress)
		w.body.Uint(uint64(uintptr(p)))
		return
	}

	// An object that stays in memory needs a number too, so that the loaded value leads to the same one.
	target := resident.pageAt[found.Start]
	if target == nil && runtime.DGWasReached(p) {
		target = sweep.newPage(found.Start)
	}
	switch index, isJoin := w.joins[found.Start]; {
	case target != nil:
		// A hollow object is allocated from its type alone, so it must be exactly one value of that.
		if linked != nil && (p != found.Start || !isSingle(found, linked)) {
			linked = nil
		}
		w.head.Uint(target.number)
		w.head.Uint(uint64(uintptr(unsafe.Pointer(linked))))
		w.body.Byte(slotPage)
		w.body.Uint(target.number)
	case isJoin && index < len(w.pieces) && w.pieces[index].address == found.Start:
		w.body.Byte(slotPiece)
		w.body.Uint(uint64(index))
	case isJoin:
		w.joins[found.Start] = len(w.pieces)
		fallthrough
	default:
		w.declare(found)
	}
	w.body.Uint(uint64(uintptr(p) - uintptr(found.Start)))
}

// isSingle reports whether an object was allocated for one value of a type.
func isSingle(found runtime.DGObject, t *abi.Type) bool {
	if o := member.SharedAt(found.Start); o != nil && o.IsMemory() {
		found.Type = o.Type() // the tag of a shared object has its index instead
	}
	return found.Type == t && found.Size < 2*t.Size()
}

// declare makes an object the next piece of the record, and writes what a loader needs to allocate it.
func (w *recordWriter) declare(found runtime.DGObject) {
	p, _ := pieceOf(found)
	w.pieces = append(w.pieces, p)
	if p.format == nil {
		w.body.Byte(slotNewMap)
		w.body.Uint(uint64(uintptr(unsafe.Pointer(p.mapType))))
		return
	}
	w.body.Byte(slotNewMemory)
	w.body.Uint(uint64(uintptr(unsafe.Pointer(p.format.typ))))
	w.body.Uint(uint64(p.size))
}
