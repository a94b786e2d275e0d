// Opener has workers that get and use descriptors only through function values, which they do not keep. They go on
// for a while after a line of input.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	open, read = syscall.Open, syscall.Pread

	opened, ended sync.WaitGroup
	stops         atomic.Bool
	beat          atomic.Int32
)

type source interface {
	open()
	isOpen() bool
}

type rawFile struct{ descriptor int }

func (f *rawFile) open() { f.descriptor, _ = open("/proc/self/exe", syscall.O_RDONLY, 0) }

func (f *rawFile) isOpen() bool {
	magic := make([]byte, 4)
	read(f.descriptor, magic, 0)
	return string(magic) == "\x7fELF"
}

func main() {
	const workers = 8
	opened.Add(workers)
	for range workers {
		ended.Go(func() { readUntilStopped(new(rawFile)) })
	}
	opened.Wait()
	fmt.Println("running")

	fmt.Scanln()
	time.Sleep(time.Second)
	stops.Store(true)
	ended.Wait()
}

//go:noinline
func readUntilStopped(file any) {
	file.(source).open()
	for opened.Done(); !stops.Load(); beat.Swap(0) {
		for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
		}
		if !file.(source).isOpen() {
			panic("the descriptor is gone")
		}
	}
}
