package copies

// This file prepares the key of a lookup in a lazy map for the cache and for the hub.

import (
	"internal/abi"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// copyKey copies a key into zeroed memory, with its strings and the values in its interfaces: those of a lookup
// may lie on the stack, or in a buffer. It reports false for a key with a pointer to the stack, which no shared
// map has.
func copyKey(t *abi.Type, to, from unsafe.Pointer) (ok bool) {
	ok = true
	switch kind := t.Kind(); {
	case !t.Pointers():
		runtime.DGCopy(t, to, from, 1)
	case kind == abi.String:
		*(*string)(to) = stringslite.Clone(*(*string)(from))
	case kind == abi.Array:
		for offset := uintptr(0); offset < t.Size(); offset += t.Elem().Size() {
			ok = ok && copyKey(t.Elem(), unsafe.Add(to, offset), unsafe.Add(from, offset))
		}
	case kind == abi.Struct:
		for _, f := range t.StructType().Fields {
			ok = ok && (f.Name.IsBlank() || copyKey(f.Typ, unsafe.Add(to, f.Offset), unsafe.Add(from, f.Offset)))
		}
	case kind == abi.Interface:
		return copyInterfaceKey(t, (*[2]unsafe.Pointer)(to), (*[2]unsafe.Pointer)(from))
	case runtime.DGIsOnOwnStack(*(*unsafe.Pointer)(from)):
		return false
	default:
		*(*unsafe.Pointer)(to) = *(*unsafe.Pointer)(from)
	}
	return ok
}

func copyInterfaceKey(t *abi.Type, to, from *[2]unsafe.Pointer) bool {
	to[0] = from[0]
	if from[0] == nil {
		return true
	}

	dynamic := (*abi.Type)(from[0])
	if t.NumMethod() > 0 {
		dynamic = (*abi.ITab)(from[0]).Type
	}
	if dynamic.IsDirectIface() {
		return copyKey(dynamic, unsafe.Pointer(&to[1]), unsafe.Pointer(&from[1]))
	}
	to[1] = runtime.DGNew(dynamic, dynamic.Size())
	return copyKey(dynamic, to[1], from[1])
}

// identityOfKey returns the ID of the protocol.Entry that encodeKey would make. It shares the objects that the key
// points to, but not its strings or the values in its interfaces.
func identityOfKey(t *abi.Type, key unsafe.Pointer) string {
	var encoded, identity protocol.Writer
	if isShortString(t, key) || isOwnIdentity(layoutOf(t)) {
		encodeKey(&encoded, &identity, layoutOf(t), key)
	} else {
		identity.Byte(0)
		encodeIdentity(&identity, t, key)
	}

	member.CommitNewObjects()
	return string(protocol.Entry{Key: encoded, Identity: identity}.ID())
}
