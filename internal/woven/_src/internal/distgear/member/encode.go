package member

// This file turns memory into changes. A list of changes ends with changeEnd; each is a code, an
// offset and a value. Other goroutines may be writing meanwhile, so each leaf is read once, into
// the twin, and encoded from there.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// The codes of changes.
const (
	changeEnd byte = iota
	changeBytes
	changeMasked // words, and which of their bytes count
	changePointer
	changeText   // a string, by value
	changeString // a string, as a pointer and a length
	changeMethods
	changeCounter // by how much
	changeTickets
)

// The forms of a pointer.
const (
	toImage  byte = iota // or nil
	toObject             // an ID and an offset
	toOwn                // a variable of the standard library and an offset
	toType               // a derived type and an offset
)

const (
	// longString is the length from which a string's bytes are an object, which travels once.
	longString = 1024

	// zeroRun is the size of the blocks of zeroes that are left out of a new object.
	zeroRun = 512
)

var zeroes [zeroRun]byte

type stringHeader struct {
	data   unsafe.Pointer
	length uintptr
}

// encodeValue writes the changes that turn zeroes into the size bytes at p, which must not change
// meanwhile.
func encodeValue(w *protocol.Writer, l *layout, p unsafe.Pointer, size uintptr) {
	encodeChunk(w, l, p, 0, size)
	w.Byte(changeEnd)
}

// encodeChunk encodes the leaves that begin in a range of a value. p holds the value from low on.
func encodeChunk(w *protocol.Writer, l *layout, p unsafe.Pointer, low, high uintptr) {
	if l.plain {
		encodeNonZero(w, p, low, high-low)
		return
	}
	l.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		if offset < low {
			return // a string that the chunk before has encoded
		}
		if at := unsafe.Add(p, offset-low); leaf.kind == kindNumbers {
			encodeNonZero(w, at, offset, size)
		} else if !isZero(at, size) {
			encodeLeaf(w, leaf, at, offset)
		}
	})
}

// chunkSize is how much of a shared object is read at a time.
const chunkSize = 8 * zeroRun

// committedChunk has one more word, for a string that begins in the last.
var committedChunk [chunkSize/wordSize + 1]uint64

// readCommitted returns a chunk of shared memory without the changes that are yet to be compared. It is
// valid until the next call.
func (o *object) readCommitted(low uintptr) unsafe.Pointer {
	chunk := unsafe.Pointer(&committedChunk)
	runtime.DGReadCommitted(chunk, unsafe.Add(o.address, low), min(chunkSize+wordSize, o.size-low))
	return chunk
}

// encodeCommitted adds the content of a memory object or variable to the draft, for processes that have
// an empty copy.
func (o *object) encodeCommitted() {
	if o.goesAhead() {
		o.sendAhead(o.readCommitted)
		return
	}

	kind := recordMemory
	if o.kind == memoryObject && o.size <= chunkSize {
		kind = recordContent
	}

	// Each chunk has its own record, so that a piece can end behind it.
	w := &draft.memory
	for low := uintptr(0); low < o.size; low += chunkSize {
		before := len(*w)
		w.Byte(kind)
		writeObject(w, o)

		empty := len(*w)
		encodeChunk(w, o.layout, o.readCommitted(low), low, min(low+chunkSize, o.size))
		if len(*w) == empty {
			*w = (*w)[:before]
			continue
		}
		w.Byte(changeEnd)
		sendFullSections()
	}
}

func isZero(p unsafe.Pointer, size uintptr) bool { return equal(p, unsafe.Pointer(&zeroes), size) }

func equal(a, b unsafe.Pointer, size uintptr) bool {
	if size == wordSize {
		return *(*[wordSize]byte)(a) == *(*[wordSize]byte)(b) // without a call
	}
	return string(bytesAt(a, size)) == string(bytesAt(b, size))
}

// beginChange writes the code and the offset of a change.
func beginChange(w *protocol.Writer, code byte, offset uintptr) {
	w.Byte(code)
	w.Uint(uint64(offset))
}

// encodeChanges writes how a range on one card differs from its twin, and updates the twin. It
// never writes a number that is unchanged: another process may be changing that one.
func (o *object) encodeChanges(w *protocol.Writer, twinOfLow unsafe.Pointer, low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		now := unsafe.Add(o.address, offset)
		if leaf.kind == kindString {
			encodeChangedString(w, (*stringHeader)(now), offset)
			return
		}
		twin := unsafe.Add(twinOfLow, offset-low)
		if equal(now, twin, size) {
			return
		}

		switch leaf.kind {
		case kindNumbers:
			encodeChangedNumbers(w, now, twin, offset, size, leaf.unit)
			return
		case kindCounter:
			// Several processes may add to a counter at once, so the difference travels.
			delta := *(*uint32)(now) - *(*uint32)(twin)
			*(*uint32)(twin) += delta
			o.wakeForCounter(int32(delta))
			beginChange(w, changeCounter, offset)
			w.Uint(uint64(delta))
			return
		case kindTickets, kindMethods:
			*(*uint64)(twin) = *(*uint64)(now)
		default:
			// Twins lie outside the heap, and hold pointers as numbers.
			p := *(*unsafe.Pointer)(now)
			*(*uintptr)(twin) = uintptr(p)
			runtime.KeepAlive(p)
		}
		encodeLeaf(w, leaf, twin, offset)
	})
}

// encodeChangedString compares a string, which is the only leaf that can lie on two cards.
func encodeChangedString(w *protocol.Writer, now *stringHeader, offset uintptr) {
	data, length := (*uintptr)(runtime.DGTwin(unsafe.Pointer(&now.data))), (*uintptr)(runtime.DGTwin(unsafe.Pointer(&now.length)))
	if s := (stringHeader{now.data, now.length}); uintptr(s.data) != *data || s.length != *length {
		*data, *length = uintptr(s.data), s.length
		encodeString(w, s, offset)
	}
}

// encodeLeaf writes the value at p of any leaf but numbers, as a change at an offset.
func encodeLeaf(w *protocol.Writer, leaf *layout, p unsafe.Pointer, offset uintptr) {
	switch leaf.kind {
	case kindWeak:
		// The handle is known to this process's collector only, so others get a stand-in.
		if handle := *(*unsafe.Pointer)(p); handle != nil && !isStandIn(uintptr(handle)) && immovables[handle] == nil {
			share(immovable(handle, weakAnchor))
		}
		fallthrough
	case kindPointer:
		beginChange(w, changePointer, offset)
		encodePointer(w, *(*unsafe.Pointer)(p))
	case kindString:
		encodeString(w, *(*stringHeader)(p), offset)
	case kindMethods:
		beginChange(w, changeMethods, offset)
		if table := *(**abi.ITab)(p); table == nil {
			writeType(w, nil)
		} else {
			writeType(w, table.Type)
			writeType(w, &table.Inter.Type)
		}
	case kindCounter:
		beginChange(w, changeCounter, offset)
		w.Uint(uint64(*(*uint32)(p)))
	case kindTickets:
		wakeAll() // any process may have a waiter
		beginChange(w, changeTickets, offset)
		w.Uint(*(*uint64)(p))
	}
}

// encodeString writes a string whose two words may belong to different strings. It must not read
// past the object then; the value is of no account, since the next commit corrects it.
func encodeString(w *protocol.Writer, s stringHeader, offset uintptr) {
	var found runtime.DGObject

	// A string in a mapping travels by value: a process may have to hash it, and lack the mapping.
	everywhere := s.data == nil || runtime.DGInImage(s.data) || isStandIn(uintptr(s.data))
	if !everywhere {
		found = runtime.DGFind(s.data)
	}
	onHeap := found.Start != nil

	// A string may outlive its mapping, and a member may make one from a mapping that it lacks.
	isMissing := !everywhere && !onHeap && !runtime.DGIsReadable(s.data, s.length)

	// The bytes do not travel if every process has them, or may be given them once as an object.
	if everywhere || isMissing || onHeap && s.length >= longString {
		beginChange(w, changeString, offset)
		encodePointer(w, s.data)
		w.Uint(uint64(s.length))
		return
	}

	if onHeap {
		s.length = min(s.length, uintptr(found.Start)+found.Size-uintptr(s.data))
	}
	collection.pace.Grow(int64(s.length))
	beginChange(w, changeText, offset)
	w.Bytes(bytesAt(s.data, s.length))
}

// encodePointer writes a pointer, and shares its object if that is private.
func encodePointer(w *protocol.Writer, p unsafe.Pointer) {
	if isSameEverywhere(p) {
		w.Byte(toImage)
		w.Uint(uint64(uintptr(p)))
		return
	}

	found := runtime.DGFind(p)
	o := knownObject(p, found)
	if o == nil {
		if variable, own := image.ownByObject[found.Start]; own {
			w.Byte(toOwn)
			w.Uint(uint64(variable))
			w.Uint(uint64(uintptr(p) - uintptr(found.Start)))
			return
		}
		if t := derivedTypeAt(found); t != nil {
			w.Byte(toType)
			writeType(w, t)
			w.Uint(uint64(uintptr(p) - uintptr(found.Start)))
			return
		}
		o = share(describePrivate(p, found))
	}
	w.Byte(toObject)
	writeObject(w, o)
	w.Uint(o.offsetOf(p))
}

// knownObject returns the shared object that p points into or stands in for, or nil. found is DGFind(p).
func knownObject(p unsafe.Pointer, found runtime.DGObject) *object {
	switch {
	case found.Index != 0:
		return table.byIndex[found.Index]
	case isStandIn(uintptr(p)):
		return standInAt(uintptr(p))
	}
	return immovables[p]
}

// writeObject writes the ID of an object, as two numbers that are short.
func writeObject(w *protocol.Writer, o *object) {
	maker := protocol.Maker(o.id)
	w.Uint(uint64(maker))
	w.Uint(o.id - protocol.ID(maker, 0))
}
