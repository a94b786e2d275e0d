package codec

import (
	"reflect"
	"unsafe"

	"github.com/distgear/distgear/internal/base/userjson"
)

// Clone returns a copy of v that can be modified like one that has arrived from another node. Unlike
// encoding and decoding, it never fails and loses nothing: what could not travel is shared with v.
// That is the targets of unexported fields, interfaces with methods, and pointers to structs that have
// a lock, a function, a channel or no exported field. Such structs are used by their identity.
func (o Of[T]) Clone(v T) T {
	if ti := o.lookup(); ti.copies || ti.fault != nil {
		return v
	}
	return cloneHeap(v)
}

// cloneHeap is separate from Clone so that only its own copy of v escapes to the heap.
//
//go:noinline
func cloneHeap[T any](v T) T {
	var c cloner
	c.detach(reflect.ValueOf(&v).Elem(), 0)
	return v
}

// A cloner makes one copy.
type cloner struct {
	copied map[reference]reflect.Value // ends cycles
}

// A reference identifies a pointer, a map or a slice.
type reference struct {
	typ    reflect.Type
	target unsafe.Pointer
	length int
}

// untrackedDepth is the depth down to which a cloner notes no references. Most values are flatter,
// and need no table.
const untrackedDepth = 8

// detach replaces what the settable value v refers to by copies.
func (c *cloner) detach(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if !v.IsNil() {
			c.detachReference(v, depth+1)
		}
	case reflect.Interface:
		if !v.IsNil() && (v.NumMethod() == 0 || casesOf(v.Type()) != nil) {
			v.Set(c.copyOf(v.Elem(), depth))
		}
	case reflect.Array:
		c.detachElements(v, depth)
	case reflect.Struct:
		if !typeInfoOf(v.Type()).copies && !copyByMethods(v) {
			c.detachFields(v, depth)
		}
	}
}

func (c *cloner) copyOf(v reflect.Value, depth int) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	c.detach(copied, depth)
	return copied
}

func (c *cloner) detachReference(v reflect.Value, depth int) {
	t := v.Type()
	ref := reference{typ: t, target: v.UnsafePointer()}
	if t.Kind() == reflect.Slice {
		ref.length = v.Len()
	}
	if copied, ok := c.copied[ref]; ok {
		v.Set(copied)
		return
	}

	switch {
	case t.Kind() == reflect.Map:
		copied := c.note(ref, reflect.MakeMapWithSize(t, v.Len()), depth)
		for entry := v.MapRange(); entry.Next(); {
			copied.SetMapIndex(entry.Key(), c.copyOf(entry.Value(), depth))
		}
		v.Set(copied)
	case t.Kind() == reflect.Slice:
		copied := c.note(ref, reflect.MakeSlice(t, v.Len(), v.Len()), depth)
		reflect.Copy(copied, v)
		c.detachElements(copied, depth)
		v.Set(copied)
	case !hasIdentity(t.Elem()):
		copied := c.note(ref, reflect.New(t.Elem()), depth)
		copied.Elem().Set(v.Elem())
		c.detach(copied.Elem(), depth)
		v.Set(copied)
	}
}

// note records the copy of a reference, and returns the copy.
func (c *cloner) note(ref reference, copied reflect.Value, depth int) reflect.Value {
	// A cycle is built of pointers nearly always, and must close where it does in the original.
	if ref.typ.Kind() == reflect.Pointer || depth > untrackedDepth {
		if c.copied == nil {
			c.copied = map[reference]reflect.Value{}
		}
		c.copied[ref] = copied
	}
	return copied
}

func (c *cloner) detachElements(v reflect.Value, depth int) {
	if typeInfoOf(v.Type().Elem()).copies {
		return
	}
	for i := range v.Len() {
		c.detach(v.Index(i), depth)
	}
}

func (c *cloner) detachFields(v reflect.Value, depth int) {
	for i := range v.NumField() {
		switch f, value := v.Type().Field(i), v.Field(i); {
		case f.Tag.Get("json") == "-":
		case value.CanSet():
			c.detach(value, depth)
		case f.Anonymous && f.Type.Kind() == reflect.Struct: // its exported fields travel
			c.detachFields(value, depth)
		}
	}
}

// hasIdentity reports whether t is a struct that must not be copied, or of which a copy is of no use.
func hasIdentity(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}

	for f := range t.Fields() {
		isLock := f.Type.Kind() == reflect.Struct && (f.Type.PkgPath() == "sync" || f.Type.PkgPath() == "sync/atomic")
		if isLock || neverEncodes(f.Type) && f.Type.Kind() != reflect.UnsafePointer && f.Tag.Get("json") != "-" {
			return true
		}
	}
	return typeInfoOf(t).fault != nil
}

// copyByMethods replaces a struct that keeps its data in unexported fields, such as a big.Int, by what
// its own methods decode. It reports whether it did.
func copyByMethods(v reflect.Value) bool {
	ti := typeInfoOf(v.Type())
	if ti.known != nil || !hasUnexportedField(v.Type()) {
		return false
	}

	data, err := ti.marshal(v.Addr().Interface())
	if err != nil {
		return false
	}
	if !userjson.Unmarshals(reflect.PointerTo(v.Type())) {
		return false
	}

	decoded := reflect.New(v.Type())
	if ti.decodeDeep(append([]byte{TagJSON}, data...), decoded.Interface()) != nil {
		return false
	}
	v.Set(decoded.Elem())
	return true
}

func hasUnexportedField(t reflect.Type) bool {
	for f := range t.Fields() {
		if !f.IsExported() {
			return true
		}
	}
	return false
}
