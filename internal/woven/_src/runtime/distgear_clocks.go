package runtime

// This file has the clocks by which placement judges: the CPU time of a thread, the time for which processors have
// been idle, and how much of a core a computing thread gets. The wall clock would not do, because it makes a
// goroutine look heavier, and a commit dearer, the busier the machine is.

import (
	"internal/goarch"
	"internal/runtime/syscall/linux"
	"unsafe"
)

const (
	dgSysClockGettime = 228*goarch.IsAmd64 + 113*goarch.IsArm64

	// dgFreshReading is how long a thread's reading of its CPU time is carried forward by the wall clock, in
	// nanoseconds. A new reading is a system call, which takes about a hundredth of that.
	dgFreshReading = 20e3
)

// A dgReading is a part of m: the thread's CPU time at a moment.
type dgReading struct{ cpu, at int64 }

// dgCPUOfThread returns the CPU time of a thread of this process. If the kernel refuses, the wall clock stands in.
//
//go:nosplit
func dgCPUOfThread(thread uint64) int64 {
	const exactTimeOfThread = 6 // the lowest bits of the clock's number
	var time timespec
	clock := uintptr(^thread<<3 | exactTimeOfThread)
	if _, _, errno := linux.Syscall6(dgSysClockGettime, clock, uintptr(noescape(unsafe.Pointer(&time))), 0, 0, 0, 0); errno != 0 {
		return nanotime()
	}
	return time.tv_sec*1e9 + time.tv_nsec
}

// A DGStopwatch measures the CPU time of the thread that has started it. Its zero value does not run.
type DGStopwatch struct {
	thread  uint64
	cpu, at int64
}

// DGStartStopwatch returns a stopwatch that runs.
func DGStartStopwatch() DGStopwatch {
	mp, now := acquirem(), nanotime()
	last := &mp.dgReading
	if now-last.at > dgFreshReading {
		last.cpu, last.at = dgCPUOfThread(mp.procid), now
	}

	started := DGStopwatch{mp.procid, last.cpu + now - last.at, now}
	releasem(mp)
	return started
}

// Elapsed returns the CPU time since the start. Any thread may call it. The result is never more than the wall
// clock says, even if the stopwatch was copied while its goroutine set it.
func (w DGStopwatch) Elapsed() int64 {
	if w.thread == 0 {
		return 0
	}

	end := DGStartStopwatch()
	if end.thread != w.thread {
		end.cpu = dgCPUOfThread(w.thread)
	}
	return max(min(end.cpu-w.cpu, end.at-w.at), 0)
}

// dgIdleClock sums the time of idle processors. sched.lock guards it.
var dgIdleClock struct{ total, until int64 }

// dgAdvanceIdleClock precedes each change of the number of idle processors.
func dgAdvanceIdleClock() {
	if DGProcess != 0 && !DGIsCopy {
		c, now := &dgIdleClock, nanotime()
		if c.until != 0 {
			c.total += int64(sched.npidle.Load()) * (now - c.until)
		}
		c.until = now
	}
}

// DGIdleTime returns for how long the processors have had nothing to do, in sum. A processor whose thread waits for
// a core is not idle.
func DGIdleTime() int64 {
	lock(&sched.lock)
	dgAdvanceIdleClock()
	total := dgIdleClock.total
	unlock(&sched.lock)
	return total
}

// dgPace has the CPU time and the wall time of goroutines that have computed until they were preempted. The latest
// weigh most. Threads update it without a lock.
var dgPace struct{ cpu, wall int64 }

func dgNotePace(cpu, wall int64) {
	const memory = 8
	dgPace.cpu += cpu - dgPace.cpu/memory
	dgPace.wall += wall - dgPace.wall/memory
}

// DGWorkIn returns the CPU time that a processor of this process would have got in some time of the wall clock.
func DGWorkIn(time int64) int64 {
	const enough, whole = 10e6, 1024
	if cpu, wall := dgPace.cpu, dgPace.wall; wall > enough && cpu < wall {
		return time * (cpu * whole / wall) / whole
	}
	return time
}

// DGCPUOfProcess returns the CPU time of this process, and that of its children which have ended, in nanoseconds.
func DGCPUOfProcess() (own, ofChildren int64) {
	const self, children = 0, ^uintptr(0)
	return dgUsedCPU(self), dgUsedCPU(children)
}

// dgUsedCPU returns 0 if the kernel refuses.
func dgUsedCPU(who uintptr) int64 {
	const sysGetrusage = 98*goarch.IsAmd64 + 165*goarch.IsArm64
	var usage struct {
		user, system timeval
		_            [14]int64
	}
	linux.Syscall6(sysGetrusage, who, uintptr(noescape(unsafe.Pointer(&usage))), 0, 0, 0, 0)
	return (usage.user.tv_sec+usage.system.tv_sec)*1e9 + (usage.user.tv_usec+usage.system.tv_usec)*1e3
}
