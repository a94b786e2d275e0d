package codec

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"strconv"
	"strings"
)

// Comparer compares payloads by the values that a reader of T would get. It takes no memory.
type Comparer[T any] struct{}

// Same is the function Same for the type T.
func (Comparer[T]) Same(a, b []byte) bool { return Same(reflect.TypeFor[T](), a, b) }

// Same reports whether two payloads give the same value of the type t. The order of an object's members, white space
// and the notation of numbers make no difference.
func Same(t reflect.Type, a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	switch t {
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any](): // the reader decides later what the type is
		return sameJSON(a, b)
	}

	x, y := reflect.New(t).Interface(), reflect.New(t).Interface()
	if DecodeAny(a, x) != nil || DecodeAny(b, y) != nil { // t would hide a difference
		return sameJSON(a, b)
	}
	return reflect.DeepEqual(x, y)
}

// sameJSON reports whether two payloads have the same JSON value. Numbers are compared exactly,
// without rounding to float64.
func sameJSON(a, b []byte) bool {
	x, err := readJSON(a)
	if err != nil {
		return false
	}
	y, err := readJSON(b)
	return err == nil && reflect.DeepEqual(x, y)
}

// readJSON decodes a payload into a generic JSON value with normalized numbers.
func readJSON(payload []byte) (v any, err error) {
	b, err := ToJSON(payload)
	if err != nil {
		return nil, err
	}

	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	if d.More() {
		return nil, errors.New("more than one value")
	}
	return normalizeNumbers(v), nil
}

// normalizeNumbers applies normalizeNumber to all numbers in v, in place.
func normalizeNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		return normalizeNumber(string(v))
	case []any:
		for i := range v {
			v[i] = normalizeNumbers(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = normalizeNumbers(v[k])
		}
	}
	return v
}

// Canonical returns bytes that are equal for all spellings of a JSON value, or text if that is not valid. The method
// Canonicalize would round the numbers, and so make different ones equal.
func Canonical(text jsontext.Value) []byte {
	sorted := text.Clone()
	if sorted.Format(jsontext.ReorderRawObjects(true), jsontext.PreserveRawStrings(false)) != nil {
		return text
	}

	b, copied := make([]byte, 0, len(sorted)), 0
	for d := jsontext.NewDecoder(bytes.NewBuffer(sorted)); ; {
		token, err := d.ReadToken()
		if err != nil { // the end
			return append(b, sorted[copied:]...)
		}
		if token.Kind() == '0' {
			number, end := token.String(), int(d.InputOffset())
			b, copied = append(append(b, sorted[copied:end-len(number)]...), normalizeNumber(number)...), end
		}
	}
}

// normalizeNumber rewrites a JSON number as its significant digits and an exponent, so that 1, 1.0
// and 10e-1 become equal.
func normalizeNumber(s string) json.Number {
	digits, negative := strings.CutPrefix(s, "-")
	exponent := 0
	if i := strings.IndexAny(digits, "eE"); i >= 0 {
		e, err := strconv.Atoi(digits[i+1:])
		if err != nil || e > 1<<30 || e < -1<<30 {
			return json.Number(s)
		}
		digits, exponent = digits[:i], e
	}

	whole, fraction, _ := strings.Cut(digits, ".")
	exponent -= len(fraction)
	digits = strings.TrimLeft(whole+fraction, "0")
	short := strings.TrimRight(digits, "0")
	if short == "" {
		return "0"
	}

	exponent += len(digits) - len(short)
	if negative {
		short = "-" + short
	}
	return json.Number(short + "e" + strconv.Itoa(exponent))
}
