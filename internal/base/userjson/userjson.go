// Package userjson reads JSON that people write: arguments, files, standard input, HTTP bodies.
//
//	var order Order
//	err := userjson.Decode(data, &order)      // the type is known here
//	text, err := userjson.Text(data)          // the type is unknown: one JSON value as UTF-8
//	input, err := userjson.Input(data, false) // the handling node checks it against the type
//
// # Guarantees
//
// The package accepts a byte-order mark and UTF-16, which Windows writes, and 3.0 or 3e0 for the
// integer 3. It drops or rounds nothing silently: a second value, a duplicate name, an unknown field
// and an integer out of range are errors. Otherwise it behaves as encoding/json does; in particular
// a number in an any becomes a float64.
//
// A time.Time may have a blank for the T, and an offset such as +0200 or +02. It must have a zone.
//
// # Failures
//
// Data without any value yield ErrEmpty, not null. Other faults of the data are an *Error, which
// gives the line, the column, the path to the field and a remedy. After an error the target is
// unchanged. Syntax errors are reported one at a time, mismatches with the type all at once.
//
// # Files
//
//   - userjson.go: Decode, Text and the errors
//   - input.go: inputs that another node checks
//   - text.go, parse.go: character encodings and syntax
//   - check.go, fields.go, methods.go: the comparison with a Go type
//   - suggest.go: suggestions for misspelt names
package userjson

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// ErrEmpty means that the data contain no JSON value, as in an empty file. An intentionally absent
// value is written as null.
var ErrEmpty = errors.New("there is no JSON here: it is empty")

// Error lists the faults of a JSON text.
type Error struct {
	Faults []Fault // at least one, in the order of the text
}

// A Fault is one mistake in a JSON text, with its position.
type Fault struct {
	Line, Column int    // from 1; columns count characters
	Path         string // such as servers[2].port; empty for the root and for syntax errors
	Reason       string
	Foreign      bool // an unknown field that does not look misspelt; it may be meant for another reader
}

// Error lists the faults.
func (e *Error) Error() string {
	texts := make([]string, len(e.Faults))
	for i, f := range e.Faults {
		texts[i] = f.String()
	}
	return strings.Join(texts, "; ")
}

// String returns the position and the reason.
func (f Fault) String() string {
	if f.Path == "" {
		return fmt.Sprintf("line %d, column %d: %s", f.Line, f.Column, f.Reason)
	}
	return fmt.Sprintf("line %d, column %d: %s: %s", f.Line, f.Column, f.Path, f.Reason)
}

// Text returns the single JSON value in data as UTF-8, without surrounding white space. Use it if the
// type of the value is not known.
func Text(data []byte) (json.RawMessage, error) {
	text, root, err := parse(data, false)
	if err != nil {
		return nil, err
	}
	return json.RawMessage(text[root.from:root.to]), nil
}

// Decode decodes the single JSON value in data into the target of v. An unknown field is an error.
func Decode(data []byte, v any) error { return decode(data, v, refuseUnknown) }

// DecodeLenient is like Decode but ignores unknown fields, for JSON that was written for another
// version of the type.
func DecodeLenient(data []byte, v any) error { return decode(data, v, refuseNone) }

func decode(data []byte, v any, s strictness) error {
	target := reflect.ValueOf(v)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		return fmt.Errorf("userjson: cannot decode into %T: pass a non-nil pointer", v)
	}
	text, root, err := parse(data, true)
	if err != nil {
		return err
	}

	c := checker{text: text, strictness: s}
	c.check(root, target.Type().Elem(), "")
	if len(c.faults) > 0 {
		return &Error{c.faults}
	}

	fresh := reflect.New(target.Type().Elem())
	if err := unmarshal(c.rewritten(root), fresh.Interface()); err != nil {
		return &Error{[]Fault{c.newFault(root, "", reasonOf(err))}}
	}
	target.Elem().Set(fresh.Elem())
	return nil
}

// unmarshal calls json.Unmarshal, and converts a panic in a type's own method into an error.
func unmarshal(data []byte, v any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a method of %s panicked: %v", reflect.TypeOf(v).Elem(), p)
		}
	}()
	return json.Unmarshal(data, v)
}

// reasonOf formats an error of encoding/json or of a type's method without the library's name.
func reasonOf(err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		reason := fmt.Sprintf("%s does not fit %s", e.Value, e.Type)
		if e.Err != nil {
			reason = e.Err.Error()
		}
		if e.Field != "" {
			reason = e.Field + ": " + reason
		}
		return reason
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
