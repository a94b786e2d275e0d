package member

// This file keeps the finalizer of a shared object in the process that made the object, and a
// cleanup in the process that added it, so that any other can cancel them.

import (
	"runtime"
	"unsafe"
)

func (upperHalf) SetFinalizerElsewhere(address unsafe.Pointer, object, finalizer any) bool {
	owner := OwnerIfElsewhere(address)
	if owner == 0 || isCopy {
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

// finalizing stands for the finalizers and cleanups of a member that have changed shared state and have not returned.
// They go on nowhere after a loss, and might leave a lock locked or a change half made.
var finalizing *family

// exposeFinalizer precedes an effect of a goroutine that has no family. During a pause effects are not seen, so each
// commit calls it, and any finalizer that runs counts.
func exposeFinalizer() {
	if this, any := runtime.DGRunsFinalizer(); (this || any && !runtime.DGCheckpoints) && finalizing == nil {
		finalizing = newSeenFamily("a finalizer or cleanup")
		finalizing.live, finalizing.tether = 1, "it may have changed shared state, and has not returned"
		wakeAt(runtime.DGNow() + soon)
	}
}

// reviewFinalizers is a part of a member's service.
func reviewFinalizers(now int64) {
	if finalizing == nil {
		return
	}

	if _, any := runtime.DGRunsFinalizer(); any {
		wakeAt(now + eventually)
	} else {
		finalizing.leave()
		finalizing = nil
	}
}
