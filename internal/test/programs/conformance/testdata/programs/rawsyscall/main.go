// The kernel fills a shared variable in a system call that bypasses the scheduler.
package main

import (
	"syscall"

	"corpus/internal/steps"
)

// The padding keeps writes to other variables from covering the name.
var system struct {
	_    [2000]byte
	name syscall.Utsname
	_    [2000]byte
}

func main() {
	fill := func() { syscall.Uname(&system.name) }
	erase := func() { system.name = syscall.Utsname{} }
	steps.Watch(func() any { return system.name.Sysname[:5] }, fill, erase, fill)
}
