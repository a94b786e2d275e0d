// The program uses C in the ways that libraries do. Its argument names a scene, which needs all goroutines spread.
package main

// #include <stdlib.h>
// #include "work.h"
import "C"

import (
	"fmt"
	"os"
	"runtime"
	"runtime/cgo"
	"unsafe"

	"corpus/internal/steps"
)

var home = os.Getpid()

func main() {
	C.configure(3) // a member's C would still have 1
	map[string]func(){
		"stays": stays, "returns": returns, "reads": reads, "writes": writes,
		"pointers": pointers, "thread": thread, "environment": environment, "database": database,
	}[os.Args[1]]()
}

//export callBack
func callBack(handle C.uintptr_t) { cgo.Handle(handle).Value().(func())() }

func callback(f func()) C.uintptr_t { return C.uintptr_t(cgo.NewHandle(f)) }

// stays has a go statement for each way to use C, and one without.
func stays() {
	handle, results := cgo.NewHandle(3), make(chan int)
	for range 4 {
		go func() { results <- int(C.scale(1)) }()
		go func() { results <- int(C.factor) }()
		go func() { results <- handle.Value().(int) }()
		go func() { results <- 3 }()
		fmt.Print(<-results, <-results, <-results, <-results, ";")
	}
}

// hook changes after the search for anchors has found it harmless.
var hook = func() int { return 0 }

// returns has a goroutine use C in a member.
func returns() {
	handle, session := cgo.NewHandle(3), C.open_session(3)
	var got int
	callHook := func() { got = hook() }
	steps.Away(callHook)
	steps.Where(func(pid int) bool { return pid == home }, callHook) // so it is a member's turn

	hook = map[string]func() int{
		"function": func() int { return int(C.scale(1)) },
		"variable": func() int { return int(C.factor) },
		"handle":   func() int { return handle.Value().(int) },
		"opaque":   func() int { return int(*(*C.int)(unsafe.Pointer(session))) },
	}[os.Args[2]]
	steps.InTurn(callHook)
	fmt.Println(got)
}

// lazyByte returns a byte with the value 7, in a part of a large array that home has not fetched.
func lazyByte() *C.byte {
	const size = 32 << 20
	var array []byte
	steps.Away(func() {
		array = make([]byte, size)
		array[size/2] = 7
	})
	return (*C.byte)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(array)), size/2)) // &array[i] may touch it
}

func reads() {
	fmt.Println("kernel", C.read_by_kernel(lazyByte()))
	fmt.Println("thread", C.read_by_thread(lazyByte()))
	fmt.Println("struct", C.read_job(C.job{at: lazyByte()}))

	p := lazyByte()
	fmt.Println("number", C.read_number(C.uintptr_t(uintptr(unsafe.Pointer(p)))))
	runtime.KeepAlive(p)

	var pinner runtime.Pinner
	j := &C.job{at: lazyByte()}
	pinner.Pin(j.at)
	C.keep_job(j)
	fmt.Println("pinned", C.read_kept())
	pinner.Unpin()
}

// A page keeps its middle away from the cards of other objects.
type page [4096]C.byte

var variable, pinnedVariable page

// commit has home and a member commit, which arms all cards in the mode that verifies.
func commit() { steps.Away(func() {}) }

func writes() {
	try := func(name string, in *page, write func(p *C.byte)) {
		p := &in[len(in)/2]
		steps.Away(func() { *p = 1 })
		commit()
		write(p)

		var got C.byte
		steps.Away(func() { got = *p })
		fmt.Println(name, got)
	}
	pinned := func(p *C.byte) {
		var pinner runtime.Pinner
		pinner.Pin(p)
		C.keep(p)
		commit()
		C.set_kept()
		pinner.Unpin()
	}

	try("pointer", new(page), func(p *C.byte) { C.set(p) })
	try("number", new(page), func(p *C.byte) { C.set_number(C.uintptr_t(uintptr(unsafe.Pointer(p)))) })
	try("struct", new(page), func(p *C.byte) { C.set_job(C.job{at: p}) })
	try("variable", &variable, func(p *C.byte) { C.set_behind(&C.job{at: p}) })
	try("pinned", new(page), pinned)
	try("pinned variable", &pinnedVariable, pinned)
	try("callback", new(page), func(p *C.byte) {
		C.set_after_callback(p, callback(func() {
			for range 30 { // more calls than a goroutine can remember
				C.set(new(C.byte))
			}
			commit()
		}))
	})
	try("panic", new(page), func(p *C.byte) {
		defer func() {
			recover()
			C.set(p)
		}()
		C.set_after_callback(p, callback(func() { panic("through C") }))
	})
}

// pointers has a member work on pointers to C's memory, without following them.
func pointers() {
	type parts struct {
		array, other []C.byte
		session      any
		typed        *C.session
	}
	const size = 1 << 20
	passed := make(chan parts, 1) // the search for anchors does not look into it
	sent := parts{
		array:   unsafe.Slice((*C.byte)(C.calloc(size, 1)), size),
		other:   unsafe.Slice((*C.byte)(C.calloc(1, 1)), 1),
		session: C.open_session(4),
		typed:   C.open_session(5),
	}
	sent.array[size/2] = 7

	passed <- sent
	steps.Away(func() {
		p := <-passed
		passed <- parts{array: p.array[size/2:], other: p.other, session: p.typed, typed: p.session.(*C.session)}
	})
	got := <-passed
	fmt.Println(got.array[0], &got.other[0] == &sent.other[0], C.id_of(got.typed), C.id_of(got.session.(*C.session)))
}

// thread blocks every goroutine until a thread of C calls back.
func thread() {
	called := make(chan string)
	commit()
	C.call_back_later(callback(func() { called <- "called" }))
	fmt.Println(<-called)
}

func environment() {
	steps.Away(func() { os.Setenv("SET_IN_A_MEMBER", "yes") })
	fmt.Println(C.GoString(C.getenv(C.CString("SET_IN_A_MEMBER"))))
}
