package ledger

import (
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
)

// Wording says how UserError describes a failed operation.
type Wording struct {
	// Subject names the operation and its object, such as `add of counter "hits"`.
	Subject string

	// These make the errors for a KindError, ErrGone, ErrLost and ErrTooLarge, for callers
	// that have sentinels or advice of their own. Nil means the default.
	Mismatch             func(*KindError) error
	Gone, Lost, TooLarge func() error
}

// UserError converts an error of this package into the one that users see. By default that wraps
// a sentinel of package fault. Other errors, and nil, are returned as they are.
func UserError(err error, w Wording) error {
	kind, mismatch := errors.AsType[*KindError](err)
	_, isRefused := errors.AsType[*RefusalError](err)
	switch {
	case mismatch:
		if w.Mismatch != nil {
			return w.Mismatch(kind)
		}
		return fmt.Errorf("%w: %s: %w", fault.ErrInvalid, w.Subject, kind)

	case errors.Is(err, ErrGone):
		if w.Gone != nil {
			return w.Gone()
		}
		return fmt.Errorf("%w: %s: it was destroyed", fault.ErrUnknown, w.Subject)

	case errors.Is(err, ErrLost):
		if w.Lost != nil {
			return w.Lost()
		}
		return fmt.Errorf("%w: %s: the session with the hub was lost", fault.ErrUnknown, w.Subject)

	case errors.Is(err, ErrTooLarge):
		if w.TooLarge != nil {
			return w.TooLarge()
		}
		return fmt.Errorf("%w: %s: more than %d bytes", fault.ErrInvalid, w.Subject, MaxOpSize)

	case isRefused, errors.Is(err, errTooManyObjects):
		return fmt.Errorf("%w: %s: %w", fault.ErrInvalid, w.Subject, err)

	case errors.Is(err, ErrNoAnswer):
		return fmt.Errorf("%w: %s: %w", fault.ErrUnknown, w.Subject, err)

	case errors.Is(err, ErrClosed):
		return fault.ErrLeft

	case errors.Is(err, ErrOverloaded):
		if _, full := errors.AsType[*DiskFullError](err); full {
			return fmt.Errorf("%s: %w", w.Subject, &DiskFullError{fault.ErrOverloaded})
		}
		if isNoMemory(err) {
			return fmt.Errorf("%s: %w", w.Subject, &NoMemoryError{fault.ErrOverloaded})
		}
		return fmt.Errorf("%s: %w: %w", w.Subject, fault.ErrOverloaded, err)
	}
	return err
}
