package objects

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
)

var errNested = fmt.Errorf("%w: a transaction within the function of another would commit at each of its attempts, also if that one changes nothing in the end: pass the outer Tx on and use it, or begin this one afterwards", ErrInvalid)

// nesting finds a transaction that runs within the function of another, at the same node.
//
// That function gets no context which could carry a mark, and Go has no identity of goroutines. So nesting
// looks for the outer call on the stack, but only while some function of a transaction runs at the node.
type nesting struct {
	running  atomic.Int32 // functions
	returnTo uintptr      // the address in call to which they return
}

// init must be called before the other methods.
func (n *nesting) init() {
	_ = n.call(func(*TxHandle) error {
		var callers [1]uintptr
		runtime.Callers(2, callers[:])
		n.returnTo = callers[0]
		return nil
	}, nil)
}

// call calls the function of a transaction. It is not inlined, so that there is just one address to look for.
//
//go:noinline
func (n *nesting) call(f func(*TxHandle) error, handle *TxHandle) error {
	n.running.Add(1)
	defer n.running.Add(-1)
	return f(handle)
}

// isNested reports whether the calling goroutine is within call.
func (n *nesting) isNested() bool {
	if n.running.Load() == 0 {
		return false
	}

	var callers [64]uintptr
	for skip := 0; ; skip += len(callers) {
		found := runtime.Callers(skip, callers[:])
		if slices.Contains(callers[:found], n.returnTo) {
			return true
		}
		if found < len(callers) {
			return false
		}
	}
}
