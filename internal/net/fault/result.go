package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// ResultReport returns the report of a handler that has returned out and err. ctxErr is the error
// of the handler's context, and limit the maximum size of its result, in bytes.
func ResultReport(ctxErr error, out []byte, err error, limit int) wire.Report {
	switch {
	case err != nil:
		return FailureReport(ctxErr, err)
	case len(out) > limit:
		return FailureReport(ctxErr, ResultTooLarge(len(out), limit))
	}
	return wire.Report{Outcome: wire.OK, Over: true, Payload: out}
}

// ResultTooLarge returns the ErrInvalid for a result of n bytes. It is permanent, since the next
// result would be as large.
func ResultTooLarge(n, limit int) error {
	err := fmt.Errorf("%w: the result has %d bytes encoded, %d are allowed: pass large data by reference", ErrInvalid, n, limit)
	return Marked(err, Mark{Permanent: true})
}

// FailureReport returns the report of a handler that has failed with err. ctxErr is the error of
// its context.
func FailureReport(ctxErr, err error) wire.Report {
	flags, err := WrapStopped(ctxErr, err)
	r := Report(err)
	r.Error.Flags |= flags
	return r
}

// WrapStopped adds ErrTimeout or ErrCancelled to the error of a handler whose context had ended,
// and returns the flags for its report.
func WrapStopped(ctxErr, err error) (flags uint8, _ error) {
	switch {
	case errors.Is(ctxErr, context.DeadlineExceeded): // S3
		return 0, fmt.Errorf("%w: %w", ErrTimeout, err)
	case errors.Is(ctxErr, context.Canceled):
		return Cancelled, fmt.Errorf("%w: %w", ErrCancelled, err)
	}
	return 0, err
}
