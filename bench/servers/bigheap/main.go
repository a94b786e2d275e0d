// Bigheap is a server with a private heap of 1 GiB and 10 000 idle goroutines, for measuring a look at private memory.
// Its arguments are an address and a shape: "sessions", or "list" for the smallest possible objects.
package main

import (
	"log"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	heapSize   = 1 << 30
	goroutines = 10_000
)

type session struct {
	name  string
	seen  time.Time
	items []int64
}

type node struct {
	next  *node
	value int64
}

var (
	hits     atomic.Int64 // the root
	sessions = map[string]*session{}
	list     *node
)

func main() {
	for i := 0; i%200_000 != 0 || liveHeap() < heapSize; i++ {
		if os.Args[2] == "list" {
			list = &node{next: list}
			continue
		}
		name := "user-" + strconv.Itoa(i)
		sessions[name] = &session{name, time.Now(), make([]int64, 4)}
	}
	debug.FreeOSMemory()
	for range goroutines {
		go func() { select {} }()
	}

	// Each request changes one word of the heap, which a look has to find.
	server := &http.Server{Addr: os.Args[1], ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if hits.Add(1); list != nil {
			atomic.AddInt64(&list.next.value, 1)
		} else {
			atomic.AddInt64(&sessions["user-77777"].items[2], 1)
		}
	})}
	log.Fatal(server.ListenAndServe())
}

// liveHeap collects only once the heap seems large enough, since a collection of it takes seconds.
func liveHeap() uint64 {
	var stats runtime.MemStats
	if runtime.ReadMemStats(&stats); stats.HeapAlloc >= heapSize {
		runtime.GC()
		runtime.ReadMemStats(&stats)
	}
	return stats.HeapAlloc
}
