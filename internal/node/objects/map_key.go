package objects

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger"
)

// keyRules say which keys of a type a map accepts. They refuse keys that would not be found again after they
// were decoded.
//
// All nodes must agree on which keys are valid, because one node reads what another has stored. Comparing the
// decoded key with the original is not enough for that: equal times decode to different Go values, since a
// time points to its location, and each node has its own. Therefore keys are compared, and kept in the near
// cache, in a canonical form.
type keyRules struct {
	err error // why the type cannot be that of keys, or nil

	roundTrips bool // every key decodes to itself, so that it need not be checked
	hasForms   bool // different values may stand for the same key; see keyCodec.canonical
	hasTimes   bool // the type contains times

	// zones has the locations of canonical times, by their offsets from UTC.
	zones *sync.Map // int → *time.Location
}

// newKeyRules returns the rules for keys of type t. fault is the result of codec.Of.EncodeFault.
func newKeyRules(t reflect.Type, fault error) keyRules {
	var r keyRules
	if bad := invalidPart(t, true); bad != nil {
		r.err = fmt.Errorf("%w: %v cannot be the key of a map: it has %v in it", ErrInvalid, t, bad)
	} else if fault != nil {
		r.err = fmt.Errorf("%w: key: %w", ErrInvalid, fault)
	}

	k := t.Kind()
	isSimple := k == reflect.String || k == reflect.Bool || k >= reflect.Int && k <= reflect.Uintptr
	isBuiltIn := t.PkgPath() == "" // other types may encode themselves in their own way
	r.roundTrips = isSimple && isBuiltIn

	r.hasTimes = hasPart(t, isTime)
	r.hasForms = r.hasTimes || hasPart(t, isFloat)
	if r.hasTimes {
		r.zones = &sync.Map{}
	}
	return r
}

var timeType = reflect.TypeFor[time.Time]()

// isTime reports whether t is time.Time, or a type that is defined as time.Time.
func isTime(t reflect.Type) bool { return t.Kind() == reflect.Struct && t.ConvertibleTo(timeType) }

func isFloat(t reflect.Type) bool { return t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64 }

// invalidPart returns a type in t that keys must not have, or nil. These are interfaces, since two keys could
// not always be compared, and pointers and channels in exported fields.
func invalidPart(t reflect.Type, exported bool) reflect.Type {
	switch t.Kind() {
	case reflect.Interface:
		return t
	case reflect.Pointer, reflect.Chan, reflect.UnsafePointer:
		if exported {
			return t
		}
	case reflect.Array:
		return invalidPart(t.Elem(), exported)
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if bad := invalidPart(f.Type, exported && f.IsExported()); bad != nil {
				return bad
			}
		}
	default:
	}
	return nil
}

// hasPart reports whether is returns true for t or for a type in t. Times count as having no parts.
func hasPart(t reflect.Type, is func(reflect.Type) bool) bool {
	switch {
	case is(t):
		return true
	case isTime(t):
		return false
	case t.Kind() == reflect.Array:
		return hasPart(t.Elem(), is)
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if hasPart(t.Field(i).Type, is) {
				return true
			}
		}
	}
	return false
}

// makeCanonical makes an addressable key, or a part of one, canonical.
func (r *keyRules) makeCanonical(v reflect.Value) {
	switch {
	case isTime(v.Type()):
		t := settable(v, timeType).Addr().Interface().(*time.Time)
		*t = r.canonicalTime(*t)
	case v.CanFloat():
		if v.Float() == 0 {
			settable(v, v.Type()).SetFloat(0)
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			r.makeCanonical(v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			r.makeCanonical(v.Field(i))
		}
	}
}

// settable returns v as a value of type t, which has the same layout, that can be set even if v is an
// unexported field. A type that encodes itself may have its time in such a field.
func settable(v reflect.Value, t reflect.Type) reflect.Value {
	return reflect.NewAt(t, v.Addr().UnsafePointer()).Elem()
}

func (r *keyRules) canonicalTime(t time.Time) time.Time {
	if hasMonotonicReading(t) {
		return t // keyCodec.append refuses it, because the reading means nothing to other processes
	}

	_, offset := t.Zone()
	if offset == 0 {
		return t.UTC()
	}
	zone, ok := r.zones.Load(offset)
	if !ok {
		zone, _ = r.zones.LoadOrStore(offset, time.FixedZone("", offset))
	}
	return t.In(zone.(*time.Location))
}

// hasMonotonicReading reports whether t has a reading of the monotonic clock.
func hasMonotonicReading(t time.Time) bool { return !identical(t, t.Round(0)) }

// identical compares two values as a Go map compares its keys. For times, this is not what their method Equal
// does.
func identical[T comparable](a, b T) bool { return a == b }

// changedError returns the error for a key that is another one after it was decoded.
func (r *keyRules) changedError(key, decoded any) error {
	if r.hasTimes && strings.Contains(fmt.Sprint(key), " m=") {
		return fmt.Errorf("%w: the key %v has a reading of the monotonic clock, which other nodes do not know: t.Round(0) is the time without it", ErrInvalid, key)
	}
	return fmt.Errorf("%w: the key %v is %v when it is decoded again", ErrInvalid, key, decoded)
}

// anyKeys is a keyCodec of any type. Its keys are canonical, and passed as key pointers; see MapCore.
type anyKeys interface {
	newPointer() any
	box(key any) any

	// find returns what a sync.Map has for the boxed key, or nil.
	find(in *sync.Map, key any) any

	// recode decodes a key, and encodes it again. If the payload does not decode, key is nil.
	recode(payload []byte) (key any, encoded []byte, err error)

	// hasUnknown reports whether the JSON of a key has fields that the type lacks.
	hasUnknown(text []byte) bool
}

// A keyCodec encodes the keys of a map, and applies their rules.
type keyCodec[K comparable] struct {
	codec codec.Of[K]
	rules keyRules
}

// canonical returns the one value that represents all values of a key: zeros are positive, and times with the
// same instant and the same offset from UTC have the same location.
//
// It is not inlined, so that only its own copy of the key escapes to the heap.
//
//go:noinline
func (c *keyCodec[K]) canonical(k K) K {
	c.rules.makeCanonical(reflect.ValueOf(&k).Elem())
	return k
}

// append appends the encoded key to dst.
func (c *keyCodec[K]) append(dst []byte, k K) ([]byte, error) {
	if c.rules.err != nil {
		return dst, c.rules.err
	}
	if c.rules.hasForms {
		k = c.canonical(k)
	}

	b, err := c.codec.Append(dst, k)
	if err != nil {
		return dst, fmt.Errorf("%w: key: %w", ErrInvalid, err)
	}
	encoded := b[len(dst):]

	if !c.rules.roundTrips {
		decoded, err := c.codec.New(encoded)
		if err != nil {
			return dst, fmt.Errorf("%w: a key does not decode again: %w", ErrInvalid, err)
		}
		if c.rules.hasForms {
			decoded = c.canonical(decoded)
		}
		if decoded != k {
			return dst, c.rules.changedError(k, decoded)
		}
	}

	if len(encoded) > ledger.MaxOpSize {
		return dst, fmt.Errorf("%w: a key of %d bytes", ErrInvalid, len(encoded))
	}
	return b, nil
}

// text returns the encoded key as the machine of an aloneMap has it. e is the entry of the key, or nil: the key
// of an existing entry need not be encoded again.
func (c *keyCodec[K]) text(k K, e *aloneEntry) (string, error) {
	if e != nil {
		return e.encodedKey, nil
	}

	var room [64]byte
	b, err := c.append(room[:0], k)
	return string(b), err
}

func (c *keyCodec[K]) newPointer() any { return new(K) }
func (c *keyCodec[K]) box(key any) any { return *key.(*K) }

func (c *keyCodec[K]) find(in *sync.Map, key any) any {
	found, _ := in.Load(*key.(*K))
	return found
}

func (c *keyCodec[K]) recode(payload []byte) (key any, encoded []byte, err error) {
	k, change := c.codec.Read(payload)
	if err := change.DecodeError(); err != nil {
		return nil, nil, err
	}

	if c.rules.hasForms {
		k = c.canonical(k)
	}
	encoded, err = c.append([]byte{}, k) // not nil, even if it stays empty; see NamedStep.encodedKey
	return &k, encoded, err
}

func (c *keyCodec[K]) hasUnknown(text []byte) bool { return c.codec.UnknownIn(text) != "" }
