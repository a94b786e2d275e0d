package space

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/userjson"
	"github.com/distgear/distgear/shared"
)

// Unknown keeps the fields of an entry that a struct does not have, because another version of the
// program wrote it. Embed it in the struct, and a value that is taken and written again loses nothing.
// That includes the fields of structs within it, but not of those in its slices and maps.
//
//	type Job struct {
//		Frame int
//		space.Unknown
//	}
type Unknown struct{ fields string }

func (u *Unknown) unknownFields() *string { return &u.fields }

type keepsUnknown interface{ unknownFields() *string }

// An entryCodec converts between values and the JSON of entries.
//
// The unknown part of an entry is a JSON object with the members that T lacks. A member that is a struct
// in T is there too if it has unknown members itself.
type entryCodec[T any] struct {
	space   string
	values  codec.Of[T]
	known   knownFields // nil unless T is a struct
	keeps   bool        // T embeds Unknown
	buffers *sync.Pool  // of *[]byte
	err     error       // why T cannot be used
}

// knownFields has the members of a struct by their JSON names, each with its own if it is a struct.
type knownFields map[string]knownFields

func newEntryCodec[T any](space string) entryCodec[T] {
	t := reflect.TypeFor[T]()
	keeps := reflect.PointerTo(indirect(t)).Implements(reflect.TypeFor[keepsUnknown]())

	var err error
	if keeps && !embedsUnknown(t) {
		keeps, err = false, fmt.Errorf("%w: the type of space %q must be a struct that embeds space.Unknown itself, without pointers; it is %v", shared.ErrInvalid, space, t)
	}

	known := knownFieldsOf(t, map[reflect.Type]knownFields{})
	return entryCodec[T]{space, codec.ForRoundTrip[T](), known, keeps, &sync.Pool{New: func() any { return new([]byte) }}, err}
}

func embedsUnknown(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	f, _ := t.FieldByName("Unknown")
	return len(f.Index) == 1 && f.Type == reflect.TypeFor[Unknown]()
}

func knownFieldsOf(t reflect.Type, seen map[reflect.Type]knownFields) knownFields {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if known := seen[t]; known != nil || !isPlainStruct(t) {
		return known
	}

	known := knownFields{}
	seen[t] = known
	fields, _ := userjson.Fields(t)
	for _, f := range fields {
		known[f.Name] = knownFieldsOf(f.Type, seen)
	}
	return known
}

// member looks a name up as encoding/json does.
func (k knownFields) member(name string) (inner knownFields, ok bool) {
	if inner, ok := k[name]; ok {
		return inner, true
	}
	for known, inner := range k {
		if strings.EqualFold(known, name) {
			return inner, true
		}
	}
	return nil, false
}

// unknownIn returns the unknown part of a JSON object, or "" if there is none.
func (k knownFields) unknownIn(object string) string {
	var unknown []byte
	tuples.EachChild(object, func(name, value string) {
		if inner, ok := k.member(name); ok {
			if inner == nil {
				return
			}
			value = inner.unknownIn(value)
		}
		if value != "" {
			unknown = appendMember(unknown, name, value)
		}
	})

	if unknown == nil {
		return ""
	}
	return string(append(unknown, '}'))
}

// appendMember appends a member to an object that is not closed yet, or begins one.
func appendMember(object []byte, name, value string) []byte {
	separator := byte(',')
	if len(object) == 0 {
		separator = '{'
	}
	quoted, _ := json.Marshal(name) // a string always has JSON
	return append(append(append(append(object, separator), quoted...), ':'), value...)
}

// merge returns a JSON object with an unknown part added.
func (k knownFields) merge(object, unknown string) string {
	if unknown == "" || !strings.HasPrefix(object, "{") {
		return object
	}

	var merged []byte
	tuples.EachChild(object, func(name, value string) {
		tuples.EachChild(unknown, func(unknownName, inner string) {
			if k[name] != nil && strings.EqualFold(name, unknownName) {
				value = k[name].merge(value, inner)
			}
		})
		merged = appendMember(merged, name, value)
	})
	tuples.EachChild(unknown, func(name, value string) {
		if _, ok := k.member(name); !ok {
			merged = appendMember(merged, name, value)
		}
	})

	if merged == nil {
		return object
	}
	return string(append(merged, '}'))
}

// unknownOf returns the unknown part of an entry.
func (c *entryCodec[T]) unknownOf(data []byte) string {
	if c.known == nil {
		return ""
	}
	return c.known.unknownIn(string(data))
}

// append appends the JSON of a value. It adds the value's own unknown part, or else the given one.
func (c *entryCodec[T]) append(b []byte, v T, unknown string) ([]byte, error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.keeps {
		var own string
		if v, own = swapUnknown(v, ""); own != "" {
			unknown = own
		}
	}

	start := len(b)
	b, err := c.values.Append(b, v)
	switch {
	case err != nil:
	case len(b) > start && b[start] == codec.TagJSON:
		b = append(b[:start], b[start+1:]...)
	default: // a string, bytes or nothing, which the codec has shorter forms for
		b, err = appendJSON(b[:start], v)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: an entry of space %q: %w", shared.ErrInvalid, c.space, err)
	}

	if unknown != "" {
		b = append(b[:start], c.known.merge(string(b[start:]), unknown)...)
	}
	return b, nil
}

// appendJSON is not inlined, so that only its own copy of v escapes to the heap.
//
//go:noinline
func appendJSON[T any](b []byte, v T) ([]byte, error) {
	data, err := json.Marshal(v)
	return append(b, data...), err
}

// swapUnknown sets the embedded Unknown of a value, and returns what that had. It is not inlined, like
// appendJSON.
//
//go:noinline
func swapUnknown[T any](v T, unknown string) (changed T, old string) {
	fields := any(&v).(keepsUnknown).unknownFields()
	old, *fields = *fields, unknown
	return v, old
}

func (c *entryCodec[T]) decode(r tuples.Record) (T, error) {
	payload := c.buffers.Get().(*[]byte)
	*payload = append(append((*payload)[:0], codec.TagJSON), r.Data...)
	v, err := c.values.New(*payload)
	c.buffers.Put(payload)
	if err != nil {
		return v, fmt.Errorf("%w: entry %d of space %q does not fit the type; it stays there until it is cancelled: %w", shared.ErrInvalid, r.ID, c.space, err)
	}

	if c.keeps {
		v, _ = swapUnknown(v, c.unknownOf(r.Data))
	}
	return v, nil
}
