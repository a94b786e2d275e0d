package copies

// This file deals with pointers to parts of a copy's image that no variable names.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// lastingTarget returns what to store for a pointer into the image: p, or a copy that means the same in every build.
func lastingTarget(p unsafe.Pointer, leaf *part) unsafe.Pointer {
	if image.VariableAt(p) != nil || symbols.variableOf[p] != "" || runtime.DGIsCode(p) {
		return p
	}

	switch target := leaf.target; {
	case target == nil && isFunctionValue(p): // as in a reflect.Value, and so in the Funcs of a template
		return clone(funcValueType, p, 1)
	case target != nil && isEmbedded(target):
		if symbols.constants[p] == nil {
			symbols.constants[p] = clone(target, p, 1)
		}
		return symbols.constants[p]
	}
	return p
}

// isFunctionValue reports whether p is what a variable holds for a function without variables.
func isFunctionValue(p unsafe.Pointer) bool {
	return uintptr(p)%wordSize == 0 && runtime.DGImageRest(p) >= wordSize && symbols.functionOf[*(*unsafe.Pointer)(p)] != ""
}

// isEmbedded reports whether a type is that of a file in an embed.FS, or of the list of those. Neither ever changes.
func isEmbedded(t *abi.Type) bool {
	if t.Kind() == abi.Slice {
		t = t.Elem()
	}
	return typeinfo.QualifiedName(t) == "embed.file"
}

// warnOfBinding reports the store of something that only this build can read.
func warnOfBinding(what string) {
	warnOnce(image.DescribeCaller() + " stores " + what + ", which means nothing to any other build, so the next will be refused " +
		"until it drops that; keep it out of the state; if no other copy uses the field from which it is reachable, list that in own: and in dropped:")
}

// describeLibraryValue is for warnOfBinding. target is nil for an unsafe.Pointer.
func describeLibraryValue(target *abi.Type) string {
	if target == nil {
		return "an unsafe.Pointer or a reflect.Value that points into this build's own data"
	}
	return "a pointer to a " + nameInBuild(target) + " in this build's own data"
}
