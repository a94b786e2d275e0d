// Package typeinfo answers the questions about Go's types that both forms of objects ask.
package typeinfo

import (
	"internal/abi"
	"internal/stringslite"
	"runtime"
)

// QualifiedName returns the package's path and the name of a type, without type arguments.
func QualifiedName(t *abi.Type) string {
	text, pkg := runtime.DGTypeName(t)
	if pkg == "" {
		return ""
	}
	text, _, _ = stringslite.Cut(text, "[")
	_, name, _ := stringslite.Cut(text, ".")
	return pkg + "." + name
}

// IsNumberOrBool reports whether the values of a kind are plain bytes.
func IsNumberOrBool(kind abi.Kind) bool { return abi.Bool <= kind && kind <= abi.Complex128 }

// IsClosure reports whether a type looks like those that the compiler declares for closures.
func IsClosure(t *abi.Type) bool {
	if t.Kind() != abi.Struct || t.HasName() || t.Size() == 0 {
		return false
	}
	first := t.StructType().Fields[0]
	return first.Name.Name() == "F" && first.Typ.Kind() == abi.Uintptr
}

// FieldAt returns the index of the field that has a byte of a struct, or -1.
func FieldAt(t *abi.Type, offset uintptr) int {
	for i, f := range t.StructType().Fields {
		if offset-f.Offset < f.Typ.Size() {
			return i
		}
	}
	return -1
}

// IsDescription reports whether the values of a type begin with the description of a type, as those of package
// reflect do.
func IsDescription(t *abi.Type) bool {
	if QualifiedName(t) == "internal/abi.Type" {
		return true
	}
	if t.Kind() != abi.Struct {
		return false
	}

	for _, f := range t.StructType().Fields {
		if f.Typ.Size() > 0 {
			return IsDescription(f.Typ)
		}
	}
	return false
}

// A LockKind says which of the locks of package sync a type is.
type LockKind uint8

// The kinds of locks.
const (
	NoLock LockKind = iota
	Mutex
	RWMutex
)

// LockKindOf returns NoLock for any other type.
func LockKindOf(t *abi.Type) LockKind {
	switch QualifiedName(t) {
	case "sync.Mutex":
		return Mutex
	case "sync.RWMutex":
		return RWMutex
	}
	return NoLock
}

// IsOpaquePointer reports whether a type is a pointer to an incomplete type of C. Go cannot follow it, and keeps it as a
// number: on the stack and in an interface nothing shows that it is an address.
func IsOpaquePointer(t *abi.Type) bool {
	return !t.Pointers() && t.Kind() == abi.Pointer && t.Elem().Size() == 0
}
