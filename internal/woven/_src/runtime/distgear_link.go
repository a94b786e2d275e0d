package runtime

// This file schedules the one goroutine that serves the link to the hub. Other processes wait for
// its answers, and Go would let it wait for many milliseconds while the processors compute. So a
// thread watches the link and takes a processor away for it. The goroutine can also ask to run
// when a processor has nothing else to do.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"internal/runtime/syscall/linux"
	"unsafe"
)

// DGIdleness says how idle the process must be for the link's goroutine to run.
type DGIdleness = uint32

// The degrees of idleness, each met more often than the one before.
const (
	DGNever DGIdleness = iota
	DGAllIdle
	DGSomeIdle
)

// Events for DGPoll.
const (
	DGReadable = 1
	DGWritable = 4
)

var dgLink struct {
	fd   int32
	poll *pollDesc
	g    *g

	deadline atomic.Int64 // 0: none
	whenIdle atomic.Uint32
	urgent   atomic.Bool
	rounds   atomic.Uint32 // how often the goroutine has woken

	watcher        muintptr
	watcherWakesAt atomic.Int64 // 0 unless it waits for the link
}

// The numbers of system calls that the runtime does not make itself.
const (
	dgSysPpoll  = 271*goarch.IsAmd64 + 73*goarch.IsArm64
	dgSysGetcwd = 79*goarch.IsAmd64 + 17*goarch.IsArm64
	dgSysChdir  = 80*goarch.IsAmd64 + 49*goarch.IsArm64
)

// DGUseLink prepares the link for DGReadLink and DGWriteLink.
func DGUseLink(fd int32) {
	const setFlags, closeOnExec, setStatus = 2, 1, 4
	fcntl(fd, setFlags, closeOnExec)
	fcntl(fd, setStatus, _O_NONBLOCK)
	dgLink.fd = fd
}

// DGOpenLink makes the caller the goroutine that serves the link.
func DGOpenLink(fd int32) {
	netpollGenericInit()
	poll, errno := poll_runtime_pollOpen(uintptr(fd))
	if errno != 0 {
		fatal("distgear: DISTGEAR_WOVEN_LINK is not a socket")
	}
	dgLink.poll, dgLink.g = poll, getg()
	dgIgnoreRoomInLink()
	sched.ngsys.Add(1) // tests that look for leaked goroutines must not find this one
	systemstack(func() { newm(dgWatchLink, nil, -1) })
}

// dgIgnoreRoomInLink keeps Go's poller from waking a thread whenever the other end has read. A writer waits with DGPoll.
func dgIgnoreRoomInLink() {
	event := linux.EpollEvent{Events: linux.EPOLLIN | linux.EPOLLRDHUP | linux.EPOLLET}
	*(*taggedPointer)(unsafe.Pointer(&event.Data)) = taggedPointerPack(unsafe.Pointer(dgLink.poll), dgLink.poll.fdseq.Load())
	linux.EpollCtl(epfd, linux.EPOLL_CTL_MOD, int32(dgLink.poll.fd), &event)
}

// DGAwaitLink waits until the link is readable, or for what DGWakeLinkAt or DGWakeLinkWhen named.
func DGAwaitLink() {
	poll_runtime_pollWait(dgLink.poll, 'r')
	dgLink.rounds.Add(1)
	dgLink.urgent.Store(false)
	dgLink.whenIdle.Store(DGNever)
}

// DGWakeLinkAt sets the deadline of DGAwaitLink, or with 0 removes it.
func DGWakeLinkAt(deadline int64) {
	dgLink.deadline.Store(deadline)
	if deadline != 0 && deadline < dgLink.watcherWakesAt.Load() && dgLink.watcherWakesAt.Swap(0) != 0 {
		signalM(dgLink.watcher.ptr(), sigPreempt)
	}
	if deadline != 0 {
		deadline = max(deadline-nanotime(), 1)
	}
	poll_runtime_pollSetDeadline(dgLink.poll, deadline, 'r')
}

// DGWakeLinkWhen ends DGAwaitLink once the process is idle.
func DGWakeLinkWhen(idle DGIdleness) {
	if idle <= dgLink.whenIdle.Load() {
		return
	}
	dgLink.whenIdle.Store(idle)
	if idle == DGSomeIdle && getg() != dgLink.g {
		systemstack(wakep)
	}
}

// dgUnblockLink ends DGAwaitLink, and returns the goroutine if the caller must make it run.
func dgUnblockLink() *g {
	var delta int32
	gp := netpollunblock(dgLink.poll, 'r', true, &delta)
	netpollAdjustWaiters(delta)
	return gp
}

func beforeIdle(now, pollUntil int64) (*g, bool) {
	wanted := dgLink.whenIdle.Load()
	others := sched.npidle.Load() + sched.nmspinning.Load() - int32(bool2int(getg().m.spinning))
	if (wanted == DGSomeIdle || wanted == DGAllIdle && others >= gomaxprocs-1) && dgLink.whenIdle.CompareAndSwap(wanted, DGNever) {
		return dgUnblockLink(), false
	}
	return beforeIdleNative(now, pollUntil)
}

func dgReadyLinkIfUrgent() {
	dgPollNetworkIfUrgent()
	if dgLink.urgent.Load() {
		dgLink.urgent.Store(false)
		if gp := dgUnblockLink(); gp != nil {
			ready(gp, 0, true)
		}
	}
}

// dgWatchLink is a thread without a processor, like sysmon.
//
//go:nowritebarrierrec
func dgWatchLink() {
	const (
		period                = 20e6     // nanoseconds; in case a signal came just before the wait
		leastPause, mostPause = 50, 1600 // microseconds
		mostMisses            = 3        // looks in a row that a preemption may need
	)
	lock(&sched.lock)
	sched.nmsys++
	unlock(&sched.lock)
	dgLink.watcher.set(getg().m)

	misses := 0
	for pause, turn := uint32(leastPause), 0; ; turn++ {
		dgQuitIfOverdue()

		timeout := int64(period)
		if deadline := dgLink.deadline.Load(); deadline != 0 {
			timeout = max(min(timeout, deadline-nanotime()), 0)
		}
		if readgstatus(dgLink.g) == _Grunnable {
			timeout = 0
		}

		var limit timespec
		limit.setNsec(timeout)
		dgLink.watcherWakesAt.Store(nanotime() + timeout)
		readable, networkIsReady := dgAwaitLinkOrNetwork(&limit)
		dgLink.watcherWakesAt.Store(0)
		deadline, status := dgLink.deadline.Load(), readgstatus(dgLink.g)
		linkIsDue := readable || deadline != 0 && nanotime() >= deadline || status == _Grunnable
		if !linkIsDue && !networkIsReady {
			misses = 0
			continue
		}

		if dgSurvey.table != 0 || dgCensus.table != 0 { // the goroutine waits for the collector
			usleep(mostPause)
			continue
		}

		rounds := dgLink.rounds.Load()
		if sched.npidle.Load() == 0 && (status == _Gwaiting || status == _Grunnable) {
			if linkIsDue {
				dgLink.urgent.Store(true)
			} else {
				dgNetwork.urgent.Store(true)
			}

			// A preempted goroutine goes to the end of the queue. A program that has chosen one
			// processor would see its goroutines interleave far more than in Go, so there the link
			// waits for the next switch.
			lock(&allpLock)
			if pp := allp[turn%len(allp)]; pp != nil && !DGChoseOneProcessor() {
				preemptone(pp)
			}
			unlock(&allpLock)
		}

		usleep(pause)
		done := dgLink.rounds.Load() - rounds
		misses++
		if done > 0 {
			misses = 0
		}

		// A goroutine that runs often without help needs less watching. So does one that does not run at all: its thread
		// probably waits for a core, and each look takes one from it. A copy is known to share its machine.
		if done > 1+pause/100 || status == _Gsyscall || misses > mostMisses || DGIsCopy && done == 0 {
			pause = min(2*pause, mostPause)
		} else {
			pause = leastPause
		}
	}
}

// A dgPollRequest is the kernel's pollfd.
type dgPollRequest struct {
	fd               int32
	events, occurred int16
}

//go:nosplit
func dgPoll(fd int32, events int16, limit *timespec) bool {
	request := dgPollRequest{fd: fd, events: events}
	linux.Syscall6(dgSysPpoll, uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(limit)), 0, 0, 0)
	return request.occurred != 0
}

// DGPoll waits for events of a file descriptor.
func DGPoll(fd int32, events int16) {
	entersyscallblock()
	for !dgPoll(fd, events, nil) {
	}
	exitsyscall()
}

// DGReadLink reads what has arrived, which may be nothing.
func DGReadLink(b []byte) (n int, ok bool) {
	return dgTransferred(read(dgLink.fd, unsafe.Pointer(&b[0]), int32(min(len(b), 1<<30))))
}

// DGWriteLink writes what fits, which may be nothing.
func DGWriteLink(b []byte) (n int, ok bool) {
	return dgTransferred(write1(uintptr(dgLink.fd), unsafe.Pointer(&b[0]), int32(min(len(b), 1<<30))))
}

func dgTransferred(result int32) (n int, ok bool) {
	return int(max(result, 0)), result > 0 || result == -_EAGAIN || result == -_EINTR
}

// DGDirectory returns the working directory with a final zero byte, or nothing.
func DGDirectory() []byte {
	path := rawbyteslice(4096)
	n, _, errno := linux.Syscall6(dgSysGetcwd, uintptr(unsafe.Pointer(&path[0])), uintptr(len(path)), 0, 0, 0, 0)
	if errno != 0 {
		return nil
	}
	return path[:n]
}

// DGSetDirectory changes to what DGDirectory returned, if this machine has it.
func DGSetDirectory(path []byte) {
	linux.Syscall6(dgSysChdir, uintptr(unsafe.Pointer(unsafe.SliceData(path))), 0, 0, 0, 0, 0)
	KeepAlive(path)
}
