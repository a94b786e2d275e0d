package codec

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
)

// CheckExact returns an error if the JSON of v lacks something that tells v from other values. A value
// that is compared by its JSON, such as that of a pattern, must pass this check. It is stricter than
// Append, which lets unexported fields stay behind and replaces bytes that are not UTF-8.
//
// It trusts types that marshal themselves, and takes a nil slice or map for an empty one. The invalid
// Value stands for nil.
func CheckExact(v reflect.Value) error {
	if !v.IsValid() {
		return nil
	}

	addressable := v
	if !v.CanAddr() && v.CanInterface() { // so that pointer methods apply, as in JSON
		addressable = reflect.New(v.Type()).Elem()
		addressable.Set(v)
	}
	if path, err := findInexact(addressable, 0); err != nil {
		return fmt.Errorf("codec: %s%.200s cannot be compared, because JSON does not keep it: %w", v.Type(), path, err)
	}
	return nil
}

// maxExactDepth ends the walk through a value that has a cycle.
const maxExactDepth = 1000

var (
	errNotUTF8    = errors.New("its text is not valid UTF-8: use a []byte for other data")
	errNotWritten = errors.New("the field is set, but unexported, hidden by another, or tagged `json:\"-\"`: leave it zero, or export it")
	errTooDeep    = errors.New("it is nested too deeply, or has a cycle")
)

// findInexact returns the path of a part of v that JSON does not keep, and the reason.
func findInexact(v reflect.Value, depth int) (path string, err error) {
	if depth > maxExactDepth {
		return "", errTooDeep
	}
	if k := v.Kind(); k == reflect.Pointer || k == reflect.Interface {
		if v.IsNil() {
			return "", nil
		}
		return findInexact(v.Elem(), depth+1)
	}
	marshals := userjson.Marshals(v.Type()) || v.CanAddr() && userjson.Marshals(reflect.PointerTo(v.Type()))
	if marshals && (hasText(v.Type()) || embeddedFault(v.Type(), false) != nil) { // a lone AppendText is not called
		return findInexactInMarshaler(v)
	}

	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "", errNotUTF8
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if path, err := findInexact(v.Index(i), depth+1); err != nil {
				return fmt.Sprintf("[%d]%s", i, path), err
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			key := entry.Key()
			if key.Kind() == reflect.String { // encoding/json ignores the methods of such a key
				key = reflect.ValueOf(key.String())
			}
			if path, err = findInexact(key, depth+1); err == nil {
				path, err = findInexact(entry.Value(), depth+1)
			}
			if err != nil {
				return fmt.Sprintf("[%#v]%s", entry.Key(), path), err
			}
		}
	case reflect.Struct:
		written, _ := userjson.Fields(v.Type())
		return findInexactField(v, nil, written, depth)
	}
	return "", nil
}

func findInexactInMarshaler(v reflect.Value) (path string, err error) {
	if field := cutField(v); field != "" && embeddedFault(v.Type(), false) != nil {
		return "." + field, errors.New("the method of an embedded type writes only that type: give the embedded field a name")
	}

	if v.CanAddr() {
		v = v.Addr()
	}
	if v.CanInterface() && !userjson.WritesJSON(v.Type()) {
		// An error of the method is left to the encoding, which reports it.
		var text []byte
		switch m := v.Interface().(type) {
		case encoding.TextAppender:
			text, _ = m.AppendText(nil)
		case encoding.TextMarshaler:
			text, _ = m.MarshalText()
		}
		if !utf8.Valid(text) {
			return "", errNotUTF8
		}
	}
	return "", nil
}

// findInexactField checks the fields of a struct. v is embedded at index in the struct of which JSON
// has the fields written, or is that struct.
func findInexactField(v reflect.Value, index []int, written []userjson.Field, depth int) (path string, err error) {
	for i := range v.NumField() {
		f, value, at := v.Type().Field(i), v.Field(i), append(slices.Clip(index), i)
		embedded := reflect.Indirect(value)
		isWithin := func(w userjson.Field) bool { return len(w.Index) > len(at) && slices.Equal(w.Index[:len(at)], at) }

		switch {
		case slices.ContainsFunc(written, func(w userjson.Field) bool { return slices.Equal(w.Index, at) }):
			path, err = findInexact(value, depth+1)
		case f.Name == "_" || f.Type == unknownFieldsType || !holdsData(value):
		case embedded.Kind() == reflect.Struct && depth < maxExactDepth && (f.Anonymous || slices.ContainsFunc(written, isWithin)):
			// The struct is embedded in Go, or by the option "embed".
			path, err = findInexactField(embedded, at, written, depth+1)
		default:
			err = errNotWritten
		}
		if err != nil {
			return "." + f.Name + path, err
		}
	}
	return "", nil
}
