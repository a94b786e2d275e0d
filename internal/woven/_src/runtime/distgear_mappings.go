package runtime

// This file reserves the addresses at which all processes have the same files mapped. A pointer to them
// means the same everywhere, and so travels as a number. syscall/distgear_mappings.go uses them.

import "unsafe"

// The range lies above the program, and below what the kernel chooses by itself.
const (
	DGMappingsStart = 64 << 30
	DGMappingsEnd   = 320 << 30
)

// DGHasMappings is false if the range could not be reserved, as under a limit of addresses.
var DGHasMappings bool

// dgReserveMappings runs before the heap is placed, which may be anywhere.
func dgReserveMappings() {
	const size, noReserve = DGMappingsEnd - DGMappingsStart, 0x4000

	p, err := mmap(add(nil, DGMappingsStart), size, _PROT_NONE, _MAP_ANON|_MAP_PRIVATE|noReserve, -1, 0)
	if DGHasMappings = err == 0 && uintptr(p) == DGMappingsStart; err == 0 && !DGHasMappings {
		munmap(p, size)
	}
}

// DGInMappings reports whether p points into the range.
func DGInMappings(p unsafe.Pointer) bool {
	return uintptr(p)-DGMappingsStart < DGMappingsEnd-DGMappingsStart && (DGHasMappings || spanOfHeap(uintptr(p)) == nil)
}
