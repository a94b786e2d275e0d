package reflectdata

// This file finds the types that only wrap a writer, so that the runtime can see the file behind them: see member/lines.go.

import (
	"internal/abi"
	"slices"

	"cmd/compile/internal/types"
	"cmd/internal/src"
)

// dgPassesWritesFlag marks the description of a type whose Write is that of its only field. The runtime has the same constant.
const dgPassesWritesFlag abi.TFlag = 1 << 6

// DGSignatureOfWrite returns the type of the method of io.Writer.
func DGSignatureOfWrite() *types.Type {
	field := func(t *types.Type) *types.Field { return types.NewField(src.NoXPos, nil, t) }
	return types.NewSignature(nil, []*types.Field{field(types.NewSlice(types.ByteType))}, []*types.Field{field(types.Types[types.TINT]), field(types.ErrorType)})
}

// dgPassesWrites leaves out generic types, whose methods may not have been instantiated.
func dgPassesWrites(t *types.Type) bool {
	if !t.IsStruct() || t.NumFields() != 1 || t.IsFullyInstantiated() || t.HasShape() {
		return false
	}

	only, isWrite := t.Field(0), func(method *types.Field) bool { return method.Sym.Name == "Write" }
	return only.Embedded != 0 && only.Type.IsInterface() && !slices.ContainsFunc(t.Methods(), isWrite)
}
