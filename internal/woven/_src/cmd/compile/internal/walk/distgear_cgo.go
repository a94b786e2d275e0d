package walk

// This file lets the runtime see a pointer to an incomplete type of C in an interface.

import (
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/types"
)

// dataWordFuncName chooses the function that records the value's type. Go would allocate the pointer as a uint64.
func dataWordFuncName(from *types.Type) (function string, argument *types.Type, needsAddress bool) {
	if reflectdata.DGHoldsOpaque(from) && !from.HasPointers() {
		return "convTnoptr", types.Types[types.TUNSAFEPTR], true
	}
	return dataWordFuncNameNative(from)
}
