package space

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/shared"
)

// A Tuple is an entry of loose values, as in Linda. [Match] finds it.
//
//	table := space.New[space.Tuple](n, "table")
//	table.Write(ctx, space.Tuple{"fork", 3})
//	t, err := table.Take(ctx, space.Match("fork", space.AnyNumber))
//
// Integers come back as int (or uint64 if they are too large), and other numbers as float64. Strings,
// booleans and nil stay what they are. Anything else comes back as encoding/json decodes it into an any;
// Scan converts it. A value that would lose data, such as an error or a struct with an unexported field that
// is set, is refused.
type Tuple []any

// MarshalJSON implements json.Marshaler. It writes a whole float with a point, so that it stays a float.
func (t Tuple) MarshalJSON() ([]byte, error) {
	b := []byte{'['}
	for i, v := range t {
		data, err := codec.JSON(v)
		if err != nil {
			return nil, fmt.Errorf("value %d of a tuple: %w", i, err)
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, data...)

		switch v.(type) {
		case float32, float64:
			if !bytes.ContainsAny(data, ".e") {
				b = append(b, ".0"...)
			}
		}
	}
	return append(b, ']'), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Tuple) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	var values []any
	if err := d.Decode(&values); err != nil {
		return err
	}

	withNumbers(values)
	*t = values
	return nil
}

// withNumbers replaces each json.Number in a decoded value.
func withNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.Atoi(string(v)); err == nil {
			return n
		}
		if n, err := strconv.ParseUint(string(v), 10, 64); err == nil {
			return n
		}
		f, _ := v.Float64() // infinite if it is out of range
		return f
	case []any:
		for i := range v {
			v[i] = withNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withNumbers(v[name])
		}
	}
	return v
}

// Scan converts the values of the tuple into the variables that targets point to. A nil target skips a
// value.
//
//	var at time.Time
//	err := t.Scan(nil, &at)
func (t Tuple) Scan(targets ...any) error {
	if len(targets) != len(t) {
		return fmt.Errorf("%w: a tuple of %d values is scanned into %d", shared.ErrInvalid, len(t), len(targets))
	}

	for i, target := range targets {
		if target == nil {
			continue
		}
		data, err := codec.JSON(t[i])
		if err == nil {
			err = json.Unmarshal(data, target)
		}
		if err != nil {
			return fmt.Errorf("%w: value %d of a tuple: %w", shared.ErrInvalid, i, err)
		}
	}
	return nil
}

// A Wildcard leaves a position of Match open.
type Wildcard int

// The wildcards.
const (
	Any Wildcard = iota
	AnyNumber
	AnyString
	AnyBool
)

// Match matches the tuples that have as many values as given, each equal to the given one or fit for its
// Wildcard. Other patterns name a value by its position, from 0: AtLeast("1", 5).
func Match(values ...any) Pattern { return Pattern{kind: tuplePattern, value: values} }
