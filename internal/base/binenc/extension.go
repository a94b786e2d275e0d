package binenc

import "encoding/binary"

// An extension is the place for a format's new fields. A reader takes the fields that it knows and
// skips the others:
//
//	extension = (tag length bytes)*
//
// Tag and length are uvarints. A tag keeps its meaning for ever.

// AppendField appends a field to an extension.
func AppendField[B []byte | string](extension []byte, tag uint64, value B) []byte {
	return AppendBytes(binary.AppendUvarint(extension, tag), value)
}

// AppendUintField appends a field that holds a uvarint.
func AppendUintField(extension []byte, tag, value uint64) []byte {
	var room [binary.MaxVarintLen64]byte
	return AppendField(extension, tag, binary.AppendUvarint(room[:0], value))
}

// Field returns the first field with a tag. It reports false if the extension has none, or is
// malformed before it. The value points into the extension.
func Field(extension []byte, tag uint64) (value []byte, ok bool) {
	for r := NewReader(extension); len(r.Rest()) > 0; {
		if t, value := r.Uvarint(), r.Bytes(); t == tag && !r.Bad() {
			return value, true
		}
	}
	return nil, false
}

// UintField returns the uvarint in the field with a tag, or 0 if there is none.
func UintField(extension []byte, tag uint64) uint64 {
	value, _ := Field(extension, tag)
	r := NewReader(value)
	return r.Uvarint()
}
