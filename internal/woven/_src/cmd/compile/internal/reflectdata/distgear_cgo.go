package reflectdata

// This file finds what concerns C in a package, beside its calls; see runtime/distgear_cgo.go.

import (
	"slices"
	"strings"
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

var (
	dgOpaqueConversions sync.Map // a set of ir.Node
	dgOpaqueHolders     sync.Map // a set of *obj.LSym: the functions whose frames may have a pointer to an incomplete type
)

// referencesOfC says whether the package uses cgo. The table itself stands for the package.
func referencesOfC(table *obj.LSym) []reference {
	if !slices.ContainsFunc(typecheck.Target.Imports, func(p *types.Pkg) bool { return p.Path == "runtime/cgo" }) {
		return nil
	}
	return []reference{{referenceC, table}}
}

// isBorrowedByCgo recognises the symbols that cgo declares as variables of a package: those of C, which have no
// package in their names, and one of the runtime.
func isBorrowedByCgo(name string) bool {
	return !strings.Contains(name, ".") || name == "runtime.cgoAlwaysFalse"
}

// DGNoteOpaqueConversions notes where a function converts a pointer to an incomplete type of C into one that Go can
// follow, or back, and whether it has such a pointer at all.
func DGNoteOpaqueConversions(fn *ir.Func) {
	if base.Flag.Std {
		return
	}

	isPointer := func(t *types.Type) bool { return t.IsPtr() || t.IsUnsafePtr() }
	ir.VisitList(fn.Body, func(n ir.Node) {
		if DGHoldsOpaque(n.Type()) {
			dgOpaqueHolders.Store(fn.LSym, nil)
		}
		if n.Op() != ir.OCONVNOP {
			return
		}
		if from, to := n.(*ir.ConvExpr).X.Type(), n.Type(); isPointer(from) && isPointer(to) && isOpaque(from) != isOpaque(to) {
			dgOpaqueConversions.Store(n, nil)
		}
	})
}

func isOpaque(t *types.Type) bool { return t.IsPtr() && t.Elem().NotInHeap() }

// DGHoldsOpaque reports whether a value of the program contains a pointer to an incomplete type of C. t may be nil.
func DGHoldsOpaque(t *types.Type) bool {
	switch {
	case t == nil || base.Flag.Std:
		return false
	case t.IsStruct():
		return slices.ContainsFunc(t.Fields(), func(f *types.Field) bool { return DGHoldsOpaque(f.Type) })
	case t.IsArray():
		return DGHoldsOpaque(t.Elem())
	}
	return isOpaque(t)
}

// referencesOfOpaque begins the references of a function. The function itself stands for its frame.
func referencesOfOpaque(function *obj.LSym) []reference {
	if _, holds := dgOpaqueHolders.Load(function); !holds {
		return nil
	}
	return []reference{{referenceC, function}}
}

// DGIsOpaqueConversion reports whether DGNoteOpaqueConversions has noted n.
func DGIsOpaqueConversion(n ir.Node) bool {
	if n.Op() != ir.OCONVNOP {
		return false
	}
	_, noted := dgOpaqueConversions.Load(n)
	return noted
}
