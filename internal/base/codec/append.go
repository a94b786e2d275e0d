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

	switch ti.op {
	case opRefused:
		return dst, ti.fault
	case opInterface:
		out, err := AppendAny(dst, reflect.ValueOf(p).Elem().Interface())
		if err == nil && ti.roundTrip { // the reader does not know the dynamic type
			err = ti.describeLoss(lossFinder{roundTrip: true, typed: true, checksText: true}.find(ti.loss, reflect.ValueOf(p).Elem()))
		}
		if err != nil {
			return dst, err
		}
		return out, nil
	}

	out, err := ti.appendTagged(dst, p)
	switch {
	case err != nil:
		err = ti.encodeError(err)
	case ti.op == opBinary:
		err = ti.binaryLossError(p)
	default:
		err = ti.lossError(p, out[len(dst):])
	}
	if err != nil {
		return dst, err
	}

	if ti.needsSetMarks && ti.op == opJSON {
		out = ti.markSetFields(out, len(dst)+1, false)
	}
	if ti.op == opJSON {
		out = ti.markOmitted(out, len(dst)+1)
	}
	return out, nil
}

// appendTagged appends the payload of a value that is binary or JSON.
func (ti *typeInfo) appendTagged(dst []byte, p any) (out []byte, err error) {
	if ti.op == opBinary {
		defer recoverMethod(&err)
		return appendBinary(append(dst, TagBinary), ti.methodReceiver(p))
	}

	dst = append(dst, TagJSON)
	if ti.fields != nil && ti.risks.untraced { // otherwise the caller has tried
		if out, ok := appendFields(dst, ti.fields, reflect.ValueOf(p).UnsafePointer()); ok {
			return out, nil
		}
	}
	return ti.appendRecovering(dst, p)
}

// appendRecovering appends the JSON of a value that may have marshalling methods, at any depth.
func (ti *typeInfo) appendRecovering(dst []byte, p any) (out []byte, err error) {
	defer recoverMethod(&err)
	return ti.appendWithUnknown(dst, p)
}

// recoverMethod converts the panic of a type's own method into an error. It must be deferred.
func recoverMethod(err *error) {
	if v := recover(); v != nil { //nolint:revive // it is deferred itself
		*err = fmt.Errorf("a method of the type panicked: %v", v)
	}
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
