package runtime

// This file lets a copy of a server tell its build from others, and deal with what only those have.

import (
	"internal/abi"
	"unsafe"
)

// DGIsCode reports whether p points into a function.
func DGIsCode(p unsafe.Pointer) bool { return findfunc(uintptr(p)).valid() }

// DGDigestOfImage differs between builds that differ in their code or their types. Go's build ID may be empty.
func DGDigestOfImage() (digest uint64) {
	image := &firstmoduledata
	for _, part := range [...][2]uintptr{{image.text, image.etext}, {image.types, image.etypes}} {
		for at := part[0]; at+8 <= part[1]; at += 8 {
			digest = (digest ^ digest>>29 ^ *(*uint64)(add(nil, at))) * 0x9e3779b97f4a7c15
		}
	}
	return digest
}

// DGHashProbe is the same in processes that have the same hash function.
func DGHashProbe() uint64 { return uint64(stringHash("a text of more than sixteen bytes", 1)) }

// DGNewItab returns a method table in which all methods have the same code.
func DGNewItab(inter *abi.InterfaceType, t *abi.Type, code uintptr) *abi.ITab {
	table := (*abi.ITab)(persistentalloc(unsafe.Sizeof(abi.ITab{})+8*uintptr(len(inter.Methods)), 0, &memstats.other_sys))
	table.Inter, table.Type, table.Hash = inter, t, t.Hash
	for i := range inter.Methods {
		unsafe.Slice(&table.Fun[0], len(inter.Methods))[i] = code
	}
	return table
}

// dgPanicOfDroppedMethod is called in place of a method that the linker has left out.
func dgPanicOfDroppedMethod() {
	if DGIsCopy {
		panic(plainError("distgear: another build has stored this value in an interface. This build never puts its type into one, so the linker has left out its methods"))
	}
}
