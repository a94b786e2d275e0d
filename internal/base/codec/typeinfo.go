package codec

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"sync"
	"time"
	"unsafe"

	"github.com/distgear/distgear/internal/base/userjson"
)

// op is how values of a type are encoded.
type op uint8

const (
	opEmpty     op = iota // a struct without fields: no bytes
	opString              // raw
	opBytes               // raw
	opBool                // JSON by strconv
	opInt                 // JSON by strconv
	opUint                // JSON by strconv
	opFloat               // JSON by strconv
	opRawJSON             // json.RawMessage
	opBinary              // MarshalBinary
	opInterface           // as its dynamic value
	opJSON                // JSON by encoding/json
	opRefused             // not at all; see typeInfo.fault
)

// isFlat reports whether appendFlat can encode the value from its memory alone, without methods.
func (o op) isFlat() bool { return o <= opRawJSON }

// typeInfo describes how a type is encoded. It does not change after construction.
type typeInfo struct {
	typ        reflect.Type
	op         op
	size       uint8   // bytes of a number
	copies     bool    // see Copies
	nilIsEmpty bool    // nil is encoded as the empty payload
	fields     []field // set for a struct of scalars
	fault      error   // why values cannot be sent

	loss      *lossCheck // nil if no value can lose a part
	risks     lossRisks
	roundTrip bool // see ForRoundTrip
	isEntry   bool // see ForEntries

	marksOmitted bool // the type is that of entries, or embeds UnknownFields: its readers keep what they lack

	known     knownFields // nil unless the type is a struct that JSON writes by its fields, or points to one
	unknownAt []int       // the index of its UnknownFields; nil if it has none

	shape          *shape // nil unless the type reads names from JSON
	hasFormerNames bool   // a field in shape has the option "was"
	needsSetMarks  bool   // a field in shape may look zero although it is set
	mayOmit        bool   // a field in shape may be missing from what the type writes
	hasDecoders    bool   // a struct in shape has UnmarshalJSON
	hasOneofs      bool   // see oneof.go
}

// at returns the address of a value as a pointer to the type.
func (ti *typeInfo) at(p unsafe.Pointer) any { return reflect.NewAt(ti.typ, p).Interface() }

// typeInfos caches the typeInfo of each type, as encoding/json caches its encoders. It never
// shrinks; the number of types in the program bounds it.
var typeInfos sync.Map // reflect.Type → *typeInfo

func typeInfoOf(t reflect.Type) *typeInfo {
	if ti, ok := typeInfos.Load(t); ok {
		return ti.(*typeInfo)
	}
	ti, _ := typeInfos.LoadOrStore(t, newTypeInfo(t))
	return ti.(*typeInfo)
}

func newTypeInfo(t reflect.Type) *typeInfo {
	ti := &typeInfo{typ: t, op: opJSON, copies: copiesByAssignment(t)}
	ti.planLossCheck()
	ti.planUnknown()
	if ti.fault = cmp.Or(faultOf(t), ti.planShape()); ti.fault != nil {
		ti.op = opRefused
		return ti
	}

	text, binary := needsJSON(t), hasBinary(t)
	switch k := t.Kind(); {
	case t == reflect.TypeFor[json.RawMessage]():
		ti.op = opRawJSON
	case k == reflect.Interface:
		ti.op = opInterface
	case text:
	case binary:
		ti.op = opBinary
	case k == reflect.String && t != reflect.TypeFor[json.Number]():
		ti.op = opString
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !needsJSON(t.Elem()) && !hasBinary(t.Elem()):
		ti.op = opBytes
	case hasText(t):
	case k == reflect.Struct && t.NumField() == 0:
		ti.op = opEmpty
	case k == reflect.Bool:
		ti.op = opBool
	case k >= reflect.Int && k <= reflect.Int64:
		ti.op, ti.size = opInt, uint8(t.Size())
	case k >= reflect.Uint && k <= reflect.Uintptr:
		ti.op, ti.size = opUint, uint8(t.Size())
	case k == reflect.Float32 || k == reflect.Float64:
		ti.op, ti.size = opFloat, uint8(t.Size())
	case k == reflect.Struct:
		ti.fields = scalarFields(t)
	}

	switch t.Kind() {
	case reflect.Pointer:
		ti.nilIsEmpty = true
	case reflect.Slice, reflect.Map:
		ti.nilIsEmpty = !text && !binary // a method may encode nil in its own way
	}
	return ti
}

var (
	textAppender      = reflect.TypeFor[encoding.TextAppender]()
	textMarshaler     = reflect.TypeFor[encoding.TextMarshaler]()
	binaryAppender    = reflect.TypeFor[encoding.BinaryAppender]()
	binaryMarshaler   = reflect.TypeFor[encoding.BinaryMarshaler]()
	binaryUnmarshaler = reflect.TypeFor[encoding.BinaryUnmarshaler]()
)

// pointerTo returns the type with t's full method set: *t, or t itself if it is a pointer.
func pointerTo(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t
	}
	return reflect.PointerTo(t)
}

// hasText reports whether t is to be written or read by its methods for JSON or text. A type that has only AppendText
// could not read that text. Its values survive without the method, unless it is a struct with unexported fields.
func hasText(t reflect.Type) bool {
	return needsJSON(t) || userjson.Marshals(pointerTo(t)) && t.Kind() == reflect.Struct && hasUnexportedField(t)
}

// needsJSON reports whether the methods of t rule out the raw and the binary format. AppendText alone does not:
// the type cannot read that text, and its stored values have those formats.
func needsJSON(t reflect.Type) bool {
	p := pointerTo(t)
	return userjson.WritesJSON(p) || p.Implements(textMarshaler) || userjson.Unmarshals(p)
}

// hasBinary reports whether t both marshals and unmarshals itself as binary. One direction alone
// would lose the value.
func hasBinary(t reflect.Type) bool {
	p := pointerTo(t)
	return (p.Implements(binaryMarshaler) || p.Implements(binaryAppender)) && p.Implements(binaryUnmarshaler)
}

// copiesByAssignment implements Copies.
func copiesByAssignment(t reflect.Type) bool {
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Time](): // it points only to an immutable Location
		return true
	case k >= reflect.Bool && k <= reflect.Complex128, k == reflect.String:
		return true
	case k == reflect.Array:
		return t.Len() == 0 || copiesByAssignment(t.Elem())
	case k == reflect.Struct:
		for i := range t.NumField() {
			if !copiesByAssignment(t.Field(i).Type) {
				return false
			}
		}
		return true
	}
	return false
}
