package fault

import "github.com/distgear/distgear/internal/net/transport/wire"

// reportedError is the error in a report, as a Go error.
type reportedError struct{ e *wire.Error }

// FromWire returns an error with the message and the sentinels of e. It is not nil even if e is.
func FromWire(e *wire.Error) error { return &reportedError{e} }

// Error implements error.
func (r *reportedError) Error() string {
	if r.e == nil {
		return "unknown"
	}
	return r.e.Message
}

// Unwrap returns the trace, for errors.Is.
func (r *reportedError) Unwrap() error { return TraceOf(r.e) }
