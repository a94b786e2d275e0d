package codec

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"unsafe"
)

// appendFlat appends the payload of the flat value at p. It reads the memory directly, according to
// ti.op and ti.size. That avoids allocating an interface, and converting named types (type ID
// string) through reflect. It must not retain p.
func (ti *typeInfo) appendFlat(dst []byte, p unsafe.Pointer) ([]byte, error) {
	switch ti.op {
	case opEmpty:
		return dst, nil
	case opString:
		dst = append(dst, TagRaw)
		return append(dst, *(*string)(p)...), nil
	case opBytes:
		b := *(*[]byte)(p)
		if b == nil {
			return dst, nil
		}
		dst = append(dst, TagRaw)
		return append(dst, b...), nil
	case opBool:
		return strconv.AppendBool(append(dst, TagJSON), *(*bool)(p)), nil
	case opInt:
		return strconv.AppendInt(append(dst, TagJSON), ti.loadInt(p), 10), nil
	case opUint:
		return strconv.AppendUint(append(dst, TagJSON), ti.loadUint(p), 10), nil
	case opFloat:
		v, bits := ti.loadFloat(p)
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return dst, fmt.Errorf("codec: cannot encode %v of type %s: JSON has no such number; send it as a string", v, ti.typ)
		}
		return appendFloat(append(dst, TagJSON), v, bits), nil
	default: // opRawJSON
		b := *(*json.RawMessage)(p)
		if len(b) == 0 {
			return dst, nil
		}
		if !json.Valid(b) {
			return dst, fmt.Errorf("codec: cannot encode a json.RawMessage that is not valid JSON: make it with json.Marshal, or use []byte for other data")
		}
		dst = append(dst, TagJSON)
		return append(dst, b...), nil
	}
}

func (ti *typeInfo) loadInt(p unsafe.Pointer) int64 {
	switch ti.size {
	case 1:
		return int64(*(*int8)(p))
	case 2:
		return int64(*(*int16)(p))
	case 4:
		return int64(*(*int32)(p))
	default:
		return *(*int64)(p)
	}
}

func (ti *typeInfo) loadUint(p unsafe.Pointer) uint64 {
	switch ti.size {
	case 1:
		return uint64(*(*uint8)(p))
	case 2:
		return uint64(*(*uint16)(p))
	case 4:
		return uint64(*(*uint32)(p))
	default:
		return *(*uint64)(p)
	}
}

func (ti *typeInfo) loadFloat(p unsafe.Pointer) (v float64, bits int) {
	if ti.size == 4 {
		return float64(*(*float32)(p)), 32
	}
	return *(*float64)(p), 64
}

// appendFloat formats a number as encoding/json does: like ES6, with e-09 shortened to e-9.
func appendFloat(dst []byte, v float64, bits int) []byte {
	abs, format := math.Abs(v), byte('f')
	if abs != 0 {
		if bits == 64 && (abs < 1e-6 || abs >= 1e21) || bits == 32 && (float32(abs) < 1e-6 || float32(abs) >= 1e21) {
			format = 'e'
		}
	}

	dst = strconv.AppendFloat(dst, v, format, -1, bits)
	if n := len(dst); format == 'e' && n >= 4 && dst[n-4] == 'e' && dst[n-3] == '-' && dst[n-2] == '0' {
		dst[n-2] = dst[n-1]
		dst = dst[:n-1]
	}
	return dst
}

// appendDeep appends the payload of a value that is not flat. p is a pointer to a ti.typ.
func (ti *typeInfo) appendDeep(dst []byte, p any) ([]byte, error) {
	if ti.nilIsEmpty && reflect.ValueOf(p).Elem().IsNil() {
		return dst, nil
	}

	n := len(dst)
	var err error
	switch ti.op {
	case opRefused:
		return dst, ti.fault
	case opInterface:
		return AppendAny(dst, reflect.ValueOf(p).Elem().Interface())
	default:
		dst, err = ti.appendByMethods(dst, p)
	}
	if err != nil {
		return dst[:n], ti.encodeError(err)
	}

	if ti.op != opBinary {
		if err := ti.lossError(p, dst[n:]); err != nil {
			return dst[:n], err
		}
	}
	return dst, nil
}

// appendByMethods encodes a value that may have marshalling methods, at any depth. It converts their
// panics into errors.
func (ti *typeInfo) appendByMethods(dst []byte, p any) (out []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = dst, fmt.Errorf("a method of the type panicked: %v", v)
		}
	}()

	if ti.op == opBinary {
		return appendBinary(append(dst, TagBinary), ti.methodReceiver(p))
	}
	return ti.appendWithUnknown(append(dst, TagJSON), p)
}

func (ti *typeInfo) encodeError(err error) error {
	var unsupported *json.UnsupportedTypeError
	if errors.As(err, &unsupported) {
		return fmt.Errorf("codec: cannot encode %s: %w: omit the field with the tag `json:\"-\"`, or give its type MarshalJSON", ti.typ, err)
	}
	return fmt.Errorf("codec: cannot encode %s: %w: change the value, or give its type MarshalJSON", ti.typ, err)
}

func appendBinary(dst []byte, v any) ([]byte, error) {
	n := len(dst)
	if a, ok := v.(encoding.BinaryAppender); ok {
		b, err := a.AppendBinary(dst)
		if err == nil && len(b) < n {
			return dst, fmt.Errorf("AppendBinary returned less than it was given: it must append")
		}
		if err != nil {
			return dst, err
		}
		return b, nil
	}

	b, err := v.(encoding.BinaryMarshaler).MarshalBinary()
	return append(dst, b...), err
}

// methodReceiver returns the value that has the methods of ti.typ: p, or *p for a pointer type.
func (ti *typeInfo) methodReceiver(p any) any {
	if ti.typ.Kind() == reflect.Pointer {
		return reflect.ValueOf(p).Elem().Interface()
	}
	return p
}
