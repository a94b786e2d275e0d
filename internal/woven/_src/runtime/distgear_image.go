package runtime

// This file describes the program's image, which lies at the same addresses in every process.

import (
	"internal/abi"
	"unsafe"
)

// DGPackage is the table that the compiler writes for a package. Its variables and references
// follow it. What the linker has dropped has the address of unreachableMethod.
type DGPackage struct{ ofProgram, variables, references uintptr }

// DGVariable is a package-level variable, or an object that the compiler laid out for one.
type DGVariable struct {
	Address unsafe.Pointer
	Size    uintptr
	Type    *abi.Type // nil for bytes
	Name    string
}

// DGReference is a function of the program, or something that the last such function names.
type DGReference struct {
	Kind    uintptr
	Address unsafe.Pointer
}

// The kinds of references.
const (
	DGReferenceFrom = iota
	DGReferenceTo   // a function, a function value or a variable

	// These precede the first function of a package.
	DGReferenceNamedByAssembly // a variable
	DGReferenceUnseen          // code that does what no barrier can watch; its reason follows
	DGReferenceText            // text with a final zero byte

	// So do these, and the name of each follows.
	DGReferenceRoot       // the type of a pointer to a root
	DGReferencePointer    // a variable of the standard library
	DGReferenceInterface  // likewise
	DGReferenceFunction   // code that is used as a value; the name has its signature and its variables
	DGReferenceDictionary // the type arguments of generic code, or a table of package unicode
	DGReferenceType       // of a closure, without a name; or a local one, with Go's name, "=" and the lasting one
	DGReferenceConstants  // the package; in place of a name, the text for catalogue.ParseConstants
	DGReferenceLocals     // a function with a loop that waits; then for each variable that outlasts a turn, a line with offset, size, name and declarer

	// This one has no name. It comes first in a package that uses cgo, and first in a function that has a pointer to an
	// incomplete type of C.
	DGReferenceC
)

// IsOfProgram reports whether the package is none of the standard library.
func (p *DGPackage) IsOfProgram() bool { return p.ofProgram != 0 }

// Variables returns the shared variables of the package.
func (p *DGPackage) Variables() []DGVariable {
	return unsafe.Slice((*DGVariable)(add(unsafe.Pointer(p), unsafe.Sizeof(*p))), p.variables)
}

// References returns what the code of the package names.
func (p *DGPackage) References() []DGReference {
	offset := unsafe.Sizeof(*p) + p.variables*unsafe.Sizeof(DGVariable{})
	return unsafe.Slice((*DGReference)(add(unsafe.Pointer(p), offset)), p.references)
}

// Text returns the text of a DGReferenceText.
func (r DGReference) Text() string { return gostringnocopy((*byte)(r.Address)) }

// DGDropped reports whether an address in a table stands for something that was not linked.
func DGDropped(p unsafe.Pointer) bool {
	return p == nil || uintptr(p) == abi.FuncPCABIInternal(unreachableMethod)
}

// dgTakeTable removes the table from the start of a package's init functions, if it has one.
func dgTakeTable(task *initTask) *DGPackage {
	first := (*uintptr)(add(unsafe.Pointer(task), unsafe.Sizeof(*task)))
	if findfunc(*first).valid() {
		return nil
	}
	table := *(**DGPackage)(unsafe.Pointer(first))
	*first = abi.FuncPCABIInternal(dgNothing)
	return table
}

func dgNothing() {}

// DGInImage reports whether p points to code, constants or Go's variables.
func DGInImage(p unsafe.Pointer) bool { return DGImageRest(p) > 0 }

// DGImageRest returns the number of bytes from p to the end of the image, or 0 if p is outside it.
func DGImageRest(p unsafe.Pointer) uintptr {
	image := &firstmoduledata
	if uintptr(p) < min(image.text, image.types) || uintptr(p) > image.end || DGUsesC && dgIsVariableOfC(uintptr(p)) {
		return 0
	}
	return image.end + 1 - uintptr(p)
}

// DGEachStaticPointer calls visit for every word of a package-level variable that is a pointer.
func DGEachStaticPointer(visit func(word *unsafe.Pointer)) {
	segment := func(start uintptr, pointers bitvector) {
		for i := range uintptr(pointers.n) {
			if pointers.ptrbit(i) != 0 {
				visit((*unsafe.Pointer)(add(nil, start+8*i)))
			}
		}
	}
	segment(firstmoduledata.data, firstmoduledata.gcdatamask)
	segment(firstmoduledata.bss, firstmoduledata.gcbssmask)
}

// DGTypeName returns a type as Go prints it, and the path of its package if it has a name.
func DGTypeName(t *abi.Type) (text, pkg string) {
	if t.HasName() {
		pkg = toRType(t).pkgpath()
	}
	return toRType(t).string(), pkg
}

// DGItab returns the method table of a type for an interface.
func DGItab(inter *abi.InterfaceType, t *abi.Type) *abi.ITab { return getitab(inter, t, false) }

// DGUnwrap returns the function that the wrapper of a go statement calls, or else code.
func DGUnwrap(code uintptr) uintptr { return startPCForTrace(code) }

// DGImplements reports whether a type has the methods of an interface.
func DGImplements(t, inter *abi.Type) bool { return getitab(inter.InterfaceType(), t, true) != nil }
