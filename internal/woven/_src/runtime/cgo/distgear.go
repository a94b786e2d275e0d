package cgo

// This file keeps a Handle from being looked up in another process than its own, where the number would stand for
// another value. Its functions are not inlined: member/cgo.go finds their callers by that.

import "runtime"

//go:noinline
func NewHandle(v any) Handle {
	runtime.DGUseC()
	return NewHandleNative(v) | Handle(runtime.DGHandleMark)
}

// dgOwn returns the number under which this process has the handle.
//
//go:noinline
func (h Handle) dgOwn() Handle {
	runtime.DGUseC()
	if runtime.DGHandleMark == 0 {
		return h
	}

	mark, number := runtime.DGSplitHandle(uintptr(h))
	if mark != 0 && mark != runtime.DGHandleMark {
		panic("distgear: this cgo.Handle is another copy's, and stands for nothing here; store its value, and make the handle in the copy that uses it")
	}
	return Handle(number)
}
