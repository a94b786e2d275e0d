package reflect

import (
	"internal/abi"
	"internal/distgear/member"
)

// A woven process makes for itself the types that another has derived with this package.
func init() {
	member.DeriveType = func(kind abi.Kind, element *abi.Type, length int) *abi.Type {
		switch kind {
		case abi.Pointer:
			return PointerTo(toType(element)).common()
		case abi.Slice:
			return SliceOf(toType(element)).common()
		}
		return ArrayOf(length, toType(element)).common()
	}
}
