package objects

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger"
)

// CheckType returns an error if values of type T cannot be sent to other nodes, or would arrive there empty.
// what names the values in the error.
func CheckType[T any](b *Base, what string) error {
	return b.checkFault(codec.For[T]().EncodeFault(), what)
}

// checkFault is CheckType for the result of codec.Of.EncodeFault.
func (b *Base) checkFault(err error, what string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s of %s %q: %w", ErrInvalid, what, b.Kind, b.Name, err)
}

// AsSent is for a value that a process without a hub puts into an object. It refuses one that would not reach another
// node with all of its data. With distgear.Config.EncodeAll it also checks the size, and returns a copy as that node
// would get it. keySize is the size of the key that belongs to v, in bytes.
func AsSent[T any](b *Base, values codec.Of[T], v T, keySize int) (T, error) {
	if !b.Node.Encoded {
		return v, b.invalidValue(values.Check(v))
	}

	data, err := values.Append(nil, v)
	if err == nil && keySize+len(data) > ledger.MaxOpSize {
		return v, b.userError("a value", ledger.ErrTooLarge)
	}
	if err == nil {
		v, err = values.New(data)
	}
	return v, b.invalidValue(err)
}

func (b *Base) invalidValue(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: a value of %s %q: %w", ErrInvalid, b.Kind, b.Name, err)
}

// AsReceived is AsSent for a value that is read from the object, and so has been checked.
func AsReceived[T any](b *Base, values codec.Of[T], v T) (T, error) {
	if !b.Node.Encoded {
		return v, nil
	}
	return AsSent(b, values, v, 0)
}

// ownCopy is AsSent for a transaction, and always returns a copy. An attempt may be thrown away, so what it
// does to a value must not reach the object before the commit.
func ownCopy[T any](b *Base, values codec.Of[T], v T, keySize int) (T, error) {
	v, err := AsSent(b, values, v, keySize)
	if err == nil && !b.Node.Encoded {
		v = values.Clone(v)
	}
	return v, err
}
