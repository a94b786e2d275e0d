package member

// This file applies what encode.go writes.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// decodeValue fills zeroed memory that no goroutine can see yet.
func decodeValue(r *protocol.Reader, p unsafe.Pointer) { decodeChanges(r, p, false) }

// decodeContent fills a small object that the commit has declared. No goroutine can see it yet, so its
// twins can follow all at once.
func (o *object) decodeContent(r *protocol.Reader) {
	decodeValue(r, o.address)
	runtime.DGUpdateTwins(o.address, o.address, o.size)
}

// decodeChanges applies a list of changes to memory. If that is shared, it applies them to the twins
// too, or the next commit would send them back as changes of this process.
func decodeChanges(r *protocol.Reader, start unsafe.Pointer, shared bool) {
	for code := r.Byte(); code != changeEnd; code = r.Byte() {
		p := unsafe.Add(start, r.Uint())

		switch code {
		case changeBytes, changeMasked:
			if shared {
				decodeSharedNumbers(r, code, start, p)
			} else {
				mask, values := readNumbers(r, code)
				storeNumbers(p, mask, values)
			}
		case changePointer:
			storeLeaf(p, decodePointer(r), shared)
		case changeText:
			text := r.Text()
			storeLeaf(p, text, shared)
			collection.pace.Grow(int64(len(text)))
		case changeString:
			storeLeaf(p, stringHeader{decodePointer(r), uintptr(r.Uint())}, shared)
		case changeMethods:
			// A method table may be made at run time, so it travels as its two types.
			var table uintptr
			if t := readType(r); t != nil {
				table = uintptr(unsafe.Pointer(runtime.DGItab(readType(r).InterfaceType(), t)))
			}
			storeLeaf(p, table, shared)
		case changeCounter:
			if delta := int32(r.Uint()); shared {
				*(*int32)(runtime.DGTwin(p)) += delta
				counterChanged((*runtime.DGCounter)(p), delta)
			} else {
				*(*int32)(p) += delta
			}
		case changeTickets:
			storeLeaf(p, r.Uint(), shared)
			ticketsChanged((*runtime.DGTickets)(p))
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
	case toImage:
		return fromImage(r.Uint())
	case toObject:
		start = readObject(r).address
	case toType:
		start = unsafe.Pointer(readType(r))
	case toOwn:
		start = image.ownByVariable[uintptr(r.Uint())]
		if start == nil {
			fail("the standard library was initialised differently in two processes")
		}
	}
	return unsafe.Add(start, r.Uint())
}

func readID(r *protocol.Reader) uint64 { return protocol.ID(uint32(r.Uint()), r.Uint()) }

func readObject(r *protocol.Reader) *object { return table.find(readID(r)) }
