// The server keeps in its state what C writes, and what only its own C can use.
package main

/*
#include <stdlib.h>
#include <sys/file.h>

typedef struct session session; // incomplete for Go

static session *open_session(int id) { int *s = malloc(sizeof *s); *s = id; return (session *)s; }
static int id_of(session *s) { return *(int *)s; }

static int *kept;
static void keep(int *p) { kept = p; }
static void add(int *p) { ++*p; }
static void add_kept(void) { add(kept); }
*/
import "C"

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"runtime/cgo"
	"slices"
	"sync"
	"syscall"
	"unsafe"
)

type entry struct {
	session *C.session
	number  *C.int
	handle  cgo.Handle
}

type store struct {
	mu      sync.Mutex
	counts  []C.int
	entries map[string]entry

	// Each copy has these two for itself, by their types.
	session *C.session
	handle  cgo.Handle

	untyped unsafe.Pointer
}

var state = &store{counts: make([]C.int, 4096), entries: map[string]entry{}}

var pinner runtime.Pinner

func main() {
	state.session, state.handle = C.open_session(C.int(os.Getpid())), cgo.NewHandle(os.Getpid())
	if slices.Contains(os.Args, "untyped") {
		state.untyped = C.malloc(1)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, answer(lines.Text()))
			}
		}()
	}
}

func answer(request string) (result any) {
	defer func() {
		if text := recover(); text != nil {
			result = text
		}
	}()
	state.mu.Lock()
	defer state.mu.Unlock()

	count := &state.counts[len(state.counts)/2]
	switch request {
	case "own":
		return int(C.id_of(state.session)) == os.Getpid() && state.handle.Value() == os.Getpid()
	case "add":
		C.add(count)
	case "pin":
		pinner.Pin(count)
		C.keep(count)
	case "add pinned":
		C.add_kept()
	case "open database":
		file, _ := syscall.Open(os.Args[1], syscall.O_RDWR|syscall.O_CREAT, 0o600)
		return C.flock(C.int(file), C.LOCK_EX)
	case "count":
		return *count

	case "store session":
		state.entries["session"] = entry{session: C.open_session(7)}
	case "store number":
		number := (*C.int)(C.malloc(4))
		*number = 7
		state.entries["number"] = entry{number: number}
	case "store handle":
		state.entries["handle"] = entry{handle: cgo.NewHandle(7)}
	case "make handle":
		cgo.NewHandle(8)
	case "session":
		return C.id_of(state.entries["session"].session)
	case "number":
		return *state.entries["number"].number
	case "handle":
		return state.entries["handle"].handle.Value()
	}
	return "ok"
}
