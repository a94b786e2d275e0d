package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type source interface {
	open()
	isOpen() bool
}

type rawFile struct{ descriptor int }

func (f *rawFile) open() { f.descriptor, _ = syscall.Open("/proc/self/exe", syscall.O_RDONLY, 0) }

func (f *rawFile) isOpen() bool {
	magic := make([]byte, 4)
	syscall.Pread(f.descriptor, magic, 0)
	return string(magic) == "\x7fELF"
}

// poolWithDescriptors has workers whose use of descriptors no search of their code finds. They go on for a while
// after a line of input.
func poolWithDescriptors() {
	var opened, ended sync.WaitGroup
	var stops atomic.Bool
	opened.Add(workers)
	for range workers {
		ended.Go(func() { readUntil(new(rawFile), &opened, &stops) })
	}
	opened.Wait()
	fmt.Println("running")

	input.Scan()
	time.Sleep(5 * longTask)
	stops.Store(true)
	ended.Wait()
}

//go:noinline
func readUntil(file any, opened *sync.WaitGroup, stops *atomic.Bool) {
	file.(source).open()
	for opened.Done(); !stops.Load(); counter.Swap(0) {
		if compute(5 * time.Millisecond); !file.(source).isOpen() {
			panic("the descriptor is gone")
		}
	}
}
