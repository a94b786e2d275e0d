package reflectdata

// This file finds where a program may take an address for the identity of an object; see
// runtime/distgear_addresses.go.

import (
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
)

var dgExposures sync.Map // a set of ir.Node

// DGNoteExposures notes a function's conversions of pointers to uintptr. It leaves out those that codecs and
// system calls make all the time: of a place in a buffer, to compute another address, or to test for overlap.
func DGNoteExposures(fn *ir.Func) {
	if base.Flag.Std || fn.Pragma&ir.Nosplit != 0 {
		return
	}
	ir.VisitList(fn.Body, func(parent ir.Node) {
		switch parent.Op() {
		case ir.OADD, ir.OSUB, ir.OAND, ir.OANDNOT, ir.OLT, ir.OLE, ir.OGT, ir.OGE:
			return
		}
		ir.DoChildren(parent, func(n ir.Node) bool {
			if n.Op() == ir.OCONVNOP && n.Type().IsUintptr() && dgMayIdentifyObject(n.(*ir.ConvExpr).X) {
				dgExposures.Store(n, nil)
			}
			return false
		})
	})
}

// dgMayIdentifyObject reports whether n is an unsafe.Pointer that a call returns, or that is converted from a
// pointer to more than a byte.
func dgMayIdentifyObject(n ir.Node) bool {
	if !n.Type().IsUnsafePtr() {
		return false
	}
	if n.Op() != ir.OCONVNOP {
		return n.Op() == ir.OCALLFUNC
	}
	from := n.(*ir.ConvExpr).X.Type()
	return from.IsPtr() && (from.HasShape() || !from.Elem().IsInteger() || from.Elem().Size() > 1)
}

// DGIsExposure reports whether DGNoteExposures has noted n.
func DGIsExposure(n ir.Node) bool {
	if n.Op() != ir.OCONVNOP {
		return false
	}
	_, noted := dgExposures.Load(n)
	return noted
}
