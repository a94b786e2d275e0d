// Package diff writes and applies the changes of protocol/changes.go that are the same in both forms of objects:
// those that need no table of objects. It keeps no state.
package diff

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const wordSize = 8

const (
	// LongString is the length from which a string's bytes are an object, which travels once.
	LongString = 1024

	// LongRecord is the number of bytes from which a record with pointers is ended. The hub cannot pause
	// within one.
	LongRecord = 4 << 10

	// ZeroRun is the size of the blocks of zeroes that are left out of a new object.
	ZeroRun = 512

	// FrozenBytes is roughly how much is written before barriers may make twins again.
	FrozenBytes = 32 << 10
)

// Zeroes is never changed.
var Zeroes [ZeroRun]byte

// IsZero reports whether at most ZeroRun bytes are all zero.
func IsZero(p unsafe.Pointer, size uintptr) bool { return Equal(p, unsafe.Pointer(&Zeroes), size) }

// Equal reports whether two places have the same bytes.
func Equal(a, b unsafe.Pointer, size uintptr) bool {
	if size == wordSize {
		return *(*[wordSize]byte)(a) == *(*[wordSize]byte)(b) // without a call
	}
	return string(lite.BytesAt(a, size)) == string(lite.BytesAt(b, size))
}

// BeginChange writes the code and the offset of a change.
func BeginChange(w *protocol.Writer, code byte, offset uintptr) {
	w.Byte(code)
	w.Uint(uint64(offset))
}

// StoreLeaf writes a value that has arrived. In shared memory it writes the twins too, or the next commit would send
// the value back as a change of this process.
func StoreLeaf[T any](p unsafe.Pointer, v T, shared bool) {
	*(*T)(p) = v
	if shared {
		runtime.DGUpdateTwins(p, unsafe.Pointer(&v), unsafe.Sizeof(v))
	}
}
