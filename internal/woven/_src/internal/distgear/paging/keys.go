package paging

// This file turns the keys of a paged map into strings, which are equal if the keys are. Integers
// that are not negative keep their order, so that neighbours lie together on disk.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

type keyKind uint8

const (
	numberKey keyKind = iota
	stringKey
	bytesKey  // an array or a struct of integers, without padding
	fieldsKey // any other
)

// A keyCodec encodes and hashes the keys of one map. It is constant, and is used without the lock.
type keyCodec struct {
	keyKind keyKind
	keySize uintptr
	seed    uintptr
	fields  []keyField // of a fieldsKey
}

// A keyField is a string, or numbers without a gap between them.
type keyField struct {
	offset, size uintptr
	isString     bool
}

// canEncodeKey reports whether a type is made of strings, integers and booleans only. Equal values of
// other types may differ in their bytes, or have other bytes in another process.
func canEncodeKey(t *abi.Type) bool {
	switch t.Kind() {
	case abi.Array:
		return canEncodeKey(t.Elem())
	case abi.Struct:
		for _, f := range t.StructType().Fields {
			if !f.Name.IsBlank() && !canEncodeKey(f.Typ) {
				return false
			}
		}
		return true
	}
	return isIntegerOrBool(t) || t.Kind() == abi.String
}

func isIntegerOrBool(t *abi.Type) bool { return abi.Bool <= t.Kind() && t.Kind() <= abi.Uintptr }

// newKeyCodec chooses the cheapest encoding for a type that canEncodeKey accepts.
func newKeyCodec(t *abi.Type) keyCodec {
	c := keyCodec{keySize: t.Size(), seed: runtime.DGSeed()}
	switch {
	case isIntegerOrBool(t):
		c.keyKind = numberKey
	case t.Kind() == abi.String:
		c.keyKind = stringKey
	case t.TFlag&abi.TFlagRegularMemory != 0:
		c.keyKind = bytesKey
	default:
		c.keyKind = fieldsKey
		c.addFields(t, 0)
	}
	return c
}

// addFields lists the parts of a type that == compares: neither padding nor blank fields.
func (c *keyCodec) addFields(t *abi.Type, offset uintptr) {
	switch {
	case t.Kind() == abi.String || t.TFlag&abi.TFlagRegularMemory != 0:
		c.fields = append(c.fields, keyField{offset, t.Size(), t.Kind() == abi.String})
	case t.Kind() == abi.Array:
		for i := range uintptr(t.Len()) {
			c.addFields(t.Elem(), offset+i*t.Elem().Size())
		}
	default:
		for _, f := range t.StructType().Fields {
			if !f.Name.IsBlank() {
				c.addFields(f.Typ, offset+f.Offset)
			}
		}
	}
}

// number returns the bits of a numberKey, without extending its sign.
func (c *keyCodec) number(key unsafe.Pointer) uint64 {
	switch c.keySize {
	case 8:
		return *(*uint64)(key)
	case 4:
		return uint64(*(*uint32)(key))
	case 2:
		return uint64(*(*uint16)(key))
	}
	return uint64(*(*uint8)(key))
}

// hashNumber gives different numbers different hashes.
func (c *keyCodec) hashNumber(n uint64) uint64 { return (n + uint64(c.seed)) * 0x9e3779b97f4a7c15 }

func (c *keyCodec) hash(key string) uint64 {
	if c.keyKind == numberKey {
		return c.hashNumber(fromBigEndian(key))
	}
	return runtime.DGHash(key, c.seed)
}

// encodeKey returns a string of its own.
func (c *keyCodec) encodeKey(key unsafe.Pointer) string {
	switch c.keyKind {
	case numberKey:
		return bigEndian(c.number(key))
	case stringKey:
		return stringslite.Clone(*(*string)(key))
	case bytesKey:
		return string(lite.BytesAt(key, c.keySize))
	}
	return string(c.appendFields(make([]byte, 0, 128), key))
}

// appendFields appends the encoding of a fieldsKey: numbers as they are, and strings behind their lengths.
func (c *keyCodec) appendFields(b []byte, key unsafe.Pointer) []byte {
	for _, f := range c.fields {
		p := unsafe.Add(key, f.offset)
		if !f.isString {
			b = append(b, lite.BytesAt(p, f.size)...)
			continue
		}

		// As protocol.Writer.Text does, which would move b to the heap.
		length := len(*(*string)(p))
		for ; length >= 0x80; length >>= 7 {
			b = append(b, byte(length)|0x80)
		}
		b = append(append(b, byte(length)), *(*string)(p)...)
	}
	return b
}

// decodeKey undoes encodeKey, into zeroed memory.
func (c *keyCodec) decodeKey(encoded string, key unsafe.Pointer) {
	switch c.keyKind {
	case numberKey:
		n := fromBigEndian(encoded)
		copy(lite.BytesAt(key, c.keySize), lite.BytesAt(unsafe.Pointer(&n), wordSize)) // amd64 and arm64 have the low bytes first
	case stringKey:
		*(*string)(key) = encoded
	case bytesKey:
		copy(lite.BytesAt(key, c.keySize), encoded)
	default:
		r := protocol.Reader{Rest: []byte(encoded)}
		for _, f := range c.fields {
			if p := unsafe.Add(key, f.offset); f.isString {
				*(*string)(p) = r.Text()
			} else {
				copy(lite.BytesAt(p, f.size), r.Take(uint64(f.size)))
			}
		}
	}
}

func bigEndian(n uint64) string {
	var b [wordSize]byte
	for i := range b {
		b[i] = byte(n >> (56 - 8*i))
	}
	return string(b[:])
}

func fromBigEndian(s string) (n uint64) {
	for i := range len(s) {
		n = n<<8 | uint64(s[i])
	}
	return n
}

// asText returns a string that is valid while b does not change.
func asText(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
