package space

import (
	"reflect"

	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/shared"
)

// A Tx is a space as a transaction sees it; see shared.Atomically.
//
// The transaction is overtaken if an entry that it has taken is gone or has changed at the commit, or if one
// of its other reads would have another result then. Each read takes a round trip, and returns at most
// 690 KiB. With Where, the transaction reads all entries that the other patterns let through.
//
// Its reads see what it has written and taken. Entries that it has written have no ID yet.
type Tx[T any] struct {
	s      *Space[T]
	handle *shared.Tx
}

// In returns the space as a transaction sees it.
func (s *Space[T]) In(tx *shared.Tx) Tx[T] { return Tx[T]{s, tx} }

func (t Tx[T]) tx() *objects.Tx { return (*objects.TxHandle)(t.handle).Get() }

// fail has an error end the transaction. It returns why that has ended, or nil if err is nil.
func (t Tx[T]) fail(err error) error {
	if err == nil {
		return nil
	}
	return t.tx().Fail(err)
}

// Write adds an entry. Its TTL begins with the commit.
func (t Tx[T]) Write(v T, opts ...WriteOption) {
	ttl, err := t.s.ttlOf(opts)
	_ = t.fail(err)

	data, err := t.s.entries.append(nil, v, "")
	_ = t.fail(err)
	t.tx().NoteAdded(reflect.TypeFor[T]())
	t.s.impl.WriteIn(t.tx(), data, ttl)
}

// Replace gives an entry a new value; see Space.Replace. The transaction is overtaken if the entry is gone
// or has changed since e was read, so e should come from this transaction.
func (t Tx[T]) Replace(e Entry[T], v T) {
	data, err := t.s.entries.append(nil, v, e.unknown)
	_ = t.fail(err)
	t.s.impl.ReplaceIn(t.tx(), e.version(), data)
}

// Remove takes an entry. The transaction is overtaken as for Replace.
func (t Tx[T]) Remove(e Entry[T]) { t.s.impl.ReplaceIn(t.tx(), e.version(), nil) }

// Read returns the first match. If there is none, it returns the error of shared.Tx.Wait.
func (t Tx[T]) Read(patterns ...Pattern) (T, error) { return t.orWait(t.TryRead(patterns...)) }

func (t Tx[T]) orWait(v T, ok bool, err error) (T, error) {
	if err == nil && !ok {
		err = t.tx().Wait()
	}
	return v, err
}

// TryRead returns the first match, and reports whether there is one.
func (t Tx[T]) TryRead(patterns ...Pattern) (v T, ok bool, err error) {
	first, err := t.First(1, patterns...)
	if len(first) == 0 {
		return v, false, err
	}
	return first[0].Value, true, nil
}

// Take removes a match and returns it. If there is none, it returns the error of shared.Tx.Wait.
//
// The entry stays at its place until the commit, and a taker without a transaction may get it first.
// Transactions avoid each other: each takes the first match that no other one has taken. If all are, the first
// Take of a transaction waits; a later one, and TryTake, compete for the entry. Other matches are no part
// of what the transaction has read, so they do not end a Tx.Wait. For that, and for many entries, use First
// and Remove.
func (t Tx[T]) Take(patterns ...Pattern) (T, error) { return t.orWait(t.take(true, patterns)) }

// TryTake removes a match and returns it, and reports whether there is one; see Take.
func (t Tx[T]) TryTake(patterns ...Pattern) (T, bool, error) { return t.take(false, patterns) }

func (t Tx[T]) take(mayWait bool, patterns []Pattern) (v T, ok bool, err error) {
	sel, err := t.s.compile(patterns)
	if err != nil {
		return v, false, t.fail(err)
	}
	if len(sel.where) > 0 {
		return t.takeWhere(&sel)
	}

	r, ok, err := t.s.impl.TakeIn(t.tx(), sel.Pattern, mayWait)
	if ok {
		v, err = t.s.entries.decodeTaken(r)
	}
	return v, ok && err == nil, t.fail(err)
}

func (t Tx[T]) takeWhere(sel *selector[T]) (none T, ok bool, err error) {
	records, err := t.s.impl.ListIn(t.tx(), sel.Pattern, tuples.MaxEntries)
	for _, r := range records {
		v, err := t.s.entries.decode(r)
		if err != nil {
			return none, false, t.fail(err)
		}
		if sel.accepts(v) {
			if _, err := t.s.entries.decodeTaken(r); err != nil {
				return none, false, t.fail(err)
			}
			t.s.impl.TakeListedIn(t.tx(), r)
			return v, true, nil
		}
	}
	return none, false, err
}

// Count returns the number of matches.
func (t Tx[T]) Count(patterns ...Pattern) (int, error) {
	sel, err := t.s.compile(patterns)
	switch {
	case err != nil:
		return 0, t.fail(err)
	case len(sel.where) > 0:
		all, err := t.List(patterns...)
		return len(all), err
	}
	return t.s.impl.CountIn(t.tx(), sel.Pattern)
}

// List returns all matches, in their order.
func (t Tx[T]) List(patterns ...Pattern) ([]Entry[T], error) {
	return t.First(tuples.MaxEntries, patterns...)
}

// First is List for at most n matches.
func (t Tx[T]) First(n int, patterns ...Pattern) ([]Entry[T], error) {
	entries, err := t.s.list(n, patterns, func(p tuples.Pattern, limit int) ([]tuples.Record, error) { return t.s.impl.ListIn(t.tx(), p, limit) })
	return entries, t.fail(err)
}

// ThenWrite is Tx.Write as a step for shared.Commit.
func (s *Space[T]) ThenWrite(v T, opts ...WriteOption) shared.Step {
	return func(tx *shared.Tx) { s.In(tx).Write(v, opts...) }
}

// ThenReplace is Tx.Replace as a step. That the entry is still as it was read is a condition.
func (s *Space[T]) ThenReplace(e Entry[T], v T) shared.Step {
	return func(tx *shared.Tx) { s.In(tx).Replace(e, v) }
}

// ThenRemove is Tx.Remove as a step. That the entry is still as it was read is a condition.
func (s *Space[T]) ThenRemove(e Entry[T]) shared.Step {
	return func(tx *shared.Tx) { s.In(tx).Remove(e) }
}
