// Package codec turns values into the payload bytes of commands and results, and back.
//
// A payload is one tag byte and data:
//
//	'j'  JSON, as encoding/json writes it but for some white space
//	'r'  raw: the bytes of a string or of a []byte
//	'b'  binary: what MarshalBinary or AppendBinary of the type returned
//
// An empty payload is the zero value: struct{}, or a nil pointer, slice, map or interface.
//
//	b, err := codec.Append(nil, order)    // b[0] == 'j'
//	var o Order
//	err = codec.Decode(b, &o)
//
// The first rule that matches a type selects its format:
//
//   - json.RawMessage is JSON, unchanged.
//   - A type that marshals itself to JSON or text is JSON. AppendText alone does not count, since the
//     type could not read that text.
//   - A type that marshals itself only to binary is binary.
//   - Other types of kind string and []byte are raw.
//   - Everything else is JSON.
//
// Marshalling methods with a pointer receiver are used even if the value is not passed by pointer,
// so that every encoded value can be decoded.
//
// Every value of a user that is stored, sent or compared is encoded here, so that all packages refuse
// the same values. A test in internal/test/deps keeps the others from calling encoding/json for them.
//
// # Guarantees
//
// Decode keeps no reference to its input. JSON has the meaning that encoding/json gives it.
// Strings, []byte and binary types (in base64) also
// decode from JSON, because the HTTP gateway sends nothing else. All functions are safe for
// concurrent use, but do not synchronize access to their arguments.
//
// # The rule
//
// A value arrives with all of its data, or is refused. The sender refuses a value of which encoding would drop or
// change a part; the tag `json:"-"` declares an omission. The reader refuses a value that has a set field which its
// type lacks, unless it keeps that field or declares that it ignores it.
//
// In every decoding, a field with the tag `distgear:"was=NAME"` also reads the JSON name that it had before. The option
// dropped=NAME, on any field of a struct, says that the struct ignores a field on purpose, and dropped=* all that it lacks.
//
// # Failures
//
// Append returns dst unchanged and an error if the value has no JSON (functions, channels, NaN, cycles), would lose data,
// or its own methods fail. Decode returns an error and leaves the zero value if the data do not fit the type. A panic in
// a type's method becomes an error. Both functions refuse types that would arrive empty or lose exported fields; see
// [Of.DecodeFault]. Errors name the Go type. Nothing is retried.
//
// # Files
//
//   - codec.go, json.go, pair.go, show.go: the entry points
//   - typeinfo.go: the choice of an encoding for each type
//   - append.go, appendtext.go, decode.go: encoding and decoding
//   - oneof.go: decoding the oneofs of protobuf messages
//   - fields.go: the short path for structs of scalars
//   - sendable.go: the types that cannot be sent
//   - loss.go, losscheck.go, data.go: the sender's half of the rule, its plan for each type, and what counts as data
//   - change.go, rounding.go: the reader's half of the rule
//   - consumed.go: the names that a struct reads with its own method
//   - setmark.go: the mark of a field that is set and looks zero
//   - pathmark.go: the marks of omitted fields, and of ignored names
//   - nullmark.go: the mark of an omitted field within other JSON
//   - keep.go, unknown.go: keeping the fields that another version of a program wrote
//   - same.go, digest.go: whether two payloads have the same value
//   - callers.go: JSON that was not written from a type of the program
//   - shape.go, scan.go, former.go: the names that a type reads, and the former names of its fields
//   - identity.go: bytes that stand for a value in all versions of a program
//   - clone.go: copies for a process that is alone
package codec

import (
	"encoding/json"
	"reflect"
	"sync"
	"unsafe"
)

// The first byte of a payload.
const (
	TagJSON   = 'j'
	TagRaw    = 'r'
	TagBinary = 'b'
)

// Of is the codec of the type T. One returned by For saves the type lookup that the package's
// functions do on each call. The zero value works too, but does that lookup.
type Of[T any] struct{ info *typeInfo }

// For returns the codec of T.
func For[T any]() Of[T] { return Of[T]{typeInfoOf(reflect.TypeFor[T]())} }

// ForRoundTrip returns the codec for values that will be decoded into T again. Its Append also refuses what only a
// reader with another type could decode, such as a non-nil interface with methods, or an int in a map[string]any. The
// codec of For allows that, because the reader may be an HTTP client, or have a struct.
func ForRoundTrip[T any]() Of[T] {
	ti := *For[T]().info
	ti.roundTrip = true
	return Of[T]{&ti}
}

// ForEntries is ForRoundTrip for values that stay where they are while several versions of a program read and replace
// them. It marks the fields that it omits, so that a reader can tell an added field from a renamed one.
func ForEntries[T any]() Of[T] {
	o := ForRoundTrip[T]()
	o.info.isEntry, o.info.marksOmitted = true, true
	return o
}

// ForKeys returns the codec for values that are compared by their bytes. It never marks omitted fields.
func ForKeys[T any]() Of[T] {
	ti := *For[T]().info
	ti.marksOmitted = false
	return Of[T]{&ti}
}

// TagOf returns the first byte of the payloads of a type, unless they are empty.
func TagOf(t reflect.Type) byte {
	switch typeInfoOf(t).op {
	case opString, opBytes:
		return TagRaw
	case opBinary:
		return TagBinary
	default:
		return TagJSON
	}
}

// HasFields reports whether another version of T may have fields that T lacks.
func (o Of[T]) HasFields() bool {
	s := o.lookup().shape
	return s != nil && s.floatBits == 0
}

func (o Of[T]) lookup() *typeInfo {
	if o.info != nil {
		return o.info
	}
	return typeInfoOf(reflect.TypeFor[T]())
}

// Append appends the payload of v to dst.
func (o Of[T]) Append(dst []byte, v T) ([]byte, error) {
	ti := o.lookup()
	if ti.op.isFlat() {
		// appendFlat does not retain &v, so v stays on the stack: strings, bytes and numbers are
		// encoded without an allocation.
		return ti.appendFlat(dst, unsafe.Pointer(&v))
	}
	if ti.fields != nil && !ti.risks.untraced {
		if b, ok := appendFields(append(dst, TagJSON), ti.fields, unsafe.Pointer(&v)); ok {
			return b, nil
		}
	}
	return appendHeap(dst, ti, v)
}

// appendHeap is separate from Append so that only its own copy of v escapes to the heap.
//
//go:noinline
func appendHeap[T any](dst []byte, ti *typeInfo, v T) ([]byte, error) {
	return ti.appendDeep(dst, ti.at(unsafe.Pointer(&v)))
}

// Check returns the error of Append. It is for a value that is passed on as it is, within a process.
func (o Of[T]) Check(v T) error {
	ti := o.lookup()
	if ti.op == opString || ti.op == opBytes || ti.fault == nil && ti.risks == (lossRisks{}) {
		return nil
	}

	buf := checkBuffers.Get().(*[]byte)
	defer checkBuffers.Put(buf)
	var err error
	*buf, err = Of[T]{ti}.Append((*buf)[:0], v)
	return err
}

var checkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Decode is New for a variable, of which no earlier part remains. If T is an interface type and *v holds a non-nil
// pointer, Decode decodes into the pointer's target, as DecodeAny does.
func (o Of[T]) Decode(data []byte, v *T) (err error) {
	if o.lookup().op == opInterface {
		return DecodeAny(data, v)
	}
	*v, err = o.New(data)
	return err
}

// New decodes a payload and returns the value, which stays on the stack if the type allows. It fails unless the type
// takes all of the value; see [Change.Refusal].
func (o Of[T]) New(data []byte) (T, error) {
	v, change := o.Read(data)
	if err := change.Refusal(); err != nil {
		var zero T
		return zero, err
	}
	return v, nil
}

// Copies is the method form of the function Copies.
func (o Of[T]) Copies() bool { return o.lookup().copies }

// Append appends the payload of v to dst. With an error it returns dst unchanged. An interface is
// encoded as its dynamic value.
func Append[T any](dst []byte, v T) ([]byte, error) { return Of[T]{}.Append(dst, v) }

// Decode decodes a payload into *v; see [Of.Decode].
func Decode[T any](data []byte, v *T) error { return Of[T]{}.Decode(data, v) }

// Copies reports whether assignment makes an independent copy of a T, so that a value can be passed
// to another goroutine without encoding. That holds for booleans, numbers, strings and time.Time,
// and for structs and arrays of them. It does not hold for a type that contains a slice, map,
// pointer, interface, function or channel.
func Copies[T any]() bool { return Of[T]{}.Copies() }

// CopiesAny is Copies for the type of v, which must not be nil.
func CopiesAny(v any) bool { return Of[any]{typeInfoOf(reflect.TypeOf(v))}.Copies() }

// AppendAny is Append for a type that is known only at run time. It costs one more allocation.
func AppendAny(dst []byte, v any) ([]byte, error) {
	if v == nil {
		return dst, nil
	}

	rv := reflect.ValueOf(v)
	p := reflect.New(rv.Type()) // an addressable copy, so that pointer methods apply as in Append
	p.Elem().Set(rv)

	ti := typeInfoOf(rv.Type())
	if ti.op.isFlat() {
		return ti.appendFlat(dst, p.UnsafePointer())
	}
	if ti.fields != nil && !ti.risks.untraced {
		if b, ok := appendFields(append(dst, TagJSON), ti.fields, p.UnsafePointer()); ok {
			return b, nil
		}
	}
	return ti.appendDeep(dst, ti.at(p.UnsafePointer()))
}

// DecodeAny is Decode for a type that is known only at run time. v must be a non-nil pointer.
func DecodeAny(data []byte, v any) error {
	change, err := ReadAny(data, v)
	if refusal := change.Refusal(); refusal != nil {
		_, _ = ReadAny(nil, v) // leaves the zero value
		return refusal
	}
	return err
}

// ToJSON converts a payload to JSON, for display and for clients that speak only JSON. JSON stays
// unchanged. Raw data become a string if they are valid UTF-8; other raw data and binary data
// become base64. An empty payload becomes null.
//
// A []byte that happens to be UTF-8 thus looks like text. A caller that must distinguish the two
// should decode into the type instead.
func ToJSON(data []byte) (json.RawMessage, error) {
	if len(data) == 0 {
		return json.RawMessage("null"), nil
	}
	return payloadToJSON(data)
}

func typeName(t reflect.Type) string {
	if t == nil {
		return "nil"
	}
	return t.String()
}
