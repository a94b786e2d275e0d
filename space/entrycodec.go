package space

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/tuples"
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
//
// It has the effect of shared.Unknown, and either serves for spaces, maps and queues.
type Unknown struct{ fields codec.UnknownFields }

func (u *Unknown) unknownFields() codec.UnknownFields { return u.fields }

// An entryCodec converts between values and the JSON of entries.
type entryCodec[T any] struct {
	space   string
	values  codec.Of[T]
	buffers *sync.Pool // of *[]byte
	err     error      // why T cannot be used
}

func newEntryCodec[T any](space string) entryCodec[T] {
	c := entryCodec[T]{space: space, values: codec.ForEntries[T](), buffers: &sync.Pool{New: func() any { return new([]byte) }}}

	t := reflect.TypeFor[T]()
	embedsUnknown := reflect.PointerTo(indirect(t)).Implements(reflect.TypeFor[interface{ unknownFields() codec.UnknownFields }]())
	if embedsUnknown && !embedsUnknownItself(t) {
		c.err = fmt.Errorf("%w: the type of space %q must be a struct that embeds space.Unknown itself, without pointers; it is %v", shared.ErrInvalid, space, t)
	}
	return c
}

func embedsUnknownItself(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	f, _ := t.FieldByName("Unknown")
	return len(f.Index) == 1 && f.Type == reflect.TypeFor[Unknown]()
}

// unknownOf returns the JSON of an entry if it has fields that T lacks, and otherwise "".
func (c *entryCodec[T]) unknownOf(data []byte) string {
	if c.values.KnowsAllJSON(data) {
		return ""
	}
	return string(data)
}

// append appends the JSON of a value. unknown is the result of unknownOf for the entry that the value replaces, or "".
func (c *entryCodec[T]) append(b []byte, v T, unknown string) ([]byte, error) {
	if c.err != nil {
		return nil, c.err
	}

	start := len(b)
	b, err := c.values.Append(b, v)
	switch {
	case err != nil:
	case len(b) > start && b[start] == codec.TagJSON:
		b = append(b[:start], b[start+1:]...)
	case len(b) > start && b[start] == codec.TagBinary: // a reader of T would expect that form, and patterns need JSON
		err = fmt.Errorf("%T encodes itself as binary data, and an entry is JSON: make it a field of a struct", v)
	default: // a string, bytes or nothing, which the codec has shorter forms for
		b, err = c.appendJSON(b[:start], v)
	}
	if err == nil && unknown != "" {
		var kept []byte
		kept, err = c.values.Keep(b[start:], []byte(unknown))
		b = append(b[:start], kept...)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: an entry of space %q: %w", shared.ErrInvalid, c.space, err)
	}
	return b, nil
}

// appendJSON is not inlined, so that only its own copy of v escapes to the heap.
//
//go:noinline
func (c *entryCodec[T]) appendJSON(b []byte, v T) ([]byte, error) {
	data, err := c.values.JSON(v)
	return append(b, data...), err
}

// decodeTaken returns the value of an entry that leaves the space. T must take all of it.
func (c *entryCodec[T]) decodeTaken(r tuples.Record) (T, error) {
	return c.read(r, (*codec.Change).Refusal)
}

// decode returns the value of an entry that stays in the space, with the fields that T lacks.
func (c *entryCodec[T]) decode(r tuples.Record) (T, error) {
	return c.read(r, (*codec.Change).RefusalIfKept)
}

func (c *entryCodec[T]) read(r tuples.Record, refusal func(*codec.Change) error) (T, error) {
	payload := c.buffers.Get().(*[]byte)
	*payload = append(append((*payload)[:0], codec.TagJSON), r.Data...)
	v, change := c.values.Read(*payload)
	c.buffers.Put(payload)

	if err := refusal(change); err != nil {
		var zero T
		return zero, fmt.Errorf("%w: entry %d of space %q does not fit the type; it stays there: %w", shared.ErrInvalid, r.ID, c.space, err)
	}
	return v, nil
}
