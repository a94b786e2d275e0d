package atomic

// In a woven program the runtime carries out atomic operations, since a word may be shared.

import (
	"runtime"
	"unsafe"
)

// dgStayUnpinned replaces the pinning during the first store to a Value, which may have to wait
// for another process.
func dgStayUnpinned() {}

// dgIsOfCopies reports whether the Value is one that copies of a server share.
func (v *Value) dgIsOfCopies() bool {
	return runtime.DGIsCopy && runtime.DGIsSharedValue(unsafe.Pointer(v))
}

func (v *Value) dgLoad() (value any) {
	if typ, data := runtime.DGLoadValue(unsafe.Pointer(v)); typ != unsafe.Pointer(&firstStoreInProgress) && typ != nil {
		*(*efaceWords)(unsafe.Pointer(&value)) = efaceWords{typ, data}
	}
	return value
}

func (v *Value) dgBeginChange() { runtime.DGBeginValueChange(unsafe.Pointer(v)) }

func dgEndChange() { runtime.DGUpper.Unlock() }

func LoadPointer(addr *unsafe.Pointer) unsafe.Pointer {
	return runtime.DGLoadPointer(unsafe.Pointer(addr))
}

func StorePointer(addr *unsafe.Pointer, val unsafe.Pointer) { runtime.DGSwapPointer(addr, val) }

func SwapPointer(addr *unsafe.Pointer, new unsafe.Pointer) unsafe.Pointer {
	return runtime.DGSwapPointer(addr, new)
}

func CompareAndSwapPointer(addr *unsafe.Pointer, old, new unsafe.Pointer) bool {
	return runtime.DGCompareAndSwapPointer(addr, old, new)
}

func LoadInt32(addr *int32) int32 { return int32(runtime.DGLoad32(unsafe.Pointer(addr))) }

func StoreInt32(addr *int32, val int32) { SwapInt32(addr, val) }

func CompareAndSwapInt32(addr *int32, old, new int32) bool {
	return runtime.DGChange32(runtime.DGCompareAndSwap, unsafe.Pointer(addr), uint32(old), uint32(new)) != 0
}

func SwapInt32(addr *int32, new int32) int32 {
	return int32(runtime.DGChange32(runtime.DGSwap, unsafe.Pointer(addr), 0, uint32(new)))
}

func AddInt32(addr *int32, delta int32) int32 {
	return int32(runtime.DGChange32(runtime.DGAdd, unsafe.Pointer(addr), 0, uint32(delta)))
}

func AndInt32(addr *int32, mask int32) int32 {
	return int32(runtime.DGChange32(runtime.DGAnd, unsafe.Pointer(addr), 0, uint32(mask)))
}

func OrInt32(addr *int32, mask int32) int32 {
	return int32(runtime.DGChange32(runtime.DGOr, unsafe.Pointer(addr), 0, uint32(mask)))
}

func LoadUint32(addr *uint32) uint32 { return runtime.DGLoad32(unsafe.Pointer(addr)) }

func StoreUint32(addr *uint32, val uint32) { SwapUint32(addr, val) }

func CompareAndSwapUint32(addr *uint32, old, new uint32) bool {
	return runtime.DGChange32(runtime.DGCompareAndSwap, unsafe.Pointer(addr), old, new) != 0
}

func SwapUint32(addr *uint32, new uint32) uint32 {
	return runtime.DGChange32(runtime.DGSwap, unsafe.Pointer(addr), 0, new)
}

func AddUint32(addr *uint32, delta uint32) uint32 {
	return runtime.DGChange32(runtime.DGAdd, unsafe.Pointer(addr), 0, delta)
}

func AndUint32(addr *uint32, mask uint32) uint32 {
	return runtime.DGChange32(runtime.DGAnd, unsafe.Pointer(addr), 0, mask)
}

func OrUint32(addr *uint32, mask uint32) uint32 {
	return runtime.DGChange32(runtime.DGOr, unsafe.Pointer(addr), 0, mask)
}

func LoadInt64(addr *int64) int64 { return int64(runtime.DGLoad64(unsafe.Pointer(addr))) }

func StoreInt64(addr *int64, val int64) { SwapInt64(addr, val) }

func CompareAndSwapInt64(addr *int64, old, new int64) bool {
	return runtime.DGChange64(runtime.DGCompareAndSwap, unsafe.Pointer(addr), uint64(old), uint64(new)) != 0
}

func SwapInt64(addr *int64, new int64) int64 {
	return int64(runtime.DGChange64(runtime.DGSwap, unsafe.Pointer(addr), 0, uint64(new)))
}

func AddInt64(addr *int64, delta int64) int64 {
	return int64(runtime.DGChange64(runtime.DGAdd, unsafe.Pointer(addr), 0, uint64(delta)))
}

func AndInt64(addr *int64, mask int64) int64 {
	return int64(runtime.DGChange64(runtime.DGAnd, unsafe.Pointer(addr), 0, uint64(mask)))
}

func OrInt64(addr *int64, mask int64) int64 {
	return int64(runtime.DGChange64(runtime.DGOr, unsafe.Pointer(addr), 0, uint64(mask)))
}

func LoadUint64(addr *uint64) uint64 { return runtime.DGLoad64(unsafe.Pointer(addr)) }

func StoreUint64(addr *uint64, val uint64) { SwapUint64(addr, val) }

func CompareAndSwapUint64(addr *uint64, old, new uint64) bool {
	return runtime.DGChange64(runtime.DGCompareAndSwap, unsafe.Pointer(addr), old, new) != 0
}

func SwapUint64(addr *uint64, new uint64) uint64 {
	return runtime.DGChange64(runtime.DGSwap, unsafe.Pointer(addr), 0, new)
}

func AddUint64(addr *uint64, delta uint64) uint64 {
	return runtime.DGChange64(runtime.DGAdd, unsafe.Pointer(addr), 0, delta)
}

func AndUint64(addr *uint64, mask uint64) uint64 {
	return runtime.DGChange64(runtime.DGAnd, unsafe.Pointer(addr), 0, mask)
}

func OrUint64(addr *uint64, mask uint64) uint64 {
	return runtime.DGChange64(runtime.DGOr, unsafe.Pointer(addr), 0, mask)
}

func LoadUintptr(addr *uintptr) uintptr { return uintptr(runtime.DGLoad64(unsafe.Pointer(addr))) }

func StoreUintptr(addr *uintptr, val uintptr) { SwapUintptr(addr, val) }

func CompareAndSwapUintptr(addr *uintptr, old, new uintptr) bool {
	return runtime.DGChange64(runtime.DGCompareAndSwap, unsafe.Pointer(addr), uint64(old), uint64(new)) != 0
}

func SwapUintptr(addr *uintptr, new uintptr) uintptr {
	return uintptr(runtime.DGChange64(runtime.DGSwap, unsafe.Pointer(addr), 0, uint64(new)))
}

func AddUintptr(addr *uintptr, delta uintptr) uintptr {
	return uintptr(runtime.DGChange64(runtime.DGAdd, unsafe.Pointer(addr), 0, uint64(delta)))
}

func AndUintptr(addr *uintptr, mask uintptr) uintptr {
	return uintptr(runtime.DGChange64(runtime.DGAnd, unsafe.Pointer(addr), 0, uint64(mask)))
}

func OrUintptr(addr *uintptr, mask uintptr) uintptr {
	return uintptr(runtime.DGChange64(runtime.DGOr, unsafe.Pointer(addr), 0, uint64(mask)))
}
