package copies

// This file encodes the keys of maps so that the hub can tell equal ones, whichever build has written them.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"unsafe"
)

// encodeKey writes the fields Key and Identity of a protocol.Entry.
func encodeKey(key, identity *protocol.Writer, l *layout, p unsafe.Pointer) {
	if isShortString(l.typ, p) {
		diff.BeginChange(key, protocol.ChangeText, 0)
		key.Text(*(*string)(p))
		key.Byte(protocol.ChangeEnd)
		member.NoteGrowth(uintptr(len(*key)), 0)
		return
	}

	storeValue(key, l, p)
	if !isOwnIdentity(l) {
		identity.Byte(0) // it must not be empty
		encodeIdentity(identity, l.typ, p)
	}
}

func isShortString(t *abi.Type, p unsafe.Pointer) bool {
	return t.Kind() == abi.String && len(*(*string)(p)) < diff.LongString
}

// isOwnIdentity reports whether equal keys of a type are encoded as the same bytes, and no others.
func isOwnIdentity(l *layout) bool {
	return l.typ.TFlag&abi.TFlagRegularMemory != 0 && l.isStoredAsIs()
}

func decodeKey(encoded []byte, l *layout, p unsafe.Pointer) {
	unknown.latestType = 0
	restoreValue(encoded, l, p)
	if unknown.latestType != 0 {
		refuseUnknownKey(unknown.latestType)
	}
}

// encodeIdentity writes bytes that are equal exactly if Go's == holds.
func encodeIdentity(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) {
	switch t.Kind() {
	case abi.Pointer, abi.Chan, abi.UnsafePointer:
		storeWord(w, formOf(layoutOf(t)).top, *(*unsafe.Pointer)(p))
	case abi.Interface:
		encodeInterfaceIdentity(w, t, p)
	case abi.Array:
		for offset := uintptr(0); offset < t.Size(); offset += t.Elem().Size() {
			encodeIdentity(w, t.Elem(), unsafe.Add(p, offset))
		}
	case abi.Struct:
		encodeStructIdentity(w, t, p)
	default:
		member.EncodeIdentity(w, t, p)
	}
}

// encodeStructIdentity takes the fields in the stored order, which is the same for all builds.
func encodeStructIdentity(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) {
	if storedKind(t) == catalogue.Weak {
		encodeIdentity(w, abi.TypeOf(p), p) // the catalogue has no fields for it, and its handle tells it apart
		return
	}

	relyOnType(catalogue.KeyType, t)
	for _, field := range formOf(layoutOf(t)).top.fields {
		for i := range uintptr(field.Len) {
			encodeIdentity(w, field.typ, unsafe.Add(p, field.offset+i*field.size))
		}
	}
}

func encodeInterfaceIdentity(w *protocol.Writer, static *abi.Type, p unsafe.Pointer) {
	if isNil := *(*unsafe.Pointer)(p) == nil; isNil {
		w.Uint(0)
		return
	}

	t, value := unwrap(static, p)
	if t == unknownValueType {
		refuseUnknownKey((*unknownValue)(value).typeNumber)
	}
	writeType(w, t)
	refuseWidenedKey(t)
	encodeIdentity(w, t, value)
}
