package userjson

import (
	"encoding"
	"encoding/json"
	"reflect"
)

// The methods of encoding/json/v2 are looked up by name, because GOEXPERIMENT=nojsonv2 removes that package.

// WritesJSON reports whether the method set of t has MarshalJSON or MarshalJSONTo.
func WritesJSON(t reflect.Type) bool {
	_, streams := t.MethodByName("MarshalJSONTo")
	return streams || t.Implements(reflect.TypeFor[json.Marshaler]())
}

// Marshals reports whether the method set of t has a method with which encoding/json writes it.
func Marshals(t reflect.Type) bool {
	return WritesJSON(t) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// Unmarshals reports whether the method set of t has a method with which encoding/json reads it.
func Unmarshals(t reflect.Type) bool {
	_, streams := t.MethodByName("UnmarshalJSONFrom")
	return streams || t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}
