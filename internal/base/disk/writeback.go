package disk

import (
	"os"
	"sync"
)

// A writeback passes the slabs that were written from the kernel's cache on to the disk, a few at a time.
//
// The file needs no sync. But left alone, the kernel writes gigabytes of it at once, and a sync of
// another file on that disk then takes a second.
type writeback struct {
	file      *os.File
	goroutine sync.WaitGroup

	mu      sync.Mutex
	dirty   map[int64]bool // by the offset of a slab
	queue   []int64        // the same, oldest first
	running bool
}

const (
	// writebackAfter is the number of slabs that may stay in the cache. They may soon be written again.
	writebackAfter = 32
	writebackStep  = 8 // slabs that the disk gets at once
)

// SpreadWrites makes the DB write its values to the disk steadily, for the sake of a log on the same
// disk. It must precede the first update, and has an effect only on Linux.
func (db *DB) SpreadWrites() {
	db.writeback = &writeback{file: db.values.file, dirty: map[int64]bool{}}
}

// add records a write within one slab. It never waits for the disk. w may be nil.
func (w *writeback) add(offset int64) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()

	if slab := offset - offset%slabSize; !w.dirty[slab] {
		w.dirty[slab] = true
		w.queue = append(w.queue, slab)
	}
	if !w.running && len(w.queue) > writebackAfter {
		w.running = true
		w.goroutine.Go(func() {
			for slabs := w.take(); slabs != nil; slabs = w.take() {
				writeSlabs(w.file, slabs)
			}
		})
	}
}

// take returns the next slabs to write, or nil if the goroutine is to end.
func (w *writeback) take() (slabs []int64) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.running = len(w.queue) > writebackAfter; !w.running {
		return nil
	}
	slabs, w.queue = w.queue[:writebackStep], w.queue[writebackStep:]
	for _, slab := range slabs {
		delete(w.dirty, slab)
	}
	return slabs
}

// stop ends the goroutine. w may be nil.
func (w *writeback) stop() {
	if w == nil {
		return
	}
	w.mu.Lock()
	w.queue = nil
	w.mu.Unlock()
	w.goroutine.Wait()
}
