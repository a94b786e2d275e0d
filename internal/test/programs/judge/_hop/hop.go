// Package distgearhop runs single calls of a test in other processes. The judge adds it to the woven
// standard library, so each process has its own copy of its variables.
package distgearhop

import (
	"flag"
	"internal/distgear/member"
	"internal/synctest"
	"reflect"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
)

// The members of a run of three processes. Home keeps the rest of the test, and so checks the results.
const (
	maker = 2
	user  = 3
)

// A hop costs a thousand calls. So a call site hops the first few times and then ever more rarely,
// which still samples the far end of a loop, and a process stops after mostHops.
const (
	firstCalls = 4
	mostHops   = 200
)

var (
	calls [1 << 14]atomic.Uint32 // by site; in a huge package some sites share a counter
	hops  atomic.Uint32
)

// Maker returns a function that does what f does, in the member that makes objects.
func Maker[F any](site int, f F) F {
	if !isDue(site, maker) {
		return f
	}
	return inProcess(maker, f).(F)
}

// User returns a function that does what f does, in the member that only uses objects.
func User[F any](site int, f F) F {
	if !isDue(site, user) {
		return f
	}
	return inProcess(user, f).(F)
}

func isDue(site int, process uint32) bool {
	// The number is 0 in a process that runs alone. Flags are parsed once all packages are initialised.
	if runtime.DGProcess == 0 || runtime.DGProcess == process || hops.Load() >= mostHops || !flag.Parsed() {
		return false
	}
	if n := calls[site%len(calls)].Add(1); n > firstCalls && n&(n-1) != 0 {
		return false
	}
	if synctest.IsInBubble() {
		return false // a bubble lies in one process
	}
	hops.Add(1)
	return !member.StaysHomebound()
}

func inProcess(process uint32, f any) any {
	function := reflect.ValueOf(f)
	if function.IsNil() {
		return f
	}

	return reflect.MakeFunc(function.Type(), func(arguments []reflect.Value) []reflect.Value {
		c := &call{function: function, arguments: arguments}
		member.Call(process, "call of a test", c.run)

		if c.panicked != nil {
			panic(c.panicked)
		}
		if !c.returned {
			runtime.Goexit()
		}
		return c.results
	}).Interface()
}

type call struct {
	function           reflect.Value
	arguments, results []reflect.Value
	returned           bool
	panicked           any
}

// run makes the call on a goroutine of its own, because the function may end its goroutine.
func (c *call) run() {
	report("hop " + strconv.Itoa(syscall.Getpid()))

	done := make(chan struct{})
	go func() {
		defer close(done)
		defer c.recordPanic()

		if c.function.Type().IsVariadic() {
			c.results = c.function.CallSlice(c.arguments)
		} else {
			c.results = c.function.Call(c.arguments)
		}
		c.returned = true
	}()
	<-done
}

// recordPanic also reports the stack, which the caller's second panic will not have.
func (c *call) recordPanic() {
	if c.panicked = recover(); c.panicked != nil {
		stack := make([]byte, 4096)
		report("a call panicked in " + string(stack[:runtime.Stack(stack, false)]))
	}
}

// report writes to the program's standard error, even if a test has replaced os.Stderr.
func report(text string) { syscall.Write(2, []byte("judge: "+text+"\n")) }
