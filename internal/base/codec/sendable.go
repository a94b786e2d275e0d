package codec

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"

	"github.com/distgear/distgear/internal/base/userjson"
)

// DecodeFault returns the reason why a T cannot be received from another node, or nil. Append and
// Decode return the same error. It detects:
//
//   - channels and functions;
//   - structs whose fields are all unexported, which would arrive empty;
//   - structs with exported fields next to an embedded type whose marshalling method is promoted,
//     so that it stands for the whole struct.
//
// Append judges the other parts that encoding/json drops by their values; see lossCheck.
func (o Of[T]) DecodeFault() error { return o.lookup().fault }

// EncodeFault returns the reason why no T can be sent to another node, or nil. Beyond DecodeFault,
// it detects structs with an exported field that JSON cannot represent. Such a struct can still be
// received from a program that omits the field.
func (o Of[T]) EncodeFault() error {
	ti := o.lookup()
	if ti.fault != nil || ti.typ.Kind() != reflect.Struct || encodesItself(ti.typ, true) {
		return ti.fault
	}

	if field, ok := neverEncodedField(ti.typ); ok {
		return fmt.Errorf("codec: %s cannot be sent to another node: its field %s is a %s: omit the field with the tag `json:\"-\"`, or give %[1]s MarshalJSON and UnmarshalJSON", ti.typ, field.Path, field.Type)
	}
	return nil
}

// faultOf implements DecodeFault. It judges a pointer, slice or array by its element type, which
// holds all the data.
func faultOf(t reflect.Type) error {
	whole := true // t is the whole payload
	for depth := 0; depth < 8; depth++ {
		isList := t.Kind() == reflect.Slice || t.Kind() == reflect.Array
		if t.Kind() != reflect.Pointer && (!isList || encodesItself(t, whole)) {
			break
		}
		t, whole = t.Elem(), whole && !isList
	}

	switch {
	case encodesItself(t, whole):
		return embeddedFault(t, whole)
	case whole && neverEncodes(t):
		return fmt.Errorf("codec: %s cannot be sent to another node: send a value that describes it, such as a name or an address", t)
	case arrivesEmpty(t, nil):
		return fmt.Errorf("codec: %s would arrive empty on another node: no field with data is exported: export the fields, or give %[1]s MarshalJSON and UnmarshalJSON", t)
	}
	return nil
}

// encodesItself reports whether the codec uses methods of t. Binary methods count only if t is the
// whole payload, because encoding/json ignores them.
func encodesItself(t reflect.Type, whole bool) bool {
	return t.Kind() != reflect.Interface && (hasText(t) || whole && hasBinary(t))
}

func neverEncodes(t reflect.Type) bool {
	return t.Kind() == reflect.Chan || t.Kind() == reflect.Func || t.Kind() == reflect.UnsafePointer
}

// neverEncodedField finds a field that encoding/json refuses whatever its value. Slices and pointers
// do not count, because nil can always be encoded.
func neverEncodedField(t reflect.Type) (userjson.Field, bool) {
	fields, _ := userjson.Fields(t)
	for _, f := range fields {
		switch {
		case f.MayOmit || encodesItself(f.Type, false):
		case neverEncodes(f.Type):
			return f, true
		case f.Type.Kind() == reflect.Struct:
			if inner, ok := neverEncodedField(f.Type); ok {
				inner.Path = f.Path + "." + inner.Path
				return inner, true
			}
		}
	}
	return userjson.Field{}, false
}

// arrivesEmpty reports whether t holds data of which encoding/json writes nothing. outer lists the
// types that enclose t.
func arrivesEmpty(t reflect.Type, outer []reflect.Type) bool {
	for _, o := range outer {
		if o == t {
			return false
		}
	}
	outer = append(outer, t)

	switch {
	case encodesItself(t, false):
		return false
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		return arrivesEmpty(t.Elem(), outer)
	case t.Kind() != reflect.Struct:
		return false
	}

	fields, _ := userjson.Fields(t)
	for _, f := range fields {
		if !arrivesEmpty(f.Type, outer) {
			return false
		}
	}
	return hasDataFields(t)
}

// hasDataFields reports whether a struct has fields that may hold data, and none with the tag "-". A protobuf message
// without fields is judged by its values.
func hasDataFields(t reflect.Type) bool {
	data := false
	for f := range t.Fields() {
		if isDeclaredUnsent(f) {
			return false // the author has chosen what is sent
		}
		data = data || mayHoldData(t, f)
	}
	return data && !isProtobufMessage(t)
}

// embeddedFault returns an error if t would lose exported fields because its marshalling method is
// promoted from an embedded type, and encodes only that type.
func embeddedFault(t reflect.Type, whole bool) error {
	if t.Kind() != reflect.Struct {
		return nil
	}

	method := ""
	switch p := reflect.PointerTo(t); {
	case hasMethod(p, "MarshalJSONTo"): // encoding/json prefers it
		method = "MarshalJSONTo"
	case userjson.WritesJSON(p):
		method = "MarshalJSON"
	case whole && p.Implements(binaryMarshaler) && !needsJSON(t):
		method = "MarshalBinary"
	case p.Implements(textAppender): // encoding/json prefers it, even to a MarshalText of t itself
		method = "AppendText"
	case p.Implements(textMarshaler):
		method = "MarshalText"
	}
	if method == "" || !isPromoted(t, method) {
		return nil
	}

	var from, lost string
	for f := range t.Fields() {
		switch {
		case f.Anonymous && hasMethod(pointerTo(f.Type), method):
			from = f.Type.String()
		case f.IsExported() && f.Tag.Get("json") != "-" && f.Type.Size() > 0 && lost == "":
			lost = f.Name
		}
	}
	if from == "" || lost == "" {
		return nil
	}
	return fmt.Errorf("codec: %s would arrive without %s on another node: the %s of the embedded %s is taken for the whole: give the embedded field a name, or give %[1]s MarshalJSON and UnmarshalJSON",
		t, lost, method, from)
}

// isPromoted reports whether t's method comes from an embedded field. Package reflect does not
// expose that, but such a method is generated by the compiler. In doubt the result is false:
// generic types have generated methods of their own.
func isPromoted(t reflect.Type, method string) bool {
	if strings.Contains(t.Name(), "[") {
		return false
	}

	m, ok := methodOf(t, method)
	if !ok {
		m, ok = methodOf(reflect.PointerTo(t), method)
	}
	if !ok {
		return false
	}

	f := runtime.FuncForPC(m.Func.Pointer())
	if f == nil {
		return false
	}
	file, _ := f.FileLine(f.Entry())
	return file == "<autogenerated>" && strings.HasSuffix(f.Name(), "."+method) && (t.Name() == "" || strings.Contains(f.Name(), t.Name()))
}

func hasMethod(t reflect.Type, method string) bool {
	_, ok := methodOf(t, method)
	return ok
}

// methodOf calls t.MethodByName with a constant name. With a variable, the linker would keep all
// methods of the program.
func methodOf(t reflect.Type, method string) (reflect.Method, bool) {
	switch method {
	case "MarshalJSON":
		return t.MethodByName("MarshalJSON")
	case "MarshalJSONTo":
		return t.MethodByName("MarshalJSONTo")
	case "AppendText":
		return t.MethodByName("AppendText")
	case "MarshalText":
		return t.MethodByName("MarshalText")
	default:
		return t.MethodByName("MarshalBinary")
	}
}
