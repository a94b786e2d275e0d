package reflectdata

// This file finds the linked types: structs whose fields lead to more of their kind. An object of
// such a type may be hollow until the program follows a pointer to it; see runtime/distgear_hollow.go.

import (
	"internal/abi"
	"strings"
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
)

// dgLinkedFlag marks the description of a linked type. The runtime has the same constant.
const dgLinkedFlag abi.TFlag = 1 << 7

var (
	dgLinkedTypes sync.Map // *types.Type to bool
	dgConversions sync.Map // a set of ir.Node
)

// dgTypeFlags marks a type as linked only if all code that can use it checks its pointers. That of the
// standard library does not, and generic code may not see the links of a generic type.
func dgTypeFlags(t *types.Type) (flags abi.TFlag) {
	if sym := t.Sym(); sym != nil && sym.Pkg == types.LocalPkg && !strings.Contains(sym.Name, "[") && dgIsLinked(t) {
		flags |= dgLinkedFlag
	}
	if dgPassesWrites(t) {
		flags |= dgPassesWritesFlag
	}
	return flags
}

// DGPointsToLinked reports whether a pointer of the type must be checked before it is followed.
func DGPointsToLinked(t *types.Type) bool { return t != nil && t.IsPtr() && dgIsLinked(t.Elem()) }

func dgIsLinked(t *types.Type) bool {
	if base.Flag.Std || !t.IsStruct() {
		return false
	}
	linked, known := dgLinkedTypes.Load(t)
	if !known {
		linked = dgLeadsTo(t, t.Underlying(), map[*types.Type]bool{})
		dgLinkedTypes.Store(t, linked)
	}
	return linked.(bool)
}

// dgLeadsTo goes by structure, not by name, so that it holds for the shapes in generic code too.
func dgLeadsTo(t, goal *types.Type, visited map[*types.Type]bool) bool {
	if visited[t] {
		return false
	}
	visited[t] = true

	switch t.Kind() {
	case types.TPTR:
		return t.Elem().IsStruct() && types.IdenticalIgnoreTags(t.Elem().Underlying(), goal) || dgLeadsTo(t.Elem(), goal, visited)
	case types.TSLICE, types.TARRAY:
		return dgLeadsTo(t.Elem(), goal, visited)
	case types.TMAP:
		return dgLeadsTo(t.Key(), goal, visited) || dgLeadsTo(t.Elem(), goal, visited)
	case types.TSTRUCT:
		for _, field := range t.Fields() {
			if dgLeadsTo(field.Type, goal, visited) {
				return true
			}
		}
	}
	return false
}

// DGNoteConversions notes where the source gives another type to a pointer that may lead to a
// hollow object. Later the compiler adds conversions of its own, which need no check.
func DGNoteConversions(fn *ir.Func) {
	if base.Flag.Std {
		return
	}
	ir.VisitList(fn.Body, func(n ir.Node) {
		if slice, ok := n.(*ir.BinaryExpr); ok && n.Op() == ir.OUNSAFESLICE && DGPointsToLinked(slice.X.Type()) {
			slice.X = typecheck.ConvNop(slice.X, types.Types[types.TUNSAFEPTR]) // which is visited next
		}
		if n.Op() != ir.OCONVNOP || !n.Type().IsPtr() && !n.Type().IsUnsafePtr() {
			return
		}
		from := n.(*ir.ConvExpr).X.Type()
		if from.IsUnsafePtr() && n.Type().IsPtr() || DGPointsToLinked(from) && !DGPointsToLinked(n.Type()) {
			dgConversions.Store(n, nil)
		}
	})
}

// DGIsNotedConversion reports whether DGNoteConversions has noted n.
func DGIsNotedConversion(n ir.Node) bool {
	if n.Op() != ir.OCONVNOP {
		return false
	}
	_, noted := dgConversions.Load(n)
	return noted
}
