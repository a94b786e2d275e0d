package member

// This file applies what encode.go writes.

import (
	"internal/distgear/wire"
	"runtime"
	"unsafe"
)

// decodeValue fills zeroed memory that no goroutine can see yet.
func decodeValue(r *wire.Reader, p unsafe.Pointer) { decodeChanges(r, p, p) }

// decodeChanges applies a list of changes to an object and to its twin.
func decodeChanges(r *wire.Reader, object, twin unsafe.Pointer) {
	for code := r.Byte(); code != changeEnd; code = r.Byte() {
		offset := r.Uint()
		p, q := unsafe.Add(object, offset), unsafe.Add(twin, offset)

		switch code {
		case changeBytes:
			b := r.Bytes()
			copy(bytesAt(p, uintptr(len(b))), b)
			copy(bytesAt(q, uintptr(len(b))), b)
		case changePointer:
			storeBoth(p, q, decodePointer(r))
		case changeText:
			storeBoth(p, q, r.Text())
			collection.growth += int64(len(*(*string)(q)))
		case changeString:
			storeBoth(p, q, stringHeader{decodePointer(r), uintptr(r.Uint())})
		case changeMethods:
			var table uintptr
			if t := readType(r); t != nil {
				table = uintptr(unsafe.Pointer(runtime.DGItab(readType(r).InterfaceType(), t)))
			}
			storeBoth(p, q, table)
		case changeCounter:
			delta := int32(r.Uint())
			if *(*int32)(q) += delta; p != q {
				counterChanged((*runtime.DGCounter)(p), delta)
			}
		case changeTickets:
			storeBoth(p, q, r.Uint())
			ticketsChanged((*runtime.DGTickets)(p))
		}
	}
}

func storeBoth[T any](p, q unsafe.Pointer, v T) { *(*T)(p), *(*T)(q) = v, v }

func decodePointer(r *wire.Reader) unsafe.Pointer {
	var start unsafe.Pointer
	switch r.Byte() {
	case toImage:
		return fromImage(r.Uint())
	case toObject:
		start = readObject(r).address
	case toType:
		start = unsafe.Pointer(readType(r))
	case toOwn:
		if start = image.ownByVariable[uintptr(r.Uint())]; start == nil {
			fail("the standard library was initialised differently in two processes")
		}
	}
	return unsafe.Add(start, r.Uint())
}

func readID(r *wire.Reader) uint64 { return wire.ID(uint32(r.Uint()), r.Uint()) }

func readObject(r *wire.Reader) *object { return table.find(readID(r)) }
