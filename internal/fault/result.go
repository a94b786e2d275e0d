package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/transport/wire"
)

// ResultReport returns the report of a handler that has returned out and err. ctxErr is the error
// of the handler's context, and limit the maximum size of its result, in bytes.
func Ended(ctxErr error, out []byte, err error, limit int) wire.Report {
	switch {
	case err != nil:
		return Failed(ctxErr, err)
	case len(out) > limit:
		return Failed(ctxErr, ServedTooLarge(len(out), limit))
	}
	return wire.Report{Outcome: wire.OK, Over: true, Payload: out}
}

// ResultTooLarge returns the ErrInvalid for a result of n bytes. It is permanent, since the next
// result would be as large.
func ServedTooLarge(n, limit int) error {
	err := fmt.Errorf("%w: the result has %d bytes encoded, %d are allowed: pass large data by reference", ErrInvalid, n, limit)
	return Marked(err, Mark{Permanent: true})
}

// FailureReport returns the report of a handler that has failed with err. ctxErr is the error of
// its context.
func Failed(ctxErr, err error) wire.Report {
	flags, err := Stopped(ctxErr, err)
	r := Report(err)
	r.Error.Flags |= flags
	return r
}

// WrapStopped adds ErrTimeout or ErrCancelled to the error of a handler whose context had ended,
// and returns the flags for its report.
func Stopped(ctxErr, err error) (flags uint8, _ error) {
	switch {
	case errors.Is(ctxErr, context.DeadlineExceeded): // S3
		return 0, fmt.Errorf("%w: %w", ErrTimeout, err)
	case errors.Is(ctxErr, context.Canceled):
		return Cancelled, fmt.Errorf("%w: %w", ErrCancelled, err)
	}
	return 0, err
}
