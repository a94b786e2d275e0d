package member

// This file applies what encode.go writes, in the native form.

import (
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// decodeValue fills zeroed memory that no goroutine can see yet.
func decodeValue(r *protocol.Reader, p unsafe.Pointer) { decodeChanges(r, p, false) }

// decodeContent fills a part of an object that the update has declared.
func (o *object) decodeContent(r *protocol.Reader) {
	if o.kind != memoryObject || o.size > protocol.BlockSize {
		o.prepareFilling(*r)
		form.DecodeChanges(r, o, true)
		return
	}

	// No goroutine can see it yet, so its twins can follow all at once.
	form.DecodeChanges(r, o, false)
	runtime.DGUpdateTwins(o.address, o.address, o.size)
}

// prepareFilling asks for a huge page if a long run of numbers ends just before one, which is then likely
// to be filled too.
func (o *object) prepareFilling(r protocol.Reader) {
	var run protocol.Change
	if o.kind != memoryObject || !r.Change(&run) || len(run.Bytes) < diff.FrozenBytes {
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
			diff.DecodeSharedNumbers(r, code, start, p)
		default:
			mask, values := diff.ReadNumbers(r, code)
			diff.StoreNumbers(p, mask, values)
		}
	}
}

// decodeLeaf applies the value of any change but one of plain numbers.
func decodeLeaf(r *protocol.Reader, code byte, p unsafe.Pointer, shared bool) {
	switch code {
	case protocol.ChangePointer:
		diff.StoreLeaf(p, decodePointer(r), shared)
	case protocol.ChangeText:
		text := r.Text()
		diff.StoreLeaf(p, text, shared)
		collection.pace.Grow(int64(len(text)))
	case protocol.ChangeString:
		diff.StoreLeaf(p, stringHeader{decodePointer(r), uintptr(r.Uint())}, shared)
	case protocol.ChangeMethods:
		// A method table may be made at run time, so it travels as its two types.
		var table uintptr
		t := readType(r)
		if t != nil {
			table = uintptr(unsafe.Pointer(runtime.DGItab(readType(r).InterfaceType(), t)))
		}
		diff.StoreLeaf(p, table, shared)
	case protocol.ChangeCounter:
		delta := int32(r.Uint())
		if shared {
			releases.counterChanged((*runtime.DGCounter)(p), delta)
		} else {
			*(*int32)(p) += delta
		}
	case protocol.ChangeAdd32, protocol.ChangeAdd64:
		applyDifference(p, code, r.Uint())
	case protocol.ChangeTickets:
		word := r.Uint()
		if shared {
			releases.tickets = append(releases.tickets, ticketsChange{(*runtime.DGTickets)(p), word})
		} else {
			*(*uint64)(p) = word
		}
	}
}

// decodePointer reads what encodePointer writes, and returns the pointer for this process.
func decodePointer(r *protocol.Reader) unsafe.Pointer {
	var start unsafe.Pointer
	switch r.Byte() {
	case protocol.ToImage:
		return image.Pointer(r.Uint())
	case protocol.ToObject:
		start = readObject(r).address
	case protocol.ToType:
		start = unsafe.Pointer(readType(r))
	case protocol.ToOwn:
		start = image.TargetOfWord(uintptr(r.Uint()))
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
