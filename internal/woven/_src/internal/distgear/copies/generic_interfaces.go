package copies

// This file finds the method table for an interface that a closure of generic code has captured.
//
// The type of such a variable is only a shape, with the methods of no real type. Its table is that of the interface
// for which the shape stands, and Go compares tables by their addresses.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

func nameOfMethods(shape, t *abi.Type) string { return storedName(shape) + " of " + storedName(t) }

// noteMethods tells other copies which interface a shape stands for, when it holds a value of some type.
func noteMethods(shape *abi.Type, table *abi.ITab) {
	key := [2]unsafe.Pointer{unsafe.Pointer(shape), unsafe.Pointer(table)}
	if typeIndex.notedTables[key] {
		return
	}
	typeIndex.notedTables[key] = true

	name, actual := nameOfMethods(shape, table.Type), storedName(&table.Inter.Type)
	publish(catalogue.OfMethods.Note(name, actual).Entry())
	if first, _ := names.Noted(catalogue.OfMethods, name); first != actual {
		warnOnce(image.DescribeCaller() + " stores a closure of generic code with a " + storedName(table.Type) + " in a " + actual +
			". Other copies take that for a " + first + ", so == does not find it equal there")
	}
}

// interfaceBehind returns the interface whose table a variable has for values of a type.
func interfaceBehind(static, t *abi.Type) *abi.Type {
	if !layoutOf(static).isShape {
		return static
	}
	if name, _ := names.Noted(catalogue.OfMethods, nameOfMethods(static, t)); name != "" {
		if noted := typeByName(name); noted != nil && noted.Kind() == abi.Interface && noted.NumMethod() == static.NumMethod() {
			return noted
		}
	}

	// The first release has noted nothing. A type seldom implements two instances of one interface.
	for _, other := range typeIndex.all {
		isInstance := other.Kind() == abi.Interface && other.HasName() && typeinfo.QualifiedName(other) == typeinfo.QualifiedName(static) && !layoutOf(other).isShape
		if isInstance && runtime.DGImplements(t, other) {
			return other
		}
	}
	return static
}
