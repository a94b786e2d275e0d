package objects

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger"
)

// CheckType returns an error if values of type T cannot be sent to other nodes, or would arrive there empty.
// what names the values in the error.
//
// A process that is alone passes values as they are. It logs a warning instead, once for each object.
func CheckType[T any](b *Base, what string) error {
	return b.checkFault(codec.For[T]().EncodeFault(), what)
}

// checkFault is CheckType for the result of codec.Of.EncodeFault.
func (b *Base) checkFault(err error, what string) error {
	if err == nil {
		return nil
	}

	if b.Node.Ledger.Alone() && !b.Node.Encoded {
		if !b.warned.Swap(true) {
			b.Node.Logger.Warn("this works only while the process is alone, for other nodes cannot get "+what, "kind", b.Kind, "name", b.Name, "err", err)
		}
		return nil
	}
	return fmt.Errorf("%w: %s of %s %q: %w", ErrInvalid, what, b.Kind, b.Name, err)
}

// AsSent returns v as another node would get it, if a process that is alone is to behave like a cluster
// (distgear.Config.EncodeAll). Otherwise it returns v itself. keySize is the size of the key that belongs to
// v, in bytes.
func AsSent[T any](b *Base, values codec.Of[T], v T, keySize int) (T, error) {
	if !b.Node.Encoded {
		return v, nil
	}

	data, err := values.Append(nil, v)
	if err == nil && keySize+len(data) > ledger.MaxOpSize {
		return v, b.userError("a value", ledger.ErrTooLarge)
	}
	if err == nil {
		v, err = values.New(data)
	}
	if err != nil {
		return v, fmt.Errorf("%w: a value of %s %q: %w", ErrInvalid, b.Kind, b.Name, err)
	}
	return v, nil
}

// ownCopy is AsSent for a transaction, and always returns a copy. An attempt may be thrown away, so what it
// does to a value must not reach the object before the commit.
func ownCopy[T any](b *Base, values codec.Of[T], v T, keySize int) (T, error) {
	if b.Node.Encoded {
		return AsSent(b, values, v, keySize)
	}
	return values.Clone(v), nil
}
