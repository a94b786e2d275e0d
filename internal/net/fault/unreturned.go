package fault

import (
	"cmp"
	"fmt"
)

// Unreturned is the failure of a user's function that panicked or ended its goroutine.
type Unreturned struct {
	Value any // of the panic; nil after runtime.Goexit
	Stack string
}

// Recovered returns the failure of a user's function that did not return. Call it in a deferred
// function on the same goroutine, with the results of recover and debug.Stack.
//
// Only deferred calls run after runtime.Goexit, so the report must be sent by a deferred call too.
func Recovered(v any, stack []byte) *Unreturned { return &Unreturned{v, string(stack)} }

// Error describes the panic or the exit.
func (u *Unreturned) Error() string {
	if u.Value == nil {
		return "it ended its goroutine instead of returning (runtime.Goexit, which FailNow, Fatal and Skip of a test call)"
	}
	return fmt.Sprintf("panic: %v", u.Value)
}

// StackOf returns the stack of the panic that caused err, in this process or in another one. It
// returns "" if there was no panic.
func StackOf(err error) (stack string) {
	walk(err, func(e error) bool {
		switch e := e.(type) { //nolint:errorlint // walk takes the tree apart
		case *Unreturned:
			stack = cmp.Or(stack, e.Stack)
		case *Trace:
			stack = cmp.Or(stack, e.Stack)
		}
		return true
	}, func(error) {})
	return Clip(stack)
}
