package sync

import (
	"internal/abi"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// dgReturnsHome reports whether a member has sent an item back to home's part of the pool.
//
// Each process has its own items. A producer at home often takes the buffers that workers put back.
// If those stayed with the workers, home would allocate, and share, a new buffer for every task.
func (p *Pool) dgReturnsHome(item any) bool {
	if item == nil || !runtime.DGIsShared(unsafe.Pointer(p)) {
		return false
	}

	e := (*abi.EmptyInterface)(unsafe.Pointer(&item))
	var memory unsafe.Pointer
	switch e.Type.Kind() {
	case abi.Pointer:
		memory = e.Data
	case abi.Slice:
		memory = *(*unsafe.Pointer)(e.Data)
	}
	if memory == nil || member.OwnerIfElsewhere(memory) != protocol.Home {
		return false
	}

	pool, returned := p, item // copies, so that only this path moves anything to the heap
	member.PutAtHome(func() { pool.Put(returned) })
	return true
}

func init() { member.PutIntoPool = func(pool unsafe.Pointer, item any) { (*Pool)(pool).Put(item) } }

func (p *Pool) dgKeeps(item any) bool { return member.KeepPooled(unsafe.Pointer(p), item) }

func (p *Pool) dgTakeKept() any { return member.TakePooled(unsafe.Pointer(p)) }
