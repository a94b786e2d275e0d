package member

// This file turns memory into the changes of protocol/changes.go, in the native form. Other goroutines may be
// writing meanwhile, so each leaf is read once, into the twin, and encoded from there.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

type stringHeader struct {
	data   unsafe.Pointer
	length uintptr
}

// encodeValue writes the changes that turn zeroes into the size bytes at p, which must not change
// meanwhile.
func encodeValue(w *protocol.Writer, l *layout, p unsafe.Pointer, size uintptr) {
	encodeBlock(w, l, p, 0, size)
	w.Byte(protocol.ChangeEnd)
}

// encodeBlock encodes the leaves that begin in a range of a value. p holds the value from low on.
func encodeBlock(w *protocol.Writer, l *layout, p unsafe.Pointer, low, high uintptr) {
	if l.plain {
		diff.EncodeNonZero(w, p, low, high-low)
		return
	}
	l.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		if offset < low {
			return // a string that the block before has encoded
		}
		if at := unsafe.Add(p, offset-low); leaf.kind == kindNumbers {
			diff.EncodeNonZero(w, at, offset, size)
		} else if !diff.IsZero(at, size) {
			encodeLeaf(w, leaf, at, offset)
		}
	})
}

// committedBlock has two more words, for a string or a slice that begins in the last.
var committedBlock [protocol.BlockSize/wordSize + 2]uint64

// readCommitted returns a block of shared memory without the changes that are yet to be compared. It is
// valid until the next call.
func (o *object) readCommitted(low uintptr) unsafe.Pointer {
	block := unsafe.Pointer(&committedBlock)
	runtime.DGReadCommitted(block, unsafe.Add(o.address, low), min(protocol.BlockSize+2*wordSize, o.size-low))
	return block
}

// encodeCommitted adds the content of a new memory object or variable to the draft.
func (o *object) encodeCommitted() {
	w := &draft.contents
	for low := uintptr(0); low < o.size; low += protocol.BlockSize {
		before := len(*w)
		w.Record(protocol.RecordContent, o.id)

		empty := len(*w)
		form.EncodeContent(w, o, o.readCommitted(low), low, min(low+protocol.BlockSize, o.size))
		if len(*w) == empty {
			*w = (*w)[:before]
			continue
		}
		w.Byte(protocol.ChangeEnd)
		sendFullSections()
	}
}

// EncodeChanges never writes a number that is unchanged: another process may be changing that one.
func (nativeForm) EncodeChanges(w *protocol.Writer, o *Object, twinOfLow unsafe.Pointer, low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		now := unsafe.Add(o.address, offset)
		if snapshot.isTaken {
			// Any other leaf that differs there belongs to the step as a whole, and stays as it is.
			from, to := max(offset, low), min(offset+size, high)
			if leaf.kind == kindNumbers {
				now = inSnapshot(now)
			} else if diff.Equal(inSnapshot(unsafe.Add(o.address, from)), unsafe.Add(twinOfLow, from-low), to-from) {
				return
			}
		}

		if leaf.kind == kindString {
			encodeChangedString(w, (*stringHeader)(now), offset)
			return
		}
		twin := unsafe.Add(twinOfLow, offset-low)
		if diff.Equal(now, twin, size) {
			return
		}

		switch leaf.kind {
		case kindNumbers:
			diff.EncodeChangedNumbers(w, now, twin, offset, size, leaf.unit)
			return
		case kindCounter:
			// Several processes may add to a counter at once, so the difference travels.
			delta := *(*uint32)(now) - *(*uint32)(twin)
			*(*uint32)(twin) += delta
			o.wakeForCounter(int32(delta))
			diff.BeginChange(w, protocol.ChangeCounter, offset)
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
		shareWeak(*(*unsafe.Pointer)(p))
		fallthrough
	case kindPointer:
		diff.BeginChange(w, protocol.ChangePointer, offset)
		encodePointer(w, *(*unsafe.Pointer)(p))
	case kindString:
		encodeString(w, *(*stringHeader)(p), offset)
	case kindMethods:
		diff.BeginChange(w, protocol.ChangeMethods, offset)
		if table := *(**abi.ITab)(p); table == nil {
			writeType(w, nil)
		} else {
			writeType(w, table.Type)
			writeType(w, &table.Inter.Type)
		}
	case kindCounter:
		diff.BeginChange(w, protocol.ChangeCounter, offset)
		w.Uint(uint64(*(*uint32)(p)))
	case kindTickets:
		wakeAll() // any process may have a waiter
		diff.BeginChange(w, protocol.ChangeTickets, offset)
		w.Uint(*(*uint64)(p))
	}
}

// encodeString writes a string whose two words may belong to different strings. It must not read
// past the object then; the value is of no account, since the next commit corrects it.
func encodeString(w *protocol.Writer, s stringHeader, offset uintptr) {
	var found runtime.DGObject

	// A string in a mapping travels by value: a process may have to hash it, and lack the mapping.
	everywhere := s.data == nil || runtime.DGInImage(s.data) || immovables.isStandIn(uintptr(s.data))
	if !everywhere {
		found = runtime.DGFind(s.data)
	}
	onHeap := found.Start != nil

	// A string may outlive its mapping, and a member may make one from a mapping that it lacks.
	isMissing := !everywhere && !onHeap && !runtime.DGIsReadable(s.data, s.length)

	// The bytes do not travel if every process has them, or may be given them once as an object.
	if everywhere || isMissing || onHeap && s.length >= diff.LongString {
		diff.BeginChange(w, protocol.ChangeString, offset)
		encodePointer(w, s.data)
		w.Uint(uint64(s.length))
		return
	}

	if onHeap {
		s.length = min(s.length, uintptr(found.Start)+found.Size-uintptr(s.data))
	}
	collection.pace.Grow(int64(s.length))
	diff.BeginChange(w, protocol.ChangeText, offset)
	w.Bytes(lite.BytesAt(s.data, s.length))
}

// encodePointer writes a pointer, and shares its object if that is private.
func encodePointer(w *protocol.Writer, p unsafe.Pointer) {
	if isSameEverywhere(p) {
		w.Byte(protocol.ToImage)
		w.Uint(uint64(uintptr(p)))
		return
	}

	found := runtime.DGFind(p)
	o := knownObject(p, found)
	if o == nil {
		if word := image.WordLeadingTo(found.Start); word != 0 {
			w.Byte(protocol.ToOwn)
			w.Uint(uint64(word))
			w.Uint(uint64(uintptr(p) - uintptr(found.Start)))
			return
		}
		if t := derivedTypeAt(found); t != nil {
			w.Byte(protocol.ToType)
			writeType(w, t)
			w.Uint(uint64(uintptr(p) - uintptr(found.Start)))
			return
		}
		o = share(describePrivate(p, found))
	}
	w.Byte(protocol.ToObject)
	writeObject(w, o)
	w.Uint(o.offsetOf(p))
}

// knownObject returns the shared object that p points into or stands in for, or nil. found is DGFind(p).
func knownObject(p unsafe.Pointer, found runtime.DGObject) *object {
	switch {
	case found.Index != 0:
		return table.at(found.Index)
	case immovables.isStandIn(uintptr(p)):
		return immovables.standInAt(uintptr(p))
	case found.Start == nil && immovables.regions.around(p) != nil:
		return immovables.regions.around(p)
	}
	return immovables.own[p]
}

// writeObject writes the ID of an object. Within a note, that has the hub send the object first.
func writeObject(w *protocol.Writer, o *object) {
	w.Object(o.id)
	if openNote.isOpen {
		openNote.names.Object(o.id)
	}
}
