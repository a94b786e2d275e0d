package runtime

// This file gives the upper half access to Go's CPU profiler, its fast walk of a stack, and the counters of coverage.

import "unsafe"

// DGProfileRate returns the number of samples that the CPU profiler takes in a second, or 0.
func DGProfileRate() int { return int(prof.hz.Load()) }

// DGRestartProfiler turns the CPU profiler on. The program may have done that by SetCPUProfileRate,
// and Go accepts no other rate until the samples have been read.
func DGRestartProfiler(rate int) {
	SetCPUProfileRate(0)
	for cpuprof.log != nil {
		runtime_pprof_readProfile()
	}
	SetCPUProfileRate(rate)
}

// DGLabels returns the goroutine's labels for profiles.
func DGLabels() unsafe.Pointer { return runtime_getProfLabel() }

// DGSetLabels gives the goroutine what DGLabels has returned.
func DGSetLabels(labels unsafe.Pointer) { runtime_setProfLabel(labels) }

// DGReturnAddresses is Callers without the inlined calls, and many times faster. Like Go's block profile,
// it follows the frame pointers unless C may have broken their chain.
func DGReturnAddresses(pcs []uintptr) int {
	if tracefpunwindoff() || getg().m.hasCgoOnStack() {
		return callers(1, pcs)
	}
	return fpTracebackPCs(unsafe.Pointer(getfp()), pcs)
}

// DGInlinedCalls returns what Callers has for the frame of one return address.
func DGInlinedCalls(pc uintptr) []uintptr {
	const skip = 0
	calls := make([]uintptr, 16)
	return calls[:fpunwindExpand(calls, []uintptr{skip, pc})]
}

// DGCoverCounters returns the memory in which the program counts, if it was built with -cover.
func DGCoverCounters() []uint32 {
	image := &firstmoduledata
	return unsafe.Slice((*uint32)(unsafe.Pointer(image.covctrs)), (image.ecovctrs-image.covctrs)/4)
}

func dgMergeCoverage() {
	if dgCanBlock() {
		DGUpper.MergeCoverage()
	}
}
