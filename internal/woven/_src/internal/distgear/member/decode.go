package member

// This file applies what encode.go writes.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// decodeValue fills zeroed memory that no goroutine can see yet.
func decodeValue(r *protocol.Reader, l *layout, p unsafe.Pointer) {
	if l.needsStoredForm() {
		restoreValue(r, l, p)
	} else {
		decodeChanges(r, p, false)
	}
}

// decode is decodeChanges for an object.
func (o *object) decode(r *protocol.Reader, shared bool) {
	// A variable of a copy may begin within a word, and be smaller than what the other copies have of it.
	if runtime.DGIsCopy && (o.kind != memoryObject || o.layout.needsStoredForm()) {
		o.restore(r, shared)
	} else {
		decodeChanges(r, o.address, shared)
	}
}

// decodeContent fills a part of an object that the update has declared.
func (o *object) decodeContent(r *protocol.Reader) {
	if o.kind != memoryObject || o.size > protocol.BlockSize {
		o.prepareFilling(*r)
		o.decode(r, true)
		return
	}

	// No goroutine can see it yet, so its twins can follow all at once.
	o.decode(r, false)
	runtime.DGUpdateTwins(o.address, o.address, o.size)
}

// prepareFilling asks for a huge page if a long run of numbers ends just before one, which is then likely
// to be filled too.
func (o *object) prepareFilling(r protocol.Reader) {
	var run protocol.Change
	if o.kind != memoryObject || !r.Change(&run) || len(run.Bytes) < frozenBytes {
		return
	}

	done := uintptr(run.Offset) + uintptr(len(run.Bytes))
	if gap := -(uintptr(o.address) + done) % runtime.DGBlockSize; gap < uintptr(len(run.Bytes)) && done+gap+runtime.DGBlockSize <= o.size {
		runtime.DGWillFill(unsafe.Add(o.address, done+gap), runtime.DGBlockSize)
	}
}

// decodeChanges applies a list of changes to memory. If that is shared, it applies them to the twins
// too, or the next commit would send them back as changes of this process.
func decodeChanges(r *protocol.Reader, start unsafe.Pointer, shared bool) {
	for code := r.Byte(); code != protocol.ChangeEnd; code = r.Byte() {
		p := unsafe.Add(start, r.Uint())

		switch {
		case code != protocol.ChangeBytes && code != protocol.ChangeMasked:
			decodeLeaf(r, code, p, shared)
		case shared:
			decodeSharedNumbers(r, code, start, p)
		default:
			mask, values := readNumbers(r, code)
			storeNumbers(p, mask, values)
		}
	}
}

// decodeLeaf applies the value of any change but one of plain numbers.
func decodeLeaf(r *protocol.Reader, code byte, p unsafe.Pointer, shared bool) {
	switch code {
	case protocol.ChangePointer:
		storeLeaf(p, decodePointer(r), shared)
	case protocol.ChangeText:
		text := r.Text()
		storeLeaf(p, text, shared)
		collection.pace.Grow(int64(len(text)))
	case protocol.ChangeString:
		storeLeaf(p, stringHeader{decodePointer(r), uintptr(r.Uint())}, shared)
	case protocol.ChangeMethods:
		// A method table may be made at run time, so it travels as its two types.
		var table uintptr
		if t := readType(r); t != nil {
			table = uintptr(unsafe.Pointer(runtime.DGItab(readType(r).InterfaceType(), t)))
		}
		storeLeaf(p, table, shared)
	case protocol.ChangeCounter:
		if delta := int32(r.Uint()); shared {
			counterChanged((*runtime.DGCounter)(p), delta)
		} else {
			*(*int32)(p) += delta
		}
	case protocol.ChangeAdd32, protocol.ChangeAdd64:
		applyDifference(p, code, r.Uint())
	case protocol.ChangeTickets:
		if word := r.Uint(); shared {
			calledTickets = append(calledTickets, ticketsChange{(*runtime.DGTickets)(p), word})
		} else {
			*(*uint64)(p) = word
		}
	}
}

func storeLeaf[T any](p unsafe.Pointer, v T, shared bool) {
	*(*T)(p) = v
	if shared {
		runtime.DGUpdateTwins(p, unsafe.Pointer(&v), unsafe.Sizeof(v))
	}
}

// decodePointer reads what encodePointer writes, and returns the pointer for this process.
func decodePointer(r *protocol.Reader) unsafe.Pointer {
	var start unsafe.Pointer
	switch r.Byte() {
	case protocol.ToImage:
		return fromImage(r.Uint())
	case protocol.ToObject:
		start = readObject(r).address
	case protocol.ToType:
		start = unsafe.Pointer(readType(r))
	case protocol.ToOwn:
		start = image.ownByVariable[uintptr(r.Uint())]
		if start == nil {
			fail("the standard library was initialised differently in two processes")
		}
	}
	return unsafe.Add(start, r.Uint())
}

func readObject(r *protocol.Reader) *object {
	o := table.find(r.Object())
	require(o != nil, "the hub names an object that this process does not hold")
	return o
}
