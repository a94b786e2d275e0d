package context

import (
	"runtime"
	"unsafe"
)

// A context that another copy of a server has stored is cancelled, since its goroutines are gone. It keeps its values.
func init() {
	runtime.DGAddClosedForms(
		runtime.DGClosedForm{Name: "context.cancelCtx", Lasting: []string{"Context"}, Close: func(p unsafe.Pointer) {
			c := (*cancelCtx)(p)
			c.err.Store(Canceled)
			c.cause = Canceled
			c.done.Store(closedchan)
		}},
		runtime.DGClosedForm{Name: "context.timerCtx", Lasting: []string{"cancelCtx", "deadline"}},
		runtime.DGClosedForm{Name: "context.afterFuncCtx", Lasting: []string{"cancelCtx"}},
	)
}
