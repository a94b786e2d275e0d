// Shared memory is written by a receive, by the clearing of a large value with pointers, by package
// reflect in a map, and by system calls whose reach is not known.
package main

import (
	"reflect"
	"syscall"
	"unsafe"

	"corpus/internal/steps"
)

// The margins keep a write to one field from marking the card of another.
type state struct {
	names  [100]string
	_      [4096]byte
	device struct {
		name  [16]byte
		index int32
		_     [20]byte
	}
	_ [4096]byte
}

// Only a variable with a name is filled by the channel itself, without a copy in between.
var received [3]int

//go:noinline
func wipe(names *[100]string) { *names = [100]string{} }

func nameLoopback(s *state) {
	socket, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_DGRAM, 0)
	syscall.Syscall(syscall.SYS_IOCTL, uintptr(socket), syscall.SIOCGIFNAME, uintptr(unsafe.Pointer(&s.device)))
	syscall.Close(socket)
}

func main() {
	s, values, squares := new(state), make(chan [3]int, 1), map[int]int{}
	s.names[99], s.device.index = "last", 1
	values <- [3]int{1, 2, 3}

	steps.Watch(func() any { return []any{received, s.names[99], s.device.name[:2], squares} },
		func() { received = <-values },
		func() {
			private := make(chan [3]int, 1)
			private <- [3]int{4, 5, 6}
			received = <-private
		},
		func() { wipe(&s.names) },
		func() { reflect.ValueOf(squares).SetMapIndex(reflect.ValueOf(3), reflect.ValueOf(9)) },
		func() { nameLoopback(s) },

		// After a process has mapped memory for code of its own, it compares all shared memory.
		func() {
			syscall.Mmap(-1, 0, 4096, syscall.PROT_READ|syscall.PROT_EXEC, syscall.MAP_ANON|syscall.MAP_PRIVATE)
			received[0] = 7
		},
		func() { s.names[99] = "again" },
	)
}
