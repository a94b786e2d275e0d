package runtime

// This file lets a busy process answer for others without delay. While all processors compute, Go looks at the network
// only every 10 ms, and the reader then waits for a time slice more. In one process the reader's own processor would
// be idle. But a member that has left a request to home would stand still for that long at each round trip.

import (
	"internal/runtime/atomic"
	"internal/runtime/syscall/linux"
	"unsafe"
)

var dgNetwork struct {
	watchedUntil atomic.Int64
	urgent       atomic.Bool // the link's watcher has preempted a processor for it
}

// DGWatchNetwork precedes a call of another process. For a second, the link's watcher looks after all sockets. Calls
// that are longer or rarer than that lose little by a time slice.
func DGWatchNetwork() { dgNetwork.watchedUntil.Store(nanotime() + 1e9) }

// dgAwaitLinkOrNetwork is the wait of the link's watcher.
func dgAwaitLinkOrNetwork(limit *timespec) (linkIsReadable, networkIsReady bool) {
	requests := [2]dgPollRequest{{fd: dgLink.fd, events: DGReadable}, {fd: epfd, events: DGReadable}}
	count := uintptr(1)
	if sched.npidle.Load() == 0 && nanotime() < dgNetwork.watchedUntil.Load() {
		count++ // with an idle processor, Go's poller waits for the network itself
	}

	linux.Syscall6(dgSysPpoll, uintptr(unsafe.Pointer(&requests)), count, uintptr(unsafe.Pointer(limit)), 0, 0, 0)
	return requests[0].occurred != 0, requests[1].occurred != 0
}

// dgPollNetworkIfUrgent puts the goroutines whose sockets are ready into the processor's own queue. That comes before
// the global one, which has the preempted goroutine.
func dgPollNetworkIfUrgent() {
	if !dgNetwork.urgent.Load() {
		return
	}
	dgNetwork.urgent.Store(false)

	list, delta := netpoll(0)
	for !list.empty() {
		ready(list.pop(), 0, false)
	}
	netpollAdjustWaiters(delta)
}
