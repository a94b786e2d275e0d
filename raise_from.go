package distgear

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/record"
)

// RaiseFrom raises a durable event from the handler of the durable run r, and returns the ID of the new run. It does
// so once, however often the handler is called, and does not wait for the result:
//
//	id, err := Delivery.RaiseFrom(ctx, r, order, distgear.Delay(time.Hour))
//
// The new run is not a child of r. It continues when r ends or is cancelled, and a rollback of r does not undo it. It has
// the [Key] of r unless the options, which are those of [Event.Raise], give another. The input may have [MaxPayload]
// bytes. As with a plan, a handler that is called again must pass an equal input and, apart from [Delay], equal options.
//
// RaiseFrom waits while the hub is away or full. If ctx ends meanwhile, the error wraps [ErrUnknown]. Like
// [Run.Sleep], it may return [ErrSuspended].
func (e *Event[In, Out]) RaiseFrom(ctx context.Context, r *Run, in In, opts ...RaiseOption) (record.RunID, error) {
	opts = slices.Clone(opts)
	if key := r.inner.Key(); key != "" {
		opts = slices.Insert(opts, 0, Key(key))
	}

	o, err := parseRaiseOptions(opts)
	if !r.inner.Durable() {
		err = errors.Join(err, fmt.Errorf("RaiseFrom is for durable runs, and run %s is not durable: use Raise", r.ID()))
	}
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrInvalid, e.Name, err)
	}

	b, err := codec.Append(nil, in)
	if err != nil || len(b) > MaxPayload {
		return "", fault.BadInput(e.Name, len(b), err)
	}

	signal, _ := findSignal(opts)
	options := []string{o.id, o.key, o.raising.Labels, o.raising.Debounce.Key, signal.Name, signal.ID}
	if signal.ID == "" && signal.Value != nil { // signals to one run may differ in nothing else
		options = append(options, signal.valueSum())
	}

	return r.inner.Raise(ctx, &runs.Raise{
		Event: e.Name, Formerly: e.Formerly, Input: b, Compare: codec.Comparer[In]{}, NewToken: r.node.runs.NewID,
		Options: fmt.Sprintf("%q", options),
		Send: func(ctx context.Context, token string) (record.RunID, error) {
			return e.raiseRepeatably(ctx, r.node, in, append(withIDs(opts, o.id, token), fromRunOption{}))
		},
	})
}

// fromRunOption marks a raise as that of RaiseFrom.
type fromRunOption struct{}

func (fromRunOption) apply(o *raiseOptions) { o.fromDurableRun = true }

// valueSum returns a hash of the value of a valid signal, which stays the same when its type gains a field.
func (s *Signal) valueSum() string {
	b, err := codec.AppendIdentity(nil, s.Value)
	if err != nil { // the value has no JSON
		b, _ = codec.AppendAny(nil, s.Value)
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))
}

// raiseRepeatably makes one attempt of RaiseFrom.
func (e *Event[In, Out]) raiseRepeatably(ctx context.Context, n *Node, in In, opts []RaiseOption) (record.RunID, error) {
	if !e.Durable && !n.isDurable(e.Name) {
		return "", fmt.Errorf("%w: RaiseFrom is for durable events, and %s is not known to be one: set Durable", ErrInvalid, e.Name)
	}

	ctx, cancel := context.WithTimeout(ctx, hubTimeout)
	defer cancel()
	f, err := e.Raise(Repeatable(ctx), n, in, opts...) // the token makes it count once
	switch {
	case err == nil:
		return f.ID(), nil
	case ctx.Err() != nil: // the attempt is repeated, whatever its error wraps
		return "", context.Cause(ctx)
	}
	return "", err
}

// withIDs returns options by which the hub recognizes a repeated raise. The token stands in for the ID of the run
// and for that of its signal, unless the caller has chosen them.
func withIDs(opts []RaiseOption, id, token string) []RaiseOption {
	opts = slices.Clone(opts)
	if signal, at := findSignal(opts); at >= 0 && signal.ID == "" {
		signal.ID = token
		opts[at] = signal
	}
	if id == "" {
		opts = append(opts, ID(token))
	}
	return opts
}

// findSignal returns the signal among the options and its index, which is -1 if there is none.
func findSignal(opts []RaiseOption) (Signal, int) {
	for i, opt := range opts {
		switch s := opt.(type) {
		case Signal:
			return s, i
		case *Signal:
			return *s, i
		}
	}
	return Signal{}, -1
}
