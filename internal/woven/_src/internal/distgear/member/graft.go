package member

// This file moves a shared object to other memory of this process. The object keeps its ID and its index, so the
// other processes notice nothing.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// Graft lets private memory, a private map or a private channel take the place of a shared object that no goroutine
// can see yet. It gets the shared content, but for the ranges of memory that nextKept returns: the first from an
// offset on, or the empty one at the object's end. The next commit has those as changes. The world must be stopped.
func (o *Object) Graft(private Object, nextKept func(from uintptr) (start, end uintptr)) {
	start, index := private.address, runtime.DGFind(o.address).Index

	switch detail := o.detail.(type) {
	case *sharedMap:
		*(*maps.Map)(start) = *(*maps.Map)(o.address)
	case *channel:
		runtime.DGTakeChannel(start, index) // its waiters start again
		runtime.DGKeepBuffer(start, detail.buffer.values)
		detail.token.word = start
	default:
		o.graftMemory(private, index, nextKept)
		return
	}
	o.unshare()
	o.address = start
	runtime.DGShare(start, 0, index)
}

func (o *object) graftMemory(private object, index uint32, nextKept func(from uintptr) (start, end uintptr)) {
	fresh := *o
	if fresh.isLazy() {
		fresh.fetchWhole()
	}

	// The shared object may have spare elements, for which a variable has no room.
	resized := *o.shape
	resized.kind, resized.size = private.kind, min(o.size, private.size)
	o.address, o.shape = private.address, &resized
	table.bytes -= uint64(fresh.size - o.size)
	if v := image.VariableAt(o.address); v != nil {
		v.Index = index
	}

	// The twin gets the shared value of every field, so one that keeps its own shows as a change.
	runtime.DGShare(o.address, o.size, index)
	runtime.DGWatch(o.address, o.size, false)
	o.change(func() {
		for low := uintptr(0); low < o.size; {
			start, end := nextKept(low)
			if low < start {
				o.copyLeaves(fresh.address, low, start)
			}
			low = end
		}
		runtime.DGUpdateTwins(o.address, fresh.address, o.size)
	})

	o.moveSums(&fresh)
	fresh.endLaziness()
	runtime.DGUnwatch([]unsafe.Pointer{fresh.address})
	fresh.unshare()
}

// copyLeaves copies the shared parts of a range from another object with the same layout.
func (o *object) copyLeaves(source unsafe.Pointer, low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		to, from := unsafe.Add(o.address, offset), unsafe.Add(source, offset)
		runtime.DGCopyWithinObject(to, from, size)

		// Goroutines may be sleeping at the private value of a condition or a wait group.
		if leaf.kind == kindTickets || leaf.kind == kindCounter && *(*int32)(to) == 0 {
			runtime.DGWakeAll(to)
		}
	})
}

// moveSums moves the tokens of the summed words, the only ones that a fresh object can have.
func (o *object) moveSums(fresh *object) {
	for _, t := range table.holdings.tokens {
		if t.object == o {
			width := t.sum.Width()
			t.setSummed(0)
			delete(table.wordTokens, uintptr(t.word))

			t.word = unsafe.Add(o.address, fresh.offsetOf(t.word))
			table.wordTokens[uintptr(t.word)] = untrace(t)
			t.setSummed(width)
		}
	}
}

// MoveTo is Reshape for shared memory that needs another size. The caller has filled the new memory at address. No
// goroutine may have seen the object, and it must have no token.
func (o *Object) MoveTo(address unsafe.Pointer, t *abi.Type, size uintptr, stored any) {
	former, index := *o, runtime.DGFind(o.address).Index
	o.address, o.shape = address, memoryShape(layoutOf(t), size, stored)
	table.bytes += uint64(size - former.size)

	runtime.DGUnwatch([]unsafe.Pointer{former.address})
	former.unshare()
	runtime.DGShare(address, size, index)
	runtime.DGWatch(address, size, false)
}
