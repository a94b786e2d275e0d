package broker

import (
	"reflect"
	"sync"
)

// private is a struct of another package. The zero value has no fields.
type private struct{ value reflect.Value }

// privateOf returns the struct that pointer points to, if any.
func privateOf(pointer reflect.Value) private {
	if pointer.Kind() != reflect.Pointer || pointer.Elem().Kind() != reflect.Struct {
		return private{}
	}
	return private{pointer.Elem()}
}

// field returns a field as if it were exported, or the zero Value.
func (p private) field(name string) reflect.Value {
	if p.value.IsValid() {
		if f := p.value.FieldByName(name); f.IsValid() {
			return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
		}
	}
	return reflect.Value{}
}

// read calls f under the struct's read lock, or not at all if there is no such lock.
func (p private) read(f func()) {
	if mu := fieldOf[sync.RWMutex](p, "mu"); mu != nil {
		mu.RLock()
		defer mu.RUnlock()
		f()
	}
}

// fieldOf returns the address of a field, or nil if p has none of that name and type.
func fieldOf[T any](p private, name string) (address *T) {
	if f := p.field(name); f.IsValid() {
		address, _ = reflect.TypeAssert[*T](f.Addr())
	}
	return address
}
