package context

import (
	"runtime"
	"unsafe"
)

// A context that another copy of a server has stored is cancelled, since its goroutines are gone. It keeps its values.
// If those goroutines are inherited, it goes on: see distgear_successor.go.
func init() {
	withoutDeadline := runtime.DGClosedForm{Name: "context.cancelCtx", Lasting: []string{"Context"}, Close: dgCancelStored}
	withoutDeadline.WithHeirs = &runtime.DGClosedForm{
		Name: withoutDeadline.Name, Lasting: []string{"Context", "done", "err", "cause"},
		Close: func(p unsafe.Pointer) { dgMarkUnlinked(p, false) },
	}

	withDeadline := runtime.DGClosedForm{Name: "context.timerCtx", Lasting: []string{"cancelCtx", "deadline"}}
	withDeadline.WithHeirs = &runtime.DGClosedForm{
		Name: withDeadline.Name, Lasting: withDeadline.Lasting,
		Close: func(p unsafe.Pointer) { dgMarkUnlinked(p, true) },
	}

	runtime.DGAddClosedForms(withoutDeadline, withDeadline, runtime.DGClosedForm{Name: "context.afterFuncCtx", Lasting: []string{"cancelCtx"}})
}

func dgCancelStored(p unsafe.Pointer) {
	c := (*cancelCtx)(p)
	c.err.Store(Canceled)
	c.cause = Canceled
	c.done.Store(closedchan)
}
