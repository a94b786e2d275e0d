package runtime

// This file notices when the program hashes an address. An object has another address in each
// process, so a hash table of the program's own would lose the entries with such keys.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"unsafe"
)

// dgHashedPrivate is set once the upper half has heard of a private address.
var dgHashedPrivate atomic.Bool

// DGBeforeHash precedes the hashing of the value of type t at p.
func DGBeforeHash(t *abi.Type, p unsafe.Pointer) {
	if !t.Pointers() || !dgCanBlock() {
		return
	}

	switch t.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan:
		object := DGFind(*(*unsafe.Pointer)(p))
		if shared := object.Index != 0; shared || object.Start != nil && !dgHashedPrivate.Load() {
			dgHashedPrivate.Store(true)
			DGUpper.HashesAddress(shared)
		}
	case abi.Interface:
		value := (*eface)(p)
		dynamic := value._type
		if dynamic != nil && len(t.InterfaceType().Methods) > 0 {
			dynamic = (*iface)(p).tab.Type
		}
		if dynamic != nil && dynamic.IsDirectIface() {
			DGBeforeHash(dynamic, unsafe.Pointer(&value.data))
		} else if dynamic != nil {
			DGBeforeHash(dynamic, value.data)
		}
	case abi.Array:
		for i := range uintptr(t.Len()) {
			DGBeforeHash(t.Elem(), add(p, i*t.Elem().Size_))
		}
	case abi.Struct:
		for _, field := range t.StructType().Fields {
			DGBeforeHash(field.Typ, add(p, field.Offset))
		}
	}
}

func dgBeforeHashOfAny(p unsafe.Pointer) { DGBeforeHash(abi.TypeFor[any](), p) }
