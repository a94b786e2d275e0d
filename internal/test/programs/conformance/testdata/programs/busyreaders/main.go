// Readers and adders that never pause neither starve a writer nor see its work half done, and a read
// lock may be released by a goroutine in another process.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	readers = 5
	writes  = 6
)

type ledger struct {
	mu      sync.RWMutex
	debit   int
	_       [1024]byte
	credit  int
	reading atomic.Int32 // the readers that hold mu
	reads   atomic.Uint64
}

// read returns how often it has read before the last write.
func (l *ledger) read() (count uint64) {
	for done := false; !done; count++ {
		l.mu.RLock()
		l.reading.Add(1)
		if l.debit != -l.credit {
			panic("a reader has seen half a write")
		}
		done = l.credit == writes
		l.reads.Add(1)
		l.reading.Add(-1)
		l.mu.RUnlock()
	}
	return count
}

func (l *ledger) write() {
	for range writes {
		time.Sleep(2 * time.Millisecond)
		l.mu.Lock()
		l.debit--
		before := l.reads.Load()
		if l.reading.Load() != 0 || l.reads.Load() != before {
			panic("a reader holds the lock beside the writer")
		}
		l.credit++
		l.mu.Unlock()
	}
}

// handOver locks for reading in some goroutines, and unlocks in others while a writer waits.
func (l *ledger) handOver() (released int) {
	var wg sync.WaitGroup
	for range readers {
		wg.Go(l.mu.RLock)
	}
	wg.Wait()

	var marks [readers]int
	for i := range marks {
		go func() {
			marks[i] = 1
			l.mu.RUnlock()
		}()
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, mark := range marks {
		released += mark
	}
	return released
}

func main() {
	l := new(ledger)
	counts := make(chan uint64)
	for range readers {
		go func() { counts <- l.read() }()
	}
	go l.write()

	var sum uint64
	for range readers {
		sum += <-counts
	}
	fmt.Println(l.credit, sum == l.reads.Load())
	fmt.Println(l.handOver(), l.mu.TryLock())
}
