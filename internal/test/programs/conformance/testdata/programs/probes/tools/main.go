// Uses the CPU profiler, or waits for SIGQUIT, in the way that its argument names. The test names a
// member by writing its process id to standard input.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"syscall"
	"time"
	"unsafe"
)

var profile bytes.Buffer

func main() {
	switch os.Args[1] {
	case "joins":
		joins()
	case "left":
		left()
	case "killed":
		killed()
	case "catches":
		catches()
	case "sticks":
		sticks()
	}
	os.Stdout.Write(profile.Bytes())
}

// joins takes two profiles. A member starts and stops the second, and another joins meanwhile.
func joins() {
	start()
	pprof.StopCPUProfile()
	profile.Reset()

	member := readProcess()
	runIn(member, func() {
		runtime.SetCPUProfileRate(1) // home's rate must replace this one
		start()
	})
	if pprof.StartCPUProfile(new(bytes.Buffer)) == nil {
		log.Fatal("a second profile has begun")
	}
	fmt.Println("ready")

	pprof.Do(context.Background(), pprof.Labels("phase", "work"), func(context.Context) {
		spin()
		runIn(member, spin)
		runIn(readProcess(), spin)
	})
	runIn(member, pprof.StopCPUProfile)
}

// left stops the profile when a member that has worked is gone.
func left() {
	member := readProcess()
	start()
	runIn(member, spin)

	fmt.Println("ready")
	for syscall.Kill(member, 0) == nil {
		time.Sleep(time.Millisecond)
	}
	pprof.StopCPUProfile()
}

// killed stops the profile while the hub may not know yet that a member is dead.
func killed() {
	readProcess()
	start()
	spin()

	fmt.Println("ready")
	fmt.Scan(new(string))
	pprof.StopCPUProfile()
}

func catches() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGQUIT)
	fmt.Println("ready")
	fmt.Println(<-signals)
}

// sticks keeps its processor for ever, in a system call that Go's scheduler does not know of.
func sticks() {
	var pipe [2]int
	if err := syscall.Pipe(pipe[:]); err != nil {
		log.Fatal(err)
	}
	ready := []byte("ready\n")

	// Nothing between the two calls gives the processor away.
	for {
		syscall.RawSyscall(syscall.SYS_WRITE, 1, uintptr(unsafe.Pointer(&ready[0])), uintptr(len(ready)))
		syscall.RawSyscall(syscall.SYS_READ, uintptr(pipe[0]), uintptr(unsafe.Pointer(&ready[0])), 1)
	}
}

func start() {
	if err := pprof.StartCPUProfile(&profile); err != nil {
		log.Fatal(err)
	}
}

func readProcess() (pid int) {
	if _, err := fmt.Scan(&pid); err != nil {
		log.Fatal(err)
	}
	return pid
}

// runIn starts goroutines until one has run f in a process.
func runIn(pid int, f func()) {
	for done := false; !done; {
		there := make(chan bool)
		go func() {
			if os.Getpid() == pid {
				f()
			}
			there <- os.Getpid() == pid
		}()
		done = <-there
	}
}

// spin uses the processor for as long as twenty samples take.
//
//go:noinline
func spin() {
	for end := cpuTime() + 200*time.Millisecond; cpuTime() < end; {
		for range 1 << 20 {
		}
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
