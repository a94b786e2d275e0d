package memlimit

import (
	"runtime/debug"
	"runtime/metrics"
)

// Heap describes the memory of this process as Go's runtime sees it. Sizes are in bytes.
type Heap struct {
	Live     int64  // what the latest collection has kept, with stacks and the runtime's own structures
	Resident int64  // what the runtime has not returned to the system, including garbage
	Limit    int64  // GOMEMLIMIT, or what the program has set since
	Cycles   uint64 // collections that have ended
}

// ReadHeap returns the current figures. It takes microseconds, and does not stop other goroutines.
func ReadHeap() Heap {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)

	size := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return Heap{Live: size(0) + size(1) + size(2), Resident: size(3) - size(4), Limit: size(5), Cycles: samples[6].Value.Uint64()}
}

// ForHeap returns how much of the memory that the system allows a process its Go runtime may use. The rest is for
// the program's code, the kernel's buffers, and the moments in which the collector falls behind.
func ForHeap(allowed int64) int64 { return allowed - allowed/10 }

// TellCollector lowers the collector's limit to so many bytes. Go does not read the limit of a control group, and
// would let garbage double the heap.
func TellCollector(limit int64) {
	if debug.SetMemoryLimit(-1) > limit {
		debug.SetMemoryLimit(limit)
	}
}
