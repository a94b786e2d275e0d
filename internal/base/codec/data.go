package codec

import (
	"reflect"
	"sync"
	"time"
)

// This file says what counts as the data of a value. The state of locks, the caches of protobuf messages, a time's zone
// and monotonic reading, and the difference between nil and empty do not.

// holdsData reports whether v has more data than its zero value.
func holdsData(v reflect.Value) bool {
	switch t := v.Type(); {
	case isSyncType(t):
		return false
	case t.Kind() == reflect.Interface:
		return !v.IsNil() && !isSyncType(v.Elem().Type())
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Map:
		return v.Len() > 0
	case t == syncMapType:
		return hasEntries(v)
	case t == timeType:
		return !v.Field(0).IsZero() || !v.Field(1).IsZero() // the third is the zone
	case t.Kind() != reflect.Struct:
		return !v.IsZero()
	}

	for f, field := range v.Fields() {
		if mayHoldData(v.Type(), f) && holdsData(field) {
			return true
		}
	}
	return false
}

// hasEntries reports whether a sync.Map has entries. In doubt it has.
func hasEntries(v reflect.Value) (found bool) {
	if !v.CanAddr() {
		return !v.IsZero()
	}
	for range (*sync.Map)(v.Addr().UnsafePointer()).Range {
		return true
	}
	return false
}

// sameData reports whether two values of one type have the same data. Fields with the tag "-" count only with exact.
// Neither value may come from an unexported field.
func sameData(a, b reflect.Value, exact bool, depth int) bool {
	if depth++; depth > maxDepth {
		return false
	}

	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		if a.IsNil() || b.IsNil() {
			return holdsData(a) == holdsData(b)
		}
		return a.Elem().Type() == b.Elem().Type() && sameData(a.Elem(), b.Elem(), exact, depth)
	case reflect.Slice, reflect.Array:
		same := a.Len() == b.Len()
		for i := 0; same && i < a.Len(); i++ {
			same = sameData(a.Index(i), b.Index(i), exact, depth)
		}
		return same
	case reflect.Map:
		same := a.Len() == b.Len()
		for entry := a.MapRange(); same && entry.Next(); {
			other := b.MapIndex(entry.Key())
			same = other.IsValid() && sameData(entry.Value(), other, exact, depth)
		}
		return same
	case reflect.Struct:
		return sameFields(addressable(a), addressable(b), exact, depth)
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	}
	return a.Equal(b)
}

func sameFields(a, b reflect.Value, exact bool, depth int) bool {
	if at, ok := reflect.TypeAssert[time.Time](a); ok {
		other, _ := reflect.TypeAssert[time.Time](b)
		return at.Equal(other)
	}

	for f := range a.Type().Fields() {
		// NewAt makes an unexported field readable.
		x := reflect.NewAt(f.Type, a.Field(f.Index[0]).Addr().UnsafePointer()).Elem()
		y := reflect.NewAt(f.Type, b.Field(f.Index[0]).Addr().UnsafePointer()).Elem()
		if mayHoldData(a.Type(), f) && (exact || !isDeclaredUnsent(f)) && !sameData(x, y, exact, depth) {
			return false
		}
	}
	return true
}

// addressable returns v, or a copy if v has no address.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}
