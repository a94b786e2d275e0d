package member

// This file says what a form of objects is, and has the trivial parts of the native one. Its others are in
// declarations.go, encode.go, decode.go, maps.go, map_keys.go, types.go and updates.go.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"unsafe"
)

// A Form is the way in which records describe objects. A process has one for life.
//
// The native form is for the processes of a run, which have one build: a record has the offsets of memory, and the
// addresses of types and code. The stored form of package copies is for a state that outlives its builds: a record
// has the places and names of a catalogue.
//
// All methods are called with the lock held, and keep it. Those that encode share what the pointers lead to.
type Form interface {
	// IsOwnField reports whether each process has a field of a struct for itself.
	IsOwnField(t *abi.Type, field int) bool

	// HasPlainStructs reports whether a struct of numbers may travel as mere bytes.
	HasPlainStructs() bool

	// WriteType writes a type within a shape, and ReadType reads it.
	WriteType(w *protocol.Writer, t *abi.Type)
	ReadType(r *protocol.Reader) *abi.Type

	// EncodeShape returns what another process needs to make an empty copy of an object.
	EncodeShape(o *Object) string

	// DecodeShape makes o that copy, but does not allocate the memory of a memory object. It reports whether any
	// other object with these bytes would get the same shape.
	DecodeShape(o *Object, id uint64, encoded []byte) (isTypical bool)

	// FillOwnFields follows the allocation of a memory object whose maker has a state of its own in it.
	FillOwnFields(o *Object)

	// EncodeContent writes the leaves that begin in a range of new memory. block holds the memory from low on.
	EncodeContent(w *protocol.Writer, o *Object, block unsafe.Pointer, low, high uintptr)

	// EncodeChanges writes how a range on one card differs from its twin, and updates the twin.
	EncodeChanges(w *protocol.Writer, o *Object, twinOfLow unsafe.Pointer, low, high uintptr)

	// DecodeChanges applies what these two write. With shared, it writes the twins too.
	DecodeChanges(r *protocol.Reader, o *Object, shared bool)

	// EncodeValue writes the value of a channel, which must not change meanwhile. DecodeValue fills zeroed memory
	// with it, and returns the bytes that follow.
	EncodeValue(w *protocol.Writer, t *abi.Type, p unsafe.Pointer)
	DecodeValue(encoded []byte, t *abi.Type, p unsafe.Pointer) (rest []byte)

	// EncodeMap passes the log of a map to AddEntries. The draft says already whether the map was cleared. For a
	// map that has just become shared, deleted is nil and assigned is the map itself.
	EncodeMap(o *Object, cleared bool, deleted, assigned *maps.Map)

	// ApplyRecords applies one frame of an update, and Conclude the records that have waited for the last. They pass
	// what is not their own to ApplyRecord and ConcludeRecord.
	ApplyRecords(r *protocol.Reader)
	Conclude(from uint32, r *protocol.Reader)

	// AddressOf returns what tokens and pointers call a byte of an object. OffsetAt undoes that, or reports false
	// if this build lacks the field.
	AddressOf(o *Object, offset uintptr) uint64
	OffsetAt(o *Object, address uint64) (offset uintptr, exists bool)

	// CanSum reports whether the hub can add up the changes of a word, and PlaceOf returns what such a change calls
	// the word.
	CanSum(o *Object, offset uintptr) bool
	PlaceOf(o *Object, offset uintptr) uintptr
}

// Native is the native form. Another form may leave to it what the two write alike.
var Native Form = nativeForm{}

// form is that of this process. Only BecomeCopy changes it. Code that no copy runs, such as that of checkpoints, calls
// the native form's functions directly.
var form Form = nativeForm{}

type nativeForm struct{}

func (nativeForm) HasPlainStructs() bool { return true }

func (nativeForm) WriteType(w *protocol.Writer, t *abi.Type) { writeType(w, t) }
func (nativeForm) ReadType(r *protocol.Reader) *abi.Type     { return readType(r) }

func (nativeForm) EncodeContent(w *protocol.Writer, o *Object, block unsafe.Pointer, low, high uintptr) {
	encodeBlock(w, o.layout, block, low, high)
}

func (nativeForm) DecodeChanges(r *protocol.Reader, o *Object, shared bool) {
	decodeChanges(r, o.address, shared)
}

func (nativeForm) EncodeValue(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) {
	encodeValue(w, layoutOf(t), p, t.Size())
}

func (nativeForm) DecodeValue(encoded []byte, _ *abi.Type, p unsafe.Pointer) (rest []byte) {
	r := protocol.Reader{Rest: encoded}
	decodeValue(&r, p)
	return r.Rest
}

func (nativeForm) AddressOf(_ *Object, offset uintptr) uint64         { return uint64(offset) }
func (nativeForm) OffsetAt(_ *Object, address uint64) (uintptr, bool) { return uintptr(address), true }
func (nativeForm) CanSum(*Object, uintptr) bool                       { return true }
func (nativeForm) PlaceOf(_ *Object, offset uintptr) uintptr          { return offset }
