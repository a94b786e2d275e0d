// This program breaks, closes or replaces a standard stream, as its arguments say. All goroutines must be spread.
package main

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"corpus/internal/steps"
)

var (
	fd     int
	stream *os.File

	// The report goes to the standard output of the start. Members leave it to home, since a pipe would keep them there.
	report   bytes.Buffer
	original int
)

func main() {
	fd = must(strconv.Atoi(os.Args[1]))
	stream = []*os.File{1: os.Stdout, 2: os.Stderr}[fd]
	original = must(syscall.Dup(1))

	switch how := os.Args[3]; os.Args[2] {
	case "full":
		replaceStream(must(os.OpenFile("/dev/full", os.O_WRONLY, 0)))
		writeAndEnd(how)
	case "limited":
		replaceStream(must(os.Create("result")))
		syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 2, Max: 2})
		writeAndEnd(how)
	case "broken, and ignored":
		signal.Ignore(syscall.SIGPIPE)
		fallthrough
	case "broken":
		r, w, _ := os.Pipe()
		r.Close()
		replaceStream(w)
		writeAndEnd(how)
	case "intact":
		writeAndEnd(how)
	case "closed":
		closeAndCreate(how)
	case "busy":
		closeAmidWrites()
	case "replaced":
		result := must(os.Create(os.Args[4]))
		replaceStream(result)
		endInMember(how)
	}
}

func replaceStream(f *os.File) {
	if err := syscall.Dup3(int(f.Fd()), fd, 0); err != nil {
		panic(err)
	}
}

func writeAndEnd(how string) {
	steps.Away(func() {
		switch text := []byte("text\n"); how {
		case "until it fails":
			var err error
			for err == nil {
				_, err = stream.Write(text)
			}
			fmt.Fprintln(&report, err)
		case "raw":
			if _, _, errno := syscall.Syscall(syscall.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&text[0])), 5); errno != 0 {
				fmt.Fprintln(&report, errno)
			}
		case "println":
			println("text")
		case "a file":
			fmt.Fprintln(&report, os.WriteFile("other", text, 0o600))
		default:
			stream.Write(text)
		}
	})
	printReport()

	switch how {
	case "exit":
		os.Exit(0)
	case "raw exit":
		syscall.Exit(0)
	case "exit in a member":
		steps.Away(func() { os.Exit(0) })
	case "own code":
		os.Exit(5)
	}
}

// closeAndCreate gives the stream's number to the file that the last argument names.
func closeAndCreate(how string) {
	switch how {
	case "by a member":
		steps.Away(func() { stream.Close() })
	case "raw, by a member":
		steps.Away(func() { syscall.Close(fd) })
	default:
		stream.Close()
	}
	result := must(os.Create(os.Args[4]))
	fmt.Fprintln(&report, "descriptor", result.Fd())

	steps.Away(func() {
		if how != "raw, by a member" { // after that, the stream is the file in one process too
			_, err := fmt.Fprintln(stream, "stray")
			fmt.Fprintln(&report, err)
		}
		fmt.Fprintln(result, "result")
	})
	printReport()
	endInMember(how)
}

func endInMember(how string) {
	home := os.Getpid()
	switch how {
	case "panic":
		steps.Away(func() { panic("on purpose") })
	case "loss":
		steps.Away(func() {
			os.Mkdir("effect", 0o700)
			if os.Getpid() != home {
				syscall.Kill(os.Getpid(), syscall.SIGKILL)
			}
		})
	}
}

// closeAmidWrites prints a line for each write that succeeds, and then their number.
func closeAmidWrites() {
	var written atomic.Int64
	var begun, ended sync.WaitGroup
	for range 4 {
		begun.Add(1)
		ended.Go(func() {
			for n := int64(0); ; n++ {
				if _, err := fmt.Fprintln(stream, "line"); err != nil {
					written.Add(n)
					return
				}
				if n == 0 {
					begun.Done()
				}
			}
		})
	}

	begun.Wait()
	stream.Close()
	ended.Wait()
	fmt.Fprint(&report, written.Load())
	printReport()
}

func printReport() { must(syscall.Write(original, report.Bytes())) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
