// System calls read and write parts of a large array that their process has not touched.
package main

import (
	"bytes"
	"crypto/rand"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"corpus/internal/arrays"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func raw(result, _ uintptr, errno syscall.Errno) uintptr {
	if errno != 0 {
		panic(errno)
	}
	return result
}

func vectors(b []byte) *[2]syscall.Iovec {
	return &[2]syscall.Iovec{{Base: &arrays.Seam(b, 1)[0], Len: 200}, {Base: &arrays.Seam(b, 4)[0], Len: 200}}
}

type message struct {
	header syscall.Msghdr
	length uint32
}

func messageOf(b []byte) *message {
	return &message{header: syscall.Msghdr{Iov: &vectors(b)[0], Iovlen: 2}}
}

// onSocket tries a call on a socket at which a datagram waits, and also prints what the call has sent.
func onSocket(name string, call func(fd int, b []byte) any) {
	arrays.Try(name, func(b []byte) any {
		pair := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_NONBLOCK, 0))
		defer syscall.Close(pair[0])
		defer syscall.Close(pair[1])

		datagram := arrays.New(400)
		must(syscall.Write(pair[1], datagram))
		result := call(pair[0], b)
		n, _ := syscall.Read(pair[1], datagram)
		return []any{result, arrays.Sum(datagram[:max(n, 0)])}
	})
}

func main() {
	files()
	sockets()

	arrays.Try("random", func(b []byte) any {
		part := arrays.Seam(b, 2)
		defer clear(part)
		must(rand.Read(part))
		return bytes.Equal(part, arrays.Seam(arrays.New(len(b)), 2))
	})
	arrays.Try("a struct", func(b []byte) any {
		name := (*syscall.Utsname)(unsafe.Pointer(&arrays.Seam(b, 3)[0]))
		err, first := syscall.Uname(name), &name.Sysname[0]
		defer func() { *name = syscall.Utsname{} }()
		return []any{err, *first}
	})
}

func files() {
	arrays.Try("write", func(b []byte) any {
		fd := must(syscall.Open("file", syscall.O_CREAT|syscall.O_WRONLY, 0o600))
		defer syscall.Close(fd)
		return []any{must(syscall.Write(fd, b[7:])), arrays.Sum(must(os.ReadFile("file")))}
	})
	arrays.Try("read", func(b []byte) any {
		fd := must(syscall.Open("file", syscall.O_RDONLY, 0))
		defer syscall.Close(fd)
		return must(syscall.Read(fd, b[3:]))
	})
	arrays.Try("pwrite and pread", func(b []byte) any {
		fd := must(syscall.Open("file", syscall.O_RDWR, 0))
		defer syscall.Close(fd)
		return must(syscall.Pwrite(fd, arrays.Seam(b, 1), 9)) + must(syscall.Pread(fd, arrays.Seam(b, 5), 0))
	})

	f := must(os.OpenFile("file", os.O_RDWR, 0))
	arrays.Try("a file of main", func(b []byte) any {
		return must(f.Write(arrays.Seam(b, 1))) + must(f.ReadAt(arrays.Seam(b, 3), 50)) + must(f.Read(arrays.Seam(b, 5)))
	})
}

func sockets() {
	sendmmsg := map[string]uintptr{"amd64": 307, "arm64": 269}[runtime.GOARCH]

	for _, trap := range []uintptr{syscall.SYS_WRITEV, syscall.SYS_READV} {
		onSocket("vectors", func(fd int, b []byte) any {
			return raw(syscall.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(vectors(b))), 2))
		})
	}
	for _, trap := range []uintptr{syscall.SYS_SENDMSG, syscall.SYS_RECVMSG} {
		onSocket("a message", func(fd int, b []byte) any {
			return raw(syscall.Syscall(trap, uintptr(fd), uintptr(unsafe.Pointer(messageOf(b))), 0))
		})
	}
	for _, trap := range []uintptr{sendmmsg, syscall.SYS_RECVMMSG} {
		onSocket("messages", func(fd int, b []byte) any {
			return raw(syscall.Syscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(messageOf(b))), 1, 0, 0, 0))
		})
	}
	for _, trap := range []uintptr{syscall.SYS_SENDTO, syscall.SYS_RECVFROM} {
		onSocket("a datagram", func(fd int, b []byte) any {
			return raw(syscall.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(&arrays.Seam(b, 2)[0])), 200, 0, 0, 0))
		})
	}

	// The kernel writes the list of interfaces behind a second pointer.
	onSocket("ioctl", func(fd int, b []byte) any {
		part := arrays.Seam(b, 2)
		defer clear(part)
		request := struct {
			size int32
			list *byte
		}{int32(len(part)), &part[0]}
		return raw(syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.SIOCGIFCONF, uintptr(unsafe.Pointer(&request))))
	})
}
