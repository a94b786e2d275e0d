package ssagen

// This file shows the runtime what a call of C is given. runtime/distgear_cgo.go explains what the runtime does
// with that.

import (
	"slices"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
)

// dgAnnounceCallOfC is dgAnnounceCall for one of the functions by which cgo calls C.
func (s *state) dgAnnounceCallOfC(callee *ir.Name, n *ir.CallExpr) (endCall func()) {
	s.dgCall("dgBeginC", s.entryNewValue1A(ssa.OpAddr, s.f.Config.Types.BytePtr, callee.LinksymABI(callee.Func.ABI), s.sb))
	for _, arg := range n.Args {
		switch t := arg.Type(); {
		case !dgMayHoldAddress(t):
		case ssa.CanSSA(t):
			s.dgPassToC(t, s.expr(arg))
		default:
			s.dgPassMemoryToC(t, s.addr(arg))
		}
	}
	return s.dgEndUnseen
}

// dgMayHoldAddress counts numbers of a pointer's size too: cgo declares uintptr_t as uint64, and codecs pass their
// buffers in it to save cgo's check. It leaves out arrays of numbers.
func dgMayHoldAddress(t *types.Type) bool {
	switch {
	case t.IsStruct():
		return slices.ContainsFunc(t.Fields(), func(f *types.Field) bool { return dgMayHoldAddress(f.Type) })
	case t.IsArray():
		return t.NumElem() > 0 && !t.Elem().IsInteger() && dgMayHoldAddress(t.Elem())
	}
	return t.HasPointers() || t.IsPtr() || t.IsInteger() && t.Size() == int64(types.PtrSize)
}

// dgPassToC emits a call for each word of a value that may be an address.
func (s *state) dgPassToC(t *types.Type, value *ssa.Value) {
	pointer := s.f.Config.Types.BytePtr
	switch {
	case !dgMayHoldAddress(t):
	case t.IsStruct():
		for i, field := range t.Fields() {
			s.dgPassToC(field.Type, s.newValue1I(ssa.OpStructSelect, field.Type, int64(i), value))
		}
	case t.IsArray():
		s.dgPassToC(t.Elem(), s.newValue1I(ssa.OpArraySelect, t.Elem(), 0, value)) // a longer one is not a value
	case t.IsString():
		s.dgCall("dgPassPointerToC", s.newValue1(ssa.OpStringPtr, pointer, value))
	case t.IsSlice():
		s.dgCall("dgPassPointerToC", s.newValue1(ssa.OpSlicePtr, pointer, value))
	case t.IsInterface():
		s.dgCall("dgPassPointerToC", s.newValue1(ssa.OpIData, pointer, value))
	case t.HasPointers():
		s.dgCall("dgPassPointerToC", value)
	case t.IsPtr(): // to an incomplete type, so it is a number to the collector
		s.dgCall("dgPassOpaqueToC", value)
	default:
		s.dgCall("dgPassNumberToC", value)
	}
}

// dgPassMemoryToC is dgPassToC for a value that lies in memory.
func (s *state) dgPassMemoryToC(t *types.Type, address *ssa.Value) {
	passPart := func(part *types.Type, offset int64) {
		s.dgPassMemoryToC(part, s.newValue1I(ssa.OpOffPtr, types.NewPtr(part), offset, address))
	}

	switch {
	case !dgMayHoldAddress(t):
	case t.IsStruct():
		for _, field := range t.Fields() {
			passPart(field.Type, field.Offset)
		}
	case t.IsArray():
		for i := range t.NumElem() {
			passPart(t.Elem(), i*t.Elem().Size())
		}
	default:
		s.dgPassToC(t, s.load(t, address))
	}
}
