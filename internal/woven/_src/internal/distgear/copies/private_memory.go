package copies

// This file tells package witness where the private memory of a copy begins. All of it is constant after the join.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/spine"
	"runtime"
	"unsafe"
)

// HasJoined reports whether the copy shares its roots. The other functions of this file need that.
func HasJoined() bool { return runtime.DGIsCopy && !runtime.DGAwaitsJoin.Load() }

// OriginOf says whose code a package is.
func OriginOf(pkg string) spine.Origin {
	if module := ownership.moduleOf(pkg); module != "" {
		return ownership.modules[module]
	}
	return spine.Library
}

// An OwnField is a field of a shared struct that each copy has for itself.
type OwnField struct {
	Owner, Type *abi.Type
	Name        string
	Address     unsafe.Pointer
	IsListed    bool // in own
}

// OwnFields returns those of the spine.
func OwnFields() (fields []OwnField) {
	for _, s := range ownSpine.objects {
		for _, f := range s.ownFields {
			fields = append(fields, OwnField{f.owner, f.typ, lite.AfterLastDot(f.path), f.address, f.isListed})
		}
	}
	return fields
}
