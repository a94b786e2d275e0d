package fault

// watchedError shows the tests of an error to the hooks of a trace.
type watchedError struct {
	error

	trace *Trace
}

// Watched returns an error that is err in all other respects, and whose tests also reach the hooks of t. It is for an
// error that others may hold too, or that has no trace of its own.
func Watched(err error, t *Trace) error { return &watchedError{err, t} }

// Is leaves the result to the wrapped error.
func (w *watchedError) Is(target error) bool {
	w.trace.Is(target)
	return false
}

// As is Trace.As.
func (w *watchedError) As(target any) bool { return w.trace.As(target) }

// Unwrap returns the error that is watched.
func (w *watchedError) Unwrap() error { return w.error }
