// Terminal has workers that ask for the terminal's width after each job, as a progress bar does. They begin at home. One
// that finds itself in a member kills that right after the question, and the program ends when it is back.
package main

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

var (
	home   = os.Getpid()
	result atomic.Uint64
	isOver atomic.Bool
)

func main() {
	var begun, workers sync.WaitGroup
	begun.Add(4)
	for range 4 {
		workers.Go(func() {
			askWidth()
			begun.Done()
			work()
		})
	}

	begun.Wait()
	fmt.Println("all have asked")
	workers.Wait()
	fmt.Println("a worker has moved, and survived")
}

func work() {
	for x := uint64(1); !isOver.Load(); {
		for range 3_000_000 {
			x ^= x<<13 ^ x>>7
		}
		result.Swap(x)
		askWidth()

		if os.Getpid() != home {
			dieAfterAsking()
		}
	}
}

func dieAfterAsking() {
	// The call to home makes sure that the hub has a checkpoint within this function.
	isOver.Store(true)
	os.Chmod("missing", 0)

	askWidth()
	if pid := os.Getpid(); pid != home {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

func askWidth() {
	var size [4]uint16
	syscall.Syscall(syscall.SYS_IOCTL, os.Stderr.Fd(), syscall.TIOCGWINSZ, uintptr(unsafe.Pointer(&size)))
}
