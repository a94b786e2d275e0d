package testkit

import "context"

// A receiver is a *distgear.Run, which this package cannot import.
type receiver[Message any] interface {
	Receive(ctx context.Context, names ...string) (Message, error)
}

// ReceiveSignal waits for the named signal of a run, and decodes its value into v, unless v is nil.
func ReceiveSignal[Message interface{ Decode(any) error }](ctx context.Context, r receiver[Message], name string, v any) error {
	m, err := r.Receive(ctx, name)
	if err != nil || v == nil {
		return err
	}
	return m.Decode(v)
}
