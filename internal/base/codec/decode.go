package codec

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"github.com/distgear/distgear/internal/base/userjson"
)

// decodeFlat decodes data into the zero value at p if that needs neither reflect nor methods, and
// reports whether it did. It must not retain p or data.
func (ti *typeInfo) decodeFlat(data []byte, p unsafe.Pointer) (done bool, err error) {
	body := data[1:]
	switch data[0] {
	case TagRaw:
		switch ti.op {
		case opString:
			// A view would be a little faster than this copy. But a short string that the program
			// keeps would then keep its whole message, of up to 64 KiB.
			*(*string)(p) = string(body)
			return true, nil
		case opBytes:
			*(*[]byte)(p) = append(make([]byte, 0, len(body)), body...)
			return true, nil
		}
	case TagJSON:
		switch ti.op {
		case opBool:
			switch string(body) {
			case "true":
				*(*bool)(p) = true
				return true, nil
			case "false":
				return true, nil
			}
		case opInt:
			if v, ok := parseInt(body); ok {
				return ti.setInt(p, v), nil
			}
		case opUint:
			if v, ok := parseInt(body); ok && body[0] != '-' {
				return ti.setUint(p, uint64(v)), nil
			}
		case opFloat:
			return ti.setFloat(p, body), nil
		case opJSON:
			return ti.fields != nil && decodeFields(body, ti.fields, p), nil
		}
	}

	if ti.op == opRawJSON {
		*(*json.RawMessage)(p), err = payloadToJSON(data)
		return true, err
	}
	return false, nil
}

// parseInt parses a valid integer of at most 18 digits, which cannot overflow. It returns false for
// anything else, which is left to encoding/json.
func parseInt(b []byte) (int64, bool) {
	neg := len(b) > 0 && b[0] == '-'
	if neg {
		b = b[1:]
	}
	if len(b) == 0 || len(b) > 18 || b[0] == '0' && len(b) > 1 {
		return 0, false
	}

	var v int64
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		v = v*10 + int64(c-'0')
	}
	if neg {
		v = -v
	}
	return v, true
}

// setInt stores v at p and reports whether it fits.
func (ti *typeInfo) setInt(p unsafe.Pointer, v int64) bool {
	switch ti.size {
	case 1:
		*(*int8)(p) = int8(v)
		return v == int64(int8(v))
	case 2:
		*(*int16)(p) = int16(v)
		return v == int64(int16(v))
	case 4:
		*(*int32)(p) = int32(v)
		return v == int64(int32(v))
	default:
		*(*int64)(p) = v
		return true
	}
}

// setUint stores v at p and reports whether it fits.
func (ti *typeInfo) setUint(p unsafe.Pointer, v uint64) bool {
	switch ti.size {
	case 1:
		*(*uint8)(p) = uint8(v)
		return v <= math.MaxUint8
	case 2:
		*(*uint16)(p) = uint16(v)
		return v <= math.MaxUint16
	case 4:
		*(*uint32)(p) = uint32(v)
		return v <= math.MaxUint32
	default:
		*(*uint64)(p) = v
		return true
	}
}

// setFloat stores the number b at p if JSON and strconv read it alike, and reports whether it did.
// Forms that only strconv accepts (0x1p4, 1_000, Inf, .5, 01) are left to encoding/json.
func (ti *typeInfo) setFloat(p unsafe.Pointer, b []byte) bool {
	if len(b) == 0 || len(b) > 32 { // 32: string(b) below stays on the stack
		return false
	}

	digits := b
	if digits[0] == '-' {
		digits = digits[1:]
	}
	if len(digits) == 0 || digits[0] < '0' || digits[0] > '9' || digits[0] == '0' && len(digits) > 1 && digits[1] != '.' && digits[1]|0x20 != 'e' {
		return false
	}
	for i, c := range digits {
		switch {
		case c >= '0' && c <= '9', c|0x20 == 'e', c == '+', c == '-':
		case c == '.' && i+1 < len(digits) && digits[i+1] >= '0' && digits[i+1] <= '9':
		default:
			return false
		}
	}

	v, err := strconv.ParseFloat(string(b), int(ti.size)*8)
	if err != nil || isRounded(digits, int(ti.size)*8) {
		return false
	}
	if ti.size == 4 {
		*(*float32)(p) = float32(v)
	} else {
		*(*float64)(p) = v
	}
	return true
}

// decodeDeep decodes a non-empty payload that decodeFlat has declined. v is a pointer to a ti.typ. It
// converts the panics of unmarshalling methods into errors, because the sender chose the data, and results are
// decoded on goroutines that the whole process shares. The usual panic is an UnmarshalX of an embedded nil pointer.
func (ti *typeInfo) decodeDeep(data []byte, v any) (err error) {
	if ti.fault != nil {
		return ti.fault
	}
	if ti.op == opRawJSON { // decodeFlat has failed
		_, err = payloadToJSON(data)
		return err
	}

	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("codec: cannot decode %s: a method of the type panicked: %v", ti.typ, p)
		}
	}()
	return ti.decodeTagged(data, v)
}

// decodeTagged decodes a payload according to its tag.
func (ti *typeInfo) decodeTagged(data []byte, v any) error {
	tag, body := data[0], data[1:]
	if tag == TagJSON {
		body = ti.withCurrentNames(bytes.TrimPrefix(body, []byte(userjson.UntypedMark)))
	}

	switch {
	case tag != TagJSON && tag != TagRaw && tag != TagBinary:
		return fmt.Errorf("codec: cannot decode %s: the payload's tag %q is none of 'j', 'r', 'b': it was not made by this package, or by a later version", ti.typ, tag)
	case tag == TagJSON && ti.op != opBinary && userjson.IsInput(body):
		if err := userjson.DecodeInput(body, v); err != nil {
			return &InputError{err}
		}
		return nil
	case ti.op == opInterface && tag != TagJSON:
		return ti.decodeInterface(tag, body, v)
	case ti.op == opBinary:
		return ti.decodeBinary(tag, body, v)
	case tag == TagRaw:
		return fmt.Errorf("codec: cannot decode raw data of %d bytes into %s: decode into string or []byte, or send a %[2]s", len(body), ti.typ)
	case tag == TagBinary:
		return fmt.Errorf("codec: cannot decode binary data of %d bytes into %s: decode into the type that was sent, which has MarshalBinary", len(body), ti.typ)
	}

	if err := ti.unmarshalJSON(body, v); err != nil {
		return fmt.Errorf("codec: cannot decode JSON into %s: %w: the writer and the reader of a value need compatible types", ti.typ, err)
	}
	ti.noteUnknown(v, body)
	return nil
}

// An InputError reports a fault in an input that a person wrote (userjson.Input). Its message
// addresses that person, not the programmer.
type InputError struct{ Err error }

// Error says what is wrong, and where.
func (e *InputError) Error() string { return e.Err.Error() }

// Unwrap returns the error of userjson.
func (e *InputError) Unwrap() error { return e.Err }

// maxDepth is how deep encoding/json lets JSON nest.
const maxDepth = 10_000

// decodeInterface decodes raw or binary data into an any, as a string or a []byte.
func (ti *typeInfo) decodeInterface(tag byte, body []byte, v any) error {
	p, ok := v.(*any)
	if !ok {
		return fmt.Errorf("codec: cannot decode into the interface %s: decode into any, or into the type that was sent", ti.typ)
	}

	if tag == TagRaw && utf8.Valid(body) {
		*p = string(body)
	} else {
		*p = append(make([]byte, 0, len(body)), body...)
	}
	return nil
}

// decodeBinary passes binary data, or a JSON string in base64, to the type's UnmarshalBinary.
func (ti *typeInfo) decodeBinary(tag byte, body []byte, v any) error {
	switch {
	case tag == TagRaw:
		return fmt.Errorf("codec: cannot decode raw data of %d bytes into %s: send a %[2]s, or its binary form in base64 as a JSON string", len(body), ti.typ)
	case tag == TagJSON && string(bytes.TrimSpace(body)) == "null":
		return nil
	case tag == TagJSON:
		var b []byte // encoding/json fills it from an array of numbers too, which we did not promise
		if !bytes.HasPrefix(bytes.TrimSpace(body), []byte(`"`)) || json.Unmarshal(body, &b) != nil {
			return fmt.Errorf("codec: cannot decode JSON into %s: the type has a binary form only; send that in base64 as a JSON string", ti.typ)
		}
		body = b
	default:
		body = bytes.Clone(body) // UnmarshalBinary should copy what it keeps; some forget
	}

	if ti.typ.Kind() == reflect.Pointer {
		n := reflect.New(ti.typ.Elem())
		reflect.ValueOf(v).Elem().Set(n)
		v = n.Interface()
	}
	if err := v.(encoding.BinaryUnmarshaler).UnmarshalBinary(body); err != nil {
		return fmt.Errorf("codec: cannot decode %s: its UnmarshalBinary: %w", ti.typ, err)
	}
	return nil
}

var errNotJSON = errors.New("codec: the payload is tagged as JSON and is not valid JSON: its sender made it without this package")

// payloadToJSON converts a non-empty payload to JSON. The result does not alias data.
func payloadToJSON(data []byte) (json.RawMessage, error) {
	tag, body := data[0], data[1:]
	switch {
	case tag == TagJSON:
		if !json.Valid(body) {
			return nil, errNotJSON
		}
		return bytes.Clone(userjson.Unmarked(body)), nil
	case tag == TagRaw && utf8.Valid(body):
		return json.Marshal(string(body))
	case tag == TagRaw, tag == TagBinary:
		b := make([]byte, 0, base64.StdEncoding.EncodedLen(len(body))+2)
		b = base64.StdEncoding.AppendEncode(append(b, '"'), body)
		return append(b, '"'), nil
	}
	return nil, fmt.Errorf("codec: cannot show a payload as JSON: its tag %q is none of 'j', 'r', 'b': it was not made by this package, or by a later version", tag)
}
