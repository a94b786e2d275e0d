// The kernel and the runtime write shared memory that they find through other pointers.
package main

import (
	"bytes"
	"fmt"
	"runtime"
	"runtime/metrics"
	"syscall"
	"unsafe"

	"corpus/internal/steps"
)

// receive lets read fill a buffer, in so many parts, from a socket.
func receive(parts int, read func(fd uintptr, vectors []syscall.Iovec)) func([]byte) {
	return func(buffer []byte) {
		pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0)
		if err != nil {
			panic(err)
		}
		defer syscall.Close(pair[0])
		defer syscall.Close(pair[1])
		syscall.Write(pair[0], bytes.Repeat([]byte{1}, len(buffer)))

		var vectors []syscall.Iovec
		for size := len(buffer) / parts; len(buffer) > 0; buffer = buffer[size:] {
			vectors = append(vectors, syscall.Iovec{Base: &buffer[0], Len: uint64(size)})
		}
		read(uintptr(pair[1]), vectors)
	}
}

func readv(fd uintptr, vectors []syscall.Iovec) {
	syscall.Syscall(syscall.SYS_READV, fd, uintptr(unsafe.Pointer(&vectors[0])), uintptr(len(vectors)))
}

func rawReadv(fd uintptr, vectors []syscall.Iovec) {
	syscall.RawSyscall(syscall.SYS_READV, fd, uintptr(unsafe.Pointer(&vectors[0])), uintptr(len(vectors)))
}

func recvmsg(fd uintptr, vectors []syscall.Iovec) {
	message := syscall.Msghdr{Iov: &vectors[0], Iovlen: uint64(len(vectors))}
	syscall.Syscall(syscall.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&message)), 0)
}

func recvmmsg(fd uintptr, vectors []syscall.Iovec) {
	message := struct {
		syscall.Msghdr
		received uint32
	}{Msghdr: syscall.Msghdr{Iov: &vectors[0], Iovlen: uint64(len(vectors))}}
	syscall.Syscall6(syscall.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&message)), 1, 0, 0, 0)
}

func main() {
	steps.Filled("readv", receive(2, readv))
	steps.Filled("readv with many parts", receive(64, readv))
	steps.Filled("a raw readv", receive(2, rawReadv))
	steps.Filled("recvmsg", receive(2, recvmsg))
	steps.Filled("recvmmsg", receive(2, recvmmsg))

	for range 4 {
		samples, records := make([]metrics.Sample, 200), make([]runtime.StackRecord, 100)
		for i := range samples {
			samples[i].Name = "/gc/heap/goal:bytes"
		}
		steps.InTurn(func() {
			metrics.Read(samples)
			runtime.GoroutineProfile(records)
		})
		fmt.Println(samples[100].Value.Kind() == metrics.KindUint64, len(records[0].Stack()) > 0)
	}
}
