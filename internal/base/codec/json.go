package codec

import (
	"reflect"
	"unsafe"
)

// JSON returns the JSON of a value, without a tag, for callers that store it within other JSON. Like
// Append it refuses a value of which a part would be lost. It judges only the value: the zero value
// of a type that Append refuses loses nothing.
func (o Of[T]) JSON(v T) ([]byte, error) {
	ti := o.lookup()
	return ti.marshal(ti.at(unsafe.Pointer(&v)))
}

// MarkedJSON is JSON for a value that another version of the program may read, with [Of.FromJSON].
func (o Of[T]) MarkedJSON(v T) ([]byte, error) {
	data, err := o.JSON(v)
	if ti := o.lookup(); err == nil && ti.needsSetMarks {
		data = ti.markSetFields(data, 0, true)
	}
	return data, err
}

// JSON is [Of.JSON] for a type that is known only at run time.
func JSON(v any) ([]byte, error) {
	if v == nil {
		return []byte("null"), nil
	}

	p := reflect.New(reflect.TypeOf(v)) // an addressable copy, so that pointer methods apply
	p.Elem().Set(reflect.ValueOf(v))
	return typeInfoOf(p.Type().Elem()).marshal(p.Interface())
}

// marshal implements JSON. p is a pointer to a ti.typ.
func (ti *typeInfo) marshal(p any) ([]byte, error) {
	data, err := ti.appendRecovering(nil, p)
	if err != nil {
		return nil, ti.encodeError(err)
	}
	if err := ti.lossError(p, data); err != nil {
		return nil, err
	}
	return data, nil
}

// FromJSON is [Of.Read] for the result of JSON or MarkedJSON. The errors of its decoding are those of encoding/json.
func (o Of[T]) FromJSON(data []byte) (v T, change *Change) {
	ti := o.lookup()
	payload, p := append([]byte{TagJSON}, data...), ti.at(unsafe.Pointer(&v))
	if change = ti.change(payload, p, ti.unmarshal(data, p), true); change.DecodeError() != nil {
		var zero T
		return zero, change
	}
	return v, change
}

// unmarshal decodes JSON into the zero value that p points to.
func (ti *typeInfo) unmarshal(data []byte, p any) (err error) {
	defer recoverMethod(&err)

	data = ti.withCurrentNames(data)
	if err = ti.unmarshalJSON(data, p); err == nil {
		ti.noteUnknown(p, data)
	}
	return err
}
