package userjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// An input that a person wrote is sent as JSON after a mark, which tells the handling node how to
// decode it. The mark is white space, so programs and versions that do not know it read the same
// JSON without the checks. No editor writes a carriage return before a tab.
const (
	markBegin   = "\r\t"
	markStrict  = markBegin + "\r"
	markLenient = markBegin + "\t"
	markNothing = markBegin + "\r\r" // followed by null: no input was given

	// Versions that do not know this mark read it as markLenient.
	markSpellChecked = markLenient + "\r"

	// markFitted is markLenient for an input of which a handler has known all names.
	markFitted = markLenient + "\t\r\t"

	// markChecked is markFitted for an input that is followed by the marks of the names that the handler has ignored.
	// Release 0.5.0 does not know those marks, and reads it as markLenient.
	markChecked = markLenient + "\t\t\r\t"

	// markWaived is markLenient for an input whose sender has asked that all unknown fields be ignored.
	markWaived = markLenient + "\t \r\t"

	// UntypedMark is for JSON that a program has passed on without a type. It asks for no checks: the receiver removes
	// it, and decodes the rest as it does any value. Versions that do not know it read it as markLenient.
	UntypedMark = markLenient + " \r\t"
)

// Input marks JSON that a person wrote as the input of an event, action or task. Only the handling
// node knows the input's type. That node decodes the input with Decode, or with DecodeLenient if
// lenient is set, and refuses a faulty one before the handler runs.
//
// Data without a value mean that no input was given. The node accepts that only for struct{}, a
// struct whose fields may all be omitted, a pointer, any and json.RawMessage.
func Input(data []byte, lenient bool) (json.RawMessage, error) {
	if lenient {
		return markInput(data, markLenient)
	}
	return markInput(data, markStrict)
}

// SpellCheckedInput is like Input, but the node refuses only those unknown fields that look
// misspelt.
func SpellCheckedInput(data []byte) (json.RawMessage, error) {
	return markInput(data, markSpellChecked)
}

// FittedInput is a lenient Input of which a handler has known all names, except those that have a mark in ignored (see
// codec.MarksOfIgnored). A later reader that lacks another has changed.
func FittedInput(data []byte, ignored string) (json.RawMessage, error) {
	if ignored == "" {
		return markInput(data, markFitted)
	}
	input, err := markInput(data, markChecked)
	if err != nil {
		return nil, err
	}
	return append(input, ignored...), nil
}

// HasFitted reports whether text was made by FittedInput.
func HasFitted(text []byte) bool {
	return bytes.HasPrefix(text, []byte(markFitted)) || bytes.HasPrefix(text, []byte(markChecked))
}

// WaivedInput is a lenient Input whose first reader also ignores the names that look misspelt or renamed.
func WaivedInput(data []byte) (json.RawMessage, error) { return markInput(data, markWaived) }

// IsWaived reports whether text was made by WaivedInput.
func IsWaived(text []byte) bool { return bytes.HasPrefix(text, []byte(markWaived)) }

func markInput(data []byte, mark string) (json.RawMessage, error) {
	text, root, err := parse(data, false)
	switch {
	case errors.Is(err, ErrEmpty):
		return json.RawMessage(markNothing + "null"), nil
	case err != nil:
		return nil, err
	}

	// Keep the leading white space, so that errors have the right line numbers.
	input := append(json.RawMessage(mark), text[:root.to]...)
	if text[0] == '\r' {
		input[len(mark)] = ' ' // with a carriage return, the mark would read as another
	}
	return input, nil
}

// IsInput reports whether text was made by Input.
func IsInput(text []byte) bool {
	return len(text) > 0 && text[0] == '\r' && bytes.HasPrefix(text, []byte(markBegin))
}

// Unmarked returns the JSON of an input without its mark.
func Unmarked(text []byte) []byte {
	if rest, ok := bytes.CutPrefix(text, []byte(UntypedMark)); ok {
		return rest
	}
	if IsInput(text) {
		return bytes.Trim(text, " \t\r\n")
	}
	return text
}

// DecodeInput decodes a result of Input into the target of v, according to its mark.
func DecodeInput(text []byte, v any) error {
	switch s := string(text[:min(len(text), len(markNothing))]); {
	case s == markNothing:
		if t := reflect.TypeOf(v).Elem(); !inputIsOptional(t) {
			return fmt.Errorf("no input was given: want %s", describeType(t))
		}
		return nil
	case s == markSpellChecked:
		return decode(text[len(markSpellChecked):], v, refuseMisspelt)
	case strings.HasPrefix(s, markLenient):
		return DecodeLenient(text[len(markLenient):], v)
	case strings.HasPrefix(s, markStrict):
		return Decode(text[len(markStrict):], v)
	}
	return DecodeLenient(text, v) // a mark of a later version
}

// inputIsOptional reports whether a handler with the input type t can run without an input.
func inputIsOptional(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface:
		return true
	case reflect.Struct:
		if unmarshalsItself(t) {
			return false
		}
		fields, _ := Fields(t)
		for _, f := range fields {
			if !f.MayOmit {
				return false
			}
		}
		return true
	}
	return t == reflect.TypeFor[json.RawMessage]()
}

// describeType describes the JSON of a type in a few words.
func describeType(t reflect.Type) string {
	if t.Kind() != reflect.Struct || unmarshalsItself(t) {
		return "a " + t.String()
	}

	fields, _ := Fields(t)
	names := make([]string, 0, len(fields))
	for _, f := range fields {
		names = append(names, quote(f.Name)+": …")
	}
	if len(names) > maxListed {
		names = append(names[:maxListed], "…")
	}
	return "{" + strings.Join(names, ", ") + "}"
}
