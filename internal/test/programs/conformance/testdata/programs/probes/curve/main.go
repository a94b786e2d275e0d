// Waves of parcels are made, used in other processes and dropped. After each the program prints the
// heap of every process, and waits for a byte of input.
//
//	curve PROCESSES WAVES PARCELS
package main

import (
	"context"
	"encoding/json"
	"os"
	"runtime"
	"strconv"
	"sync"
	"time"

	"corpus/internal/steps"
)

type parcel struct {
	mu      sync.Mutex
	self    *parcel
	hands   map[*parcel]int
	inbox   chan *parcel
	done    chan struct{}
	ctx     context.Context
	cancel  func()
	timer   *time.Timer
	payload []byte
}

func wave(parcels int) {
	packed := make(chan *parcel, parcels)
	steps.InTurn(func() {
		for range parcels {
			p := &parcel{inbox: make(chan *parcel, 1), done: make(chan struct{}), timer: time.NewTimer(time.Hour), payload: make([]byte, 4096)}
			p.self, p.hands = p, map[*parcel]int{p: 1}
			p.ctx, p.cancel = context.WithTimeout(context.Background(), time.Hour)
			packed <- p
		}
		close(packed)
	}, func() {
		for p := range packed {
			p.mu.Lock()
			p.hands[p]++
			p.payload[0]++
			p.mu.Unlock()
			p.inbox <- p
			close(p.done)
			p.cancel()
		}
	})
}

// awaitCollection returns when an object that it has shared is freed.
func awaitCollection() {
	freed, holder := make(chan bool, 1), make(chan *[64]byte, 1)
	func() {
		marker := new([64]byte)
		runtime.AddCleanup(marker, func(freed chan bool) { freed <- true }, freed)
		holder <- marker
		steps.Together(2, func(int) { _ = len(holder) })
		<-holder
	}()

	for len(freed) == 0 {
		runtime.GC()
		time.Sleep(time.Millisecond)
	}
}

func heapOfAll(processes int) map[int]map[string]uint64 {
	heaps := map[int]map[string]uint64{}
	for len(heaps) < processes {
		steps.InTurn(func() {
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			heaps[os.Getpid()] = map[string]uint64{"objects": stats.HeapObjects, "KiB": stats.HeapAlloc >> 10}
		})
	}
	return heaps
}

func main() {
	processes, _ := strconv.Atoi(os.Args[1])
	waves, _ := strconv.Atoi(os.Args[2])
	parcels, _ := strconv.Atoi(os.Args[3])

	for range waves {
		wave(parcels)
		awaitCollection()
		awaitCollection() // the hub forgets tokens a round later
		json.NewEncoder(os.Stdout).Encode(heapOfAll(processes))
		os.Stdin.Read(make([]byte, 1))
	}
}
