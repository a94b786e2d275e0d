package member

// This file keeps the finalizer of a shared object in the process that made the object, and a
// cleanup in the process that added it, so that any other can cancel them.

import (
	"runtime"
	"unsafe"
)

func (upperHalf) SetFinalizerElsewhere(address unsafe.Pointer, object, finalizer any) bool {
	owner := OwnerIfElsewhere(address)
	if owner == 0 || !role.sharesSurroundings() {
		return false
	}
	if !HasLeft(owner) {
		Call(owner, "change of a finalizer", func() { runtime.SetFinalizer(object, finalizer) })
	}
	return true
}

func (upperHalf) StopCleanup(process uint32, cleanup runtime.Cleanup) {
	if !HasLeft(process) {
		Call(process, "stop of a cleanup", cleanup.Stop)
	}
}

// runFinalizers starts the garbage collection that a program may have asked for and now waits for.
func runFinalizers() {
	go func() {
		lock() // by then no stack points to the garbage
		release()
		runtime.GC()
	}()
}
