package shared

import (
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/objects"
)

// The errors of shared objects. Unless a method says otherwise, an operation
// that fails with one of them has changed nothing; the exception is
// ErrSessionLost.
var (
	// ErrDestroyed means that the object was destroyed. Its name may be used
	// again.
	ErrDestroyed = objects.ErrDestroyed
	// ErrMismatch means that the name belongs to another kind of object, or to
	// one with other types, or with a size that cannot change to the caller's.
	ErrMismatch = objects.ErrMismatch
	// ErrSessionLost means that the node's session with the hub was lost. What
	// the node held is lost, and the outcome of operations in progress is
	// unknown; see LostError.
	ErrSessionLost = objects.ErrSessionLost
	// ErrNotHeld means that the lock, permits or leadership are not held, or not
	// any more.
	ErrNotHeld = objects.ErrNotHeld
	// ErrHeld means that the caller holds the lock already, and would wait for
	// itself.
	ErrHeld = objects.ErrHeld
	// ErrUpgrade means that the caller holds an RWMutex for reading and asked for
	// it for writing. It must release it first.
	ErrUpgrade = objects.ErrUpgrade
	// ErrBroken means that a party left a barrier before all had come; see
	// BrokenError.
	ErrBroken = errors.New("shared: the barrier is broken")
	// ErrSlow means that a subscription was ended because its reader was too slow.
	ErrSlow = objects.ErrSlow
	// ErrClosed means that the subscription was closed by Close.
	ErrClosed = objects.ErrClosed
	// ErrConflict means that a transaction has changed nothing, because what it
	// relied on did not hold; see ConflictError.
	ErrConflict = objects.ErrConflict
	// ErrInvalid means that an argument, a name or a value cannot be used. It is
	// distgear.ErrInvalid.
	ErrInvalid = objects.ErrInvalid
)

// A LostError is the ErrSessionLost of an operation whose outcome is unknown:
// the session with the hub was lost before the hub confirmed the operation.
type LostError struct {
	Op, Object string // the operation that failed, and the name of its object

	// Unconfirmed lists the operations of this node that the hub had not
	// confirmed when the session was lost, oldest first, such as
	// `counter add of "n"`. It includes those of other goroutines. It has at most
	// 64 operations, followed by a text with the number of the others.
	Unconfirmed []string
}

// Error implements error.
func (e *LostError) Error() string {
	return fmt.Sprintf("%s of %q: the session with the hub was lost: it is not known whether it was done", e.Op, e.Object)
}

// Is reports whether target is ErrSessionLost or distgear.ErrUnknown.
func (e *LostError) Is(target error) bool {
	return target == ErrSessionLost || target == distgear.ErrUnknown
}
