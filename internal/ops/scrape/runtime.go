package scrape

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"

	"github.com/shirou/gopsutil/v4/process"
)

// AddRuntime adds metrics of the Go runtime and of the process, under the names that Prometheus's
// client library gives them.
func (s *Scrape) AddRuntime(ctx context.Context) {
	s.add("go_info", "Always 1; the label has the version of Go.", 1, "version", runtime.Version())
	s.add("go_goroutines", "Goroutines that exist.", float64(runtime.NumGoroutine()))

	for _, m := range []struct{ name, source, help string }{
		{"go_threads", "/sched/threads/total:threads", "Threads of the runtime."},
		{"go_sched_gomaxprocs_threads", "/sched/gomaxprocs:threads", "The value of GOMAXPROCS."},
		{"go_memstats_heap_alloc_bytes", "/memory/classes/heap/objects:bytes", "Objects on the heap, including garbage."},
		{"go_memstats_stack_inuse_bytes", "/memory/classes/heap/stacks:bytes", "Stacks of goroutines."},
		{"go_memstats_sys_bytes", "/memory/classes/total:bytes", "Memory obtained from the system."},
		{"go_memstats_next_gc_bytes", "/gc/heap/goal:bytes", "Size of the heap at which the next collection is to end."},
		{"go_memstats_alloc_bytes_total", "/gc/heap/allocs:bytes", "Allocations on the heap."},
		{"go_gc_cycles_total_gc_cycles_total", "/gc/cycles/total:gc-cycles", "Completed garbage collections."},
		{"go_cpu_classes_gc_total_cpu_seconds_total", "/cpu/classes/gc/total:cpu-seconds", "Estimated processor time of garbage collections."},
	} {
		sample := []metrics.Sample{{Name: m.source}}
		metrics.Read(sample)

		if v := sample[0].Value; v.Kind() == metrics.KindUint64 {
			s.add(m.name, m.help, float64(v.Uint64()))
		} else if v.Kind() == metrics.KindFloat64 {
			s.add(m.name, m.help, v.Float64())
		}
	}

	self := process.Process{Pid: int32(os.Getpid())}
	if times, err := self.TimesWithContext(ctx); err == nil {
		s.add("process_cpu_seconds_total", "Processor time of the process.", times.User+times.System)
	}
	if memory, err := self.MemoryInfoWithContext(ctx); err == nil {
		s.add("process_resident_memory_bytes", "Resident memory of the process.", float64(memory.RSS))
	}
}
