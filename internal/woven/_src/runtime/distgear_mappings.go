package runtime

// This file reserves the addresses at which all processes have the same files mapped. A pointer to them
// means the same everywhere, and so travels as a number. syscall/distgear_mappings.go uses them.

import (
	"internal/goarch"
	"internal/runtime/syscall/linux"
	"unsafe"
)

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
	return uintptr(p)-DGMappingsStart < DGMappingsEnd-DGMappingsStart && (DGHasMappings || dgSpanOfHeap(uintptr(p)) == nil)
}

// DGIsReadable reports whether memory can be read without a fatal fault. The kernel reads a set of
// signals before it rejects a call that does not say what to do with them, so that call tests an address.
func DGIsReadable(p unsafe.Pointer, size uintptr) bool {
	const setSignalMask, invalidAction, setSize = 14*goarch.IsAmd64 + 135*goarch.IsArm64, 99, 8
	const badAddress = 14 // EFAULT

	if DGIsLazy(p) {
		return true
	}
	for checked := uintptr(0); checked < size; {
		address := uintptr(p) + checked
		if _, _, err := linux.Syscall6(setSignalMask, invalidAction, address&^(setSize-1), 0, setSize, 0, 0); err == badAddress {
			return false
		}
		checked += physPageSize - address%physPageSize
	}
	return true
}
