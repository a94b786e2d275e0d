package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
)

// JSON returns the JSON of a value, without a tag, for callers that store it within other JSON. Like
// Append it refuses a value of which a part would be lost. It judges only the value: the zero value
// of a type that Append refuses loses nothing.
func (o Of[T]) JSON(v T) ([]byte, error) { return o.lookup().marshal(&v) }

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
func (ti *typeInfo) marshal(p any) (data []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			data, err = nil, ti.encodeError(fmt.Errorf("a method of the type panicked: %v", v))
		}
	}()

	if data, err = ti.appendWithUnknown(nil, p); err != nil {
		return nil, ti.encodeError(err)
	}
	if err := ti.lossError(p, data); err != nil {
		return nil, err
	}
	return data, nil
}

// FromJSON decodes the result of JSON. Its errors are those of encoding/json.
func (o Of[T]) FromJSON(data []byte) (v T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a method of the type panicked: %v", p)
		}
	}()

	ti := o.lookup()
	data = ti.withCurrentNames(data)
	if err = json.Unmarshal(data, &v); err == nil {
		ti.noteUnknown(&v, data)
	}
	return v, err
}
