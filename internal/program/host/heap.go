package host

// This file gives the run's heap its time and its room: slices of work, ticks, and a temporary file.

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/base/gcpace"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/table"
)

const (
	congestedAt = 1 << 20 // bytes of a backlog at which transfers to its process pause

	// graceWhenFull is the number of bytes that each process may still send while the disk is full. A
	// program needs a few messages to handle Ctrl-C and to exit.
	graceWhenFull = 1 << 20

	tickAfter = 40 * time.Millisecond
	retryDisk = 250 * time.Millisecond
)

// heapState is the part of a Host that serves the heap. Host.mu guards it.
type heapState struct {
	memory int64 // see SetMemory
	notify func(line string)

	heapFile *statefile.File
	pool     *table.Pool // keeps in memory what heapFile refuses
	garbage  gcpace.Pacer

	working bool        // the goroutine work runs
	ticker  *time.Timer // nil unless a tick is awaited
}

func (h *Host) configureHeap() {
	h.notify = func(string) {}
	h.heapFile = statefile.New("")
	h.pool = table.NewPool(h.heapFile)
	pages := h.pool.NewTable()

	h.machine.Configure(heap.Config{
		Store:  func() heap.Store { return pages },
		Memory: func() int64 { return cmp.Or(h.memory, math.MaxInt64) },
		Congested: func(number uint32) bool {
			p := h.processes[number]
			return p != nil && len(p.backlog) > congestedAt
		},
	})
}

// SetMemory sets how many bytes the run's heap may take in memory. The rest is in a temporary file.
// Zero means no limit.
func (h *Host) SetMemory(bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.memory = bytes
}

// SetNotify sets the receiver of lines for the user, which say that the run waits for room on the
// disk, or goes on.
func (h *Host) SetNotify(notify func(line string)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.notify = notify
}

// HeapUsage returns the size of the run's heap.
func (h *Host) HeapUsage() heap.Usage {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.HeapUsage()
}

// WaitsForRoom reports whether the run waits for room on the disk.
func (p *Process) WaitsForRoom() bool {
	p.host.mu.Lock()
	defer p.host.mu.Unlock()
	return p.host.diskIsFull()
}

func (h *Host) diskIsFull() bool { return h.pool.Err() != nil }

func (h *Host) hasWork() bool { return !h.ended && (h.diskIsFull() || h.machine.Busy()) }

// scheduleWork sees to it that the machine gets the calls that it needs. It follows every change of
// the machine, and the end of a congestion.
func (h *Host) scheduleWork() {
	h.garbage.Check(h.machine.HeapUsage().InMemory)
	if !h.working && h.hasWork() {
		h.working = true
		h.goroutines.Go(h.work)
	}
	if h.ticker == nil && !h.ended && h.machine.NeedsTick() {
		h.ticker = time.AfterFunc(h.stretch(tickAfter), h.tick)
	}
}

func (h *Host) tick() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.ticker = nil
	if !h.ended && !h.diskIsFull() {
		h.machine.Tick()
		h.flush()
	}
}

// work does what the readers have left unfinished.
func (h *Host) work() {
	h.mu.Lock()
	defer h.mu.Unlock()

	for h.hasWork() {
		if h.diskIsFull() {
			h.awaitDisk()
		} else {
			h.machine.Work()
		}
		h.flush()

		// Fetches and the writers of backlogs get their turn between two slices.
		h.mu.Unlock()
		runtime.Gosched()
		h.mu.Lock()
	}
	h.working = false
}

// awaitDisk returns when the file has taken the changes that it refused, or the run has ended. It
// releases mu while it waits.
func (h *Host) awaitDisk() {
	h.notifyUser(fmt.Sprintf("the program waits until there is space for its shared memory in %s: %v; %s chooses another directory",
		disk.TempDir(), h.pool.Err(), disk.EnvTempDir))

	for h.diskIsFull() {
		h.mu.Unlock()
		select {
		case <-time.After(retryDisk):
		case <-h.done:
		}
		h.mu.Lock()

		if h.ended {
			return
		}
		h.pool.Flush()
	}

	for _, p := range h.processes {
		p.readWhenFull = 0
	}
	h.notifyUser("there is space again, and the program continues")
}

// notifyUser releases mu meanwhile, since a terminal may block.
func (h *Host) notifyUser(line string) {
	notify := h.notify
	h.mu.Unlock()
	defer h.mu.Lock()
	notify(line)
}
