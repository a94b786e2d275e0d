package fault

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// maxQuoted is the size of the largest input that an error quotes, in bytes.
const maxQuoted = 100

// BadTypes combines the errors about a handler's input and result types. It returns nil if both are
// nil.
func BadTypes(in, out error) error {
	if in != nil {
		in = fmt.Errorf("its input: %w", in)
	}
	if out != nil {
		out = fmt.Errorf("its result: %w", out)
	}
	return errors.Join(in, out)
}

// InputTooLarge returns the ErrInvalid for an input of n bytes.
func InputTooLarge(kind string, n int) error { return InputAbove(wire.MaxPayload, kind, n) }

// InputAbove is InputTooLarge for another limit than that of a command.
func InputAbove(limit int, kind string, n int) error {
	return fmt.Errorf("%w: input of %s has %d bytes encoded, %d are allowed: pass large data by reference", ErrInvalid, kind, n, limit)
}

// BadInput returns the ErrInvalid for an input that cannot be encoded or, if err is nil, is too
// large.
func BadInput(kind string, size int, err error) error {
	if err != nil {
		return fmt.Errorf("%w: input of %s: %w", ErrInvalid, kind, err)
	}
	return InputTooLarge(kind, size)
}

// UnencodableResult returns the permanent ErrInvalid for a result that its handler cannot encode.
// It returns nil if err is nil.
func UnencodableResult(kind string, err error) error {
	if err != nil {
		return Marked(fmt.Errorf("%w: result of %s: %w", ErrInvalid, kind, err), Mark{Permanent: true})
	}
	return nil
}

// UndecodableResult returns the ErrInvalid for a result that the caller cannot decode.
func UndecodableResult(kind string, from cluster.NodeName, err error) error {
	return fmt.Errorf("%w: result of %s from %s: %w", ErrInvalid, kind, from, err)
}

// UndecodableInput returns the ErrInvalid for an input that cannot be decoded into t. The handler
// never ran, and retrying is useless. what is "action" or "event".
func UndecodableInput(what, kind string, t reflect.Type, input []byte, err error) error {
	mark := Mark{NeverRan: true, Permanent: true}
	if wrong, ok := errors.AsType[*codec.InputError](err); ok {
		return Marked(fmt.Errorf("%w: input of %s %s: %w", ErrInvalid, what, kind, wrong), mark)
	}

	got := fmt.Sprintf("%d bytes", len(input))
	if b, e := codec.ToJSON(input); e == nil && len(b) <= maxQuoted {
		got = string(b)
	}
	return Marked(
		fmt.Errorf("%w: input of %s %s: wants %s, got %s: %w", ErrInvalid, what, kind, t, got, err),
		mark)
}

// ErrSignalTooLarge means that the value of a signal exceeds its limit.
var ErrSignalTooLarge = fmt.Errorf("%w: the signal is too large", ErrInvalid)
