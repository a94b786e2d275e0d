// Command garbage has the workloads of the rows about shared objects: their memory and their
// collection. It runs on two processes with all goroutines spread, and prints its figures as JSON.
//
//	garbage -count 1000000 -size 32 keep
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"time"
)

type figures map[string]float64

var alone = flag.Bool("alone", false, "there is only one process")

func main() {
	count := flag.Int("count", 1, "number of objects")
	size := flag.Int("size", 32, "bytes of an object")
	work := flag.Duration("work", 0, "computing for each object of churn")
	rest := flag.Duration("rest", time.Second, "pause before memory is measured")
	flag.Parse()

	start := time.Now()
	var f figures
	switch flag.Arg(0) {
	case "keep":
		f = keep(*count, *size, *rest)
	case "drop":
		f = drop(*count, *size, *rest)
	case "churn":
		f = churn(*count, *size, *work)
	default:
		log.Fatalf("there is no workload %q", flag.Arg(0))
	}
	f["seconds"] = time.Since(start).Seconds()
	json.NewEncoder(os.Stdout).Encode(f)
}

// inBoth calls f at home with 0, and then on the member with 1.
func inBoth(f func(process int)) {
	if f(0); *alone {
		return
	}
	home, done := os.Getpid(), make(chan bool)
	for range 10 {
		go func() {
			if os.Getpid() != home {
				f(1)
			}
			done <- os.Getpid() != home
		}()
		if <-done {
			return
		}
	}
	log.Fatal("no goroutine runs in another process")
}

// share fills a list with new objects, and has both processes read them.
func share(objects []*byte, size int) {
	for i := range objects {
		content := make([]byte, size)
		for j := range content {
			content[j] = 1
		}
		objects[i] = &content[0]
	}

	inBoth(func(int) {
		for _, first := range objects {
			if *first != 1 {
				log.Fatal("an object has lost its content")
			}
		}
	})
}

func memoryStats() (stats runtime.MemStats) {
	runtime.ReadMemStats(&stats)
	return stats
}

func resident() float64 {
	var all, pages int
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Sscan(string(text), &all, &pages)
	return float64(pages * os.Getpagesize())
}

// atRest returns the heap and the resident memory of each process. It takes the least of several
// samples, because each starts a survey of the shared objects, and may fall into it.
func atRest(pause time.Duration) (heap, rss [2]float64) {
	heap, rss = [2]float64{1e18, 1e18}, [2]float64{1e18, 1e18}
	for range 2 {
		inBoth(func(i int) {
			time.Sleep(pause)
			for range 5 {
				debug.FreeOSMemory()
				heap[i], rss[i] = min(heap[i], float64(memoryStats().HeapAlloc)), min(rss[i], resident())
			}
		})
	}
	return heap, rss
}

// keep measures the bytes that count more objects take beside their content and a pointer to each,
// in the process that needs more.
func keep(count, size int, pause time.Duration) figures {
	const batch = 1000
	var lists [][]*byte
	grow := func(n int) {
		for range n / batch {
			list := make([]*byte, batch)
			share(list, size)
			lists = append(lists, list)
		}
	}

	grow(count / 4)
	heapBefore, rssBefore := atRest(pause)
	grow(count)
	heap, rss := atRest(pause)
	runtime.KeepAlive(lists)

	beside := func(before, after [2]float64) float64 {
		return max(after[0]-before[0], after[1]-before[1])/float64(count) - float64(size) - 8
	}
	return figures{"heap": beside(heapBefore, heap), "rss": beside(rssBefore, rss)}
}

// drop counts the garbage collections until dropped objects have left both heaps, in the process
// that has fewer. Both make private garbage meanwhile, home four times as much.
func drop(count, size int, pause time.Duration) figures {
	objects := make([]*byte, count)
	share(objects, size)
	time.Sleep(15 * pause) // for the rest after the last survey

	var first, cycles [2]uint32
	inBoth(func(i int) { first[i] = memoryStats().NumGC })
	clear(objects)

	for free := [2]bool{}; !free[0] || !free[1]; {
		inBoth(func(i int) {
			if !free[i] {
				runtime.KeepAlive(make([]byte, count*size/20/(1+3*i)))
			}
			time.Sleep(10 * time.Millisecond)
			stats := memoryStats()
			cycles[i], free[i] = stats.NumGC-first[i], stats.HeapObjects < uint64(count/2)
		})
	}
	runtime.KeepAlive(objects)
	return figures{"cycles": float64(min(cycles[0], cycles[1]))}
}

// churn shares and drops objects, and never asks for a collection. It returns the greatest resident
// memory of a process in each half of the run.
func churn(count, size int, work time.Duration) figures {
	const batch = 1000
	var peaks [2]float64
	for done := 0; done < count; done += batch {
		share(make([]*byte, batch), size)
		inBoth(func(int) {
			for start := time.Now(); time.Since(start) < work*batch/2; {
				continue
			}
			peaks[2*done/count] = max(peaks[2*done/count], resident())
		})
	}
	return figures{"early": peaks[0], "late": peaks[1]}
}
