package space

import (
	"cmp"
	"context"
	"fmt"
	"iter"
)

// A ChangeKind says what happened to an entry.
type ChangeKind int

// The kinds of changes.
const (
	Written   ChangeKind = 1 + iota
	Returned             // it is back after a claim
	Replaced             // it has a new value, which matches; the old one may not have
	Departed             // it has a new value, which does not match any more
	Claimed              // a worker has it; Returned, Taken, Expired or Cancelled follows
	Taken                // also when its claim is confirmed
	Expired              // its TTL has passed
	Cancelled            // by Cancel
)

// Present reports whether the entry is a match in the space after such a change.
func (k ChangeKind) Present() bool { return k >= Written && k <= Replaced }

// String returns the kind in a word.
func (k ChangeKind) String() string {
	if k < Written || k > Cancelled {
		return fmt.Sprintf("change %d", int(k))
	}
	return [...]string{"written", "returned", "replaced", "departed", "claimed", "taken", "expired", "cancelled"}[k-Written]
}

// A Change is a change of an entry, as yielded by Watch.
type Change[T any] struct {
	Kind   ChangeKind
	Number uint64 // 1 for the first change of a watch, and one more for each that follows
	Entry  Entry[T]
}

// Watch returns an iterator over the changes of the entries that match, in order. It returns when the hub
// has registered the watch, and the iterator yields every change after that. To know the whole state,
// call Watch and then List.
//
// The iterator can be used once. The watch ends with its loop, or with ctx. An error ends the iterator,
// except shared.ErrInvalid with a Number: that entry could not be decoded. Changes are never left out
// silently. distgear.ErrOverloaded means that the loop was 131 072 changes or 16 MiB behind, and
// shared.ErrSessionLost that the node was cut off; the changes after the last Number are then missing.
//
// Where sees only the new value of an entry. If it refuses one that was replaced, the change is yielded as
// Departed, whatever the old value was.
func (s *Space[T]) Watch(ctx context.Context, patterns ...Pattern) iter.Seq2[Change[T], error] {
	failed := func(err error) iter.Seq2[Change[T], error] {
		return func(yield func(Change[T], error) bool) { yield(Change[T]{}, err) }
	}
	sel, err := s.compile(patterns)
	if err != nil {
		return failed(err)
	}
	watch, err := s.impl.Watch(ctx, sel.Pattern)
	if err != nil {
		return failed(err)
	}
	stop := context.AfterFunc(ctx, watch.Close)

	return func(yield func(Change[T], error) bool) {
		defer watch.Close()
		defer stop()

		for refused := uint64(0); ; {
			next, err := watch.Next(ctx)
			if err != nil {
				yield(Change[T]{}, cmp.Or(context.Cause(ctx), err))
				return
			}

			c := Change[T]{Kind: ChangeKind(next.Kind), Number: next.Number - refused}
			if c.Entry, err = s.entryOf(next.Record); err == nil && !sel.accepts(c.Entry.Value) {
				if c.Kind != Replaced && c.Kind != Departed {
					refused++
					continue
				}
				c.Kind = Departed
			}
			if !yield(c, err) {
				return
			}
		}
	}
}
