// This file says what is wrong with the encoded input or result of a
// command.
//
//	return payload.BadInput("mount", len(b), err)
//
// # Guarantees
//
// Each error wraps fault.ErrInvalid, and says of which command and what to do.
//
// # Failures
//
// None.

package fault

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/transport/wire"
)

// maxQuoted is how many bytes of an input an error about it quotes.
const maxQuoted = 100

// BadTypes is the error of a handler whose inputs or results cannot travel; nil
// if both can.
func BadTypes(in, out error) error {
	if in != nil {
		in = fmt.Errorf("its input: %w", in)
	}
	if out != nil {
		out = fmt.Errorf("its result: %w", out)
	}
	return errors.Join(in, out)
}

// TooLarge is the error of an input of n bytes.
func TooLarge(kind string, n int) error {
	return fmt.Errorf("%w: input of %s has %d bytes encoded, %d are allowed: pass large data by reference", ErrInvalid, kind, n, wire.MaxPayload)
}

// BadInput is the error of an input that cannot be encoded, or, without err, has
// too many bytes.
func BadInput(kind string, size int, err error) error {
	if err != nil {
		return fmt.Errorf("%w: input of %s: %w", ErrInvalid, kind, err)
	}
	return TooLarge(kind, size)
}

// BadOutput is the error of a result that cannot be encoded; nil without err.
func BadOutput(kind string, err error) error {
	if err != nil {
		return Marked(fmt.Errorf("%w: result of %s: %w", ErrInvalid, kind, err), Mark{Permanent: true})
	}
	return nil
}

// BadResult is the error of a result that cannot be read.
func BadResult(kind string, from cluster.NodeName, err error) error {
	return fmt.Errorf("%w: result of %s from %s: %w", ErrInvalid, kind, from, err)
}

// Unread is the error of a handler whose input cannot be read into its type: it
// never ran, and trying again is of no use. what is "action" or "event".
func Unread[In any](what, kind string, input []byte, err error) error {
	mark := Mark{NeverRan: true, Permanent: true}
	if wrong, ok := errors.AsType[*codec.InputError](err); ok {
		return Marked(fmt.Errorf("%w: input of %s %s: %w", ErrInvalid, what, kind, wrong), mark)
	}
	got := fmt.Sprintf("%d bytes", len(input))
	if b, e := codec.ToJSON(input); e == nil && len(b) <= maxQuoted {
		got = string(b)
	}
	return Marked(
		fmt.Errorf("%w: input of %s %s: wants %s, got %s: %w", ErrInvalid, what, kind, reflect.TypeFor[In](), got, err),
		mark)
}
