// Lazy has a member use large arrays in the way that its argument names. It panics at a wrong result.
package main

import (
	"crypto/subtle"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

const (
	chunks = 128
	size   = chunks * arrays.Chunk
)

func main() {
	map[string]func(){
		"parts": parts, "scattered": scattered, "streams": streams, "assembly": assembly, "remapped": remapped,
		"vacant": vacant, "many": many, "protected": protected, "child": child, "deadlock": deadlock, "exit": exit,
	}[os.Args[1]]()
}

func require(ok bool, what ...any) {
	if !ok {
		panic(fmt.Sprintln(what...))
	}
}

// compare makes changes to an array in members, and to a private one here.
func compare(changes ...func(b []byte)) {
	shared, private := arrays.New(size), arrays.New(size)
	for _, change := range changes {
		steps.Away(func() { change(shared) })
		change(private)
	}
	require(arrays.Sum(shared) == arrays.Sum(private), "the arrays differ")
}

func parts() {
	part := func(i int) func([]byte) {
		return func(b []byte) {
			own := b[i*size/2:][:size/8]
			own[0] = byte(arrays.Sum(own))
		}
	}
	compare(part(0), part(1))
}

// scattered writes the last card of chunks, whose barrier also covers the first card of the next.
func scattered() {
	compare(func(b []byte) {
		for i := range 16 {
			b[(i*5%16*8+1)*arrays.Chunk-1]++
		}
	})
}

func streams() {
	compare(func(b []byte) {
		for i := 0; i < size/3; i += 4096 {
			b[0] += b[i] + b[size/3+i] + b[size-1-i]
		}
	})
}

// assembly is given a slice whose capacity is the whole array.
func assembly() { compare(func(b []byte) { subtle.XORBytes(b, b[:64], b[64:128]) }) }

// remapped takes /proc/self/mem away from the runtime.
func remapped() {
	compare(func(b []byte) {
		for fd := range 20 {
			if target, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); strings.HasSuffix(target, "/mem") {
				null, _ := syscall.Open(os.DevNull, syscall.O_RDONLY, 0)
				require(syscall.Dup3(null, fd, syscall.O_CLOEXEC) == nil)
			}
		}
		copy(b[:size/16], b[size-size/16:])
	})
}

// vacant reads zeroes and makes garbage, beside an array that would allow a lot of it.
func vacant() {
	const garbage = 256 // MiB
	mebibytes, _ := strconv.Atoi(os.Args[2])
	b := make([]byte, mebibytes<<20)

	steps.Away(func() {
		var before, after runtime.MemStats
		percent, limit := debug.SetGCPercent(-1), debug.SetMemoryLimit(96<<20)
		runtime.ReadMemStats(&before)
		for range garbage {
			arrays.New(1 << 20)
		}
		runtime.ReadMemStats(&after)
		require(after.NumGC-before.NumGC < garbage/8, "collections under a limit:", after.NumGC-before.NumGC)

		// This comes second: garbage that lies 4 GiB from the array leaves twins, which count against a limit.
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
		for range garbage {
			arrays.New(1 << 20)
		}

		arrays.Sum(b[:128<<20])
		status, _ := os.ReadFile("/proc/self/status")
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		peak, _ := strconv.Atoi(strings.Fields(rest)[0])
		require(peak < 192<<10, "KiB at the peak:", peak)
	})
}

// many touches every other chunk of many arrays.
func many() {
	count, _ := strconv.Atoi(os.Args[2])
	all := make([][]byte, count)
	for i := range all {
		all[i] = make([]byte, 4*arrays.Chunk)
		all[i][arrays.Chunk] = byte(i)
	}
	steps.Away(func() {
		for _, b := range all {
			b[3*arrays.Chunk] = b[arrays.Chunk]
		}
	})
	for i, b := range all {
		require(b[3*arrays.Chunk] == byte(i), "array", i)
	}
}

// protected has a fault that no chunk cures.
func protected() {
	b := arrays.New(arrays.Size)
	steps.Away(func() {
		debug.SetPanicOnFault(true)
		require(syscall.Mprotect(b[:4096], syscall.PROT_READ) == nil)
		defer syscall.Mprotect(b[:4096], syscall.PROT_READ|syscall.PROT_WRITE)
		defer func() { require(recover() != nil, "no fault") }()
		b[0]++
	})
}

func child() {
	b := arrays.New(arrays.Size)
	sum := arrays.Sum(b)
	steps.Away(func() {
		seen, err := exec.Command("sh", "-c", "env; ls -l /proc/self/fd").Output()
		for _, leak := range []string{"DISTGEAR_WOVEN", "socket:", "/mem\n"} {
			require(err == nil && !strings.Contains(string(seen), leak), err, "the child sees", leak)
		}
		require(arrays.Sum(b) == sum)
	})
}

func deadlock() {
	b := arrays.New(arrays.Size)
	steps.Away(func() { make(chan byte) <- b[0] })
}

// exit has a member end the program while home waits for a chunk, in assembly. The test then closes
// the standard input.
func exit() {
	results := make(chan []byte)
	go steps.Where(func(pid int) bool { return pid != home }, func() {
		results <- make([]byte, 2*size)
		syscall.Read(0, make([]byte, 1))
		fmt.Println("last words")
		os.Exit(7)
	})
	fmt.Println(arrays.Sum(<-results))
}

var home = os.Getpid()
