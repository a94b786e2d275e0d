package member

// This file encodes the keys of maps in the native form, so that the hub, which knows no Go, can tell
// equal ones.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"unsafe"
)

// encodeKey writes the fields Key and Identity of a protocol.Entry.
func encodeKey(key, identity *protocol.Writer, l *layout, p unsafe.Pointer) {
	if l.kind == kindString && len(*(*string)(p)) < diff.LongString {
		diff.BeginChange(key, protocol.ChangeText, 0)
		key.Text(*(*string)(p))
		key.Byte(protocol.ChangeEnd)
		collection.pace.Grow(int64(len(*key)))
		return
	}

	encodeValue(key, l, p, l.size)

	// Keys that Go compares as mere memory are equal exactly if their encodings are.
	if l.typ.TFlag&abi.TFlagRegularMemory == 0 {
		identity.Byte(0) // it must not be empty
		encodeIdentity(identity, l.typ, p)
	}
}

// encodeIdentity writes bytes that are equal exactly if Go's == holds.
func encodeIdentity(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) {
	switch t.Kind() {
	case abi.String:
		w.Text(*(*string)(p))
	case abi.Pointer, abi.Chan, abi.UnsafePointer:
		encodePointer(w, *(*unsafe.Pointer)(p))
	case abi.Float32, abi.Complex64:
		for _, f := range unsafe.Slice((*float32)(p), t.Size()/4) {
			encodeFloatIdentity(w, float64(f))
		}
	case abi.Float64, abi.Complex128:
		for _, f := range unsafe.Slice((*float64)(p), t.Size()/8) {
			encodeFloatIdentity(w, f)
		}
	case abi.Interface:
		encodeInterfaceIdentity(w, t, (*[2]unsafe.Pointer)(p))
	case abi.Array:
		for offset := uintptr(0); offset < t.Size(); offset += t.Elem().Size() {
			encodeIdentity(w, t.Elem(), unsafe.Add(p, offset))
		}
	case abi.Struct:
		for _, f := range t.StructType().Fields {
			if !f.Name.IsBlank() && f.Typ.Size() > 0 {
				encodeIdentity(w, f.Typ, unsafe.Add(p, f.Offset))
			}
		}
	default:
		*w = append(*w, lite.BytesAt(p, t.Size())...)
	}
}

func encodeFloatIdentity(w *protocol.Writer, f float64) {
	isNumber := f <= 0 || f > 0
	w.Bool(isNumber)
	switch {
	case !isNumber:
		mapLogs.unequalKeys++
		w.Object(protocol.ID(self, mapLogs.unequalKeys))
	case f == 0: // of either sign
		w.Uint(0)
	default:
		w.Uint(*(*uint64)(unsafe.Pointer(&f)))
	}
}

func encodeInterfaceIdentity(w *protocol.Writer, t *abi.Type, words *[2]unsafe.Pointer) {
	dynamic := words[0]
	if dynamic != nil && t.NumMethod() > 0 {
		dynamic = unsafe.Pointer((*abi.ITab)(dynamic).Type)
	}
	encodePointer(w, dynamic)

	switch t := (*abi.Type)(dynamic); {
	case t == nil:
	case t.IsDirectIface():
		encodeIdentity(w, t, unsafe.Pointer(&words[1]))
	default:
		encodeIdentity(w, t, words[1])
	}
}
