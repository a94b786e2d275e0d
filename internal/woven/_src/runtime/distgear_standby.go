package runtime

// This file lets a standby stand still, and connects it with its launcher.
//
// SIGSTOP would be simpler. But a standby has to read its link, and its goroutines have to stay stopped while it
// joins: their tickers are overdue by then, and would act on the start-up state.

import (
	"internal/runtime/atomic"
	"internal/runtime/syscall/linux"
	"internal/stringslite"
	"unsafe"
)

var dgStandby struct {
	joiner   guintptr // the goroutine that has frozen the others
	isFrozen atomic.Bool
}

// DGFreeze stops all goroutines of the program but the caller, until DGThaw. The caller holds the lock of the upper
// half, and no other goroutine owns a semaphore of the runtime afterwards.
func DGFreeze() {
	semacquire(&work.startSema)
	world := stopTheWorldGC(stwUnknown)
	dgStandby.joiner.set(getg())
	schedEnableUser(false)
	dgStandby.isFrozen.Store(true)

	// startTheWorld would hand its semaphore to a goroutine that waits for it, and is frozen now.
	systemstack(func() { startTheWorldWithSema(0, world) })
	getg().m.preemptoff = ""

	// A release wakes one waiter, which must not be a frozen one when the collector waits behind it.
	for _, semaphore := range []*uint32{&worldsema, &gcsema, &work.startSema} {
		semrelease(semaphore)
		for n := atomic.Loaduintptr(&allglen); n > 0 && cansemacquire(semaphore); n-- {
			semrelease(semaphore)
		}
	}
}

// DGThaw undoes DGFreeze.
func DGThaw() {
	dgStandby.isFrozen.Store(false)
	schedEnableUser(true)
}

// dgRunsWhileFrozen reports whether a goroutine works for the upper half.
func dgRunsWhileFrozen(gp *g) bool {
	return dgStandby.isFrozen.Load() &&
		(gp == dgStandby.joiner.ptr() || stringslite.HasPrefix(funcname(findfunc(gp.startpc)), "internal/distgear/"))
}

// dgEndIfNotJoined runs in the signal handler. The shutdown code of a copy that has not joined would write its
// start-up state over files and databases, or join in the midst of its work. Only a standby has completed its start.
//
//go:nowritebarrierrec
func dgEndIfNotJoined(signal uint32) {
	if DGAsksToEnd(signal) {
		dgStartUps.areOver.Store(true)
	}

	const exitBySignal = 128
	switch {
	case !DGAwaitsJoin.Load() || !DGHasOneActive && !DGOwnsShutdown || !DGAsksToEnd(signal):
	case dgStandby.isFrozen.Load():
		exit(0)
	default:
		exit(exitBySignal + int32(signal))
	}
}

// DGReadControl reads a packet that is known to wait at the launcher's socket, which no child is to inherit.
func DGReadControl(fd int32, b []byte) []byte {
	const setFlags, closeOnExec = 2, 1
	fcntl(fd, setFlags, closeOnExec)
	return b[:max(0, read(fd, unsafe.Pointer(&b[0]), int32(len(b))))]
}

// DGWriteControl sends a packet to the launcher, which always reads.
func DGWriteControl(fd int32, packet []byte) {
	for write1(uintptr(fd), unsafe.Pointer(&packet[0]), int32(len(packet))) == -_EINTR {
	}
}

// DGWakeReadersWith makes the events of a descriptor wake those who wait at another, whose poller's context is given.
// That ends when the descriptor is closed.
func DGWakeReadersWith(fd int, context uintptr) (errno uintptr) {
	pd := (*pollDesc)(unsafe.Pointer(context))
	event := linux.EpollEvent{Events: linux.EPOLLIN | linux.EPOLLET}
	*(*taggedPointer)(unsafe.Pointer(&event.Data)) = taggedPointerPack(unsafe.Pointer(pd), pd.fdseq.Load())
	return linux.EpollCtl(epfd, linux.EPOLL_CTL_ADD, int32(fd), &event)
}

// DGDescribeCallers returns a digest of the names of the functions on the caller's stack, and its goroutine's ID.
func DGDescribeCallers() (functions, goroutine uint64) {
	const prime = 1099511628211 // of FNV
	pcs := make([]uintptr, 64)
	frames := CallersFrames(pcs[:Callers(2, pcs)])
	for more := true; more; {
		var frame Frame
		frame, more = frames.Next()

		// The inner functions of package net differ between releases of Go.
		if name := frame.Function; !stringslite.HasPrefix(name, "net.") && !stringslite.HasPrefix(name, "runtime.") {
			for i := range len(name) {
				functions = (functions ^ uint64(name[i])) * prime
			}
		}
	}
	return functions, getg().goid
}
