package space

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
)

// Read returns the first match, which stays in the space. It waits until there is one.
func (s *Space[T]) Read(ctx context.Context, patterns ...Pattern) (T, error) {
	v, _, err := s.findOne(ctx, "read", tuples.Read, true, patterns)
	return v, err
}

// TryRead is Read without waiting. It reports whether there is a match.
func (s *Space[T]) TryRead(ctx context.Context, patterns ...Pattern) (T, bool, error) {
	return s.findOne(ctx, "read", tuples.Read, false, patterns)
}

// Take removes the first match and returns it. It waits until there is one.
func (s *Space[T]) Take(ctx context.Context, patterns ...Pattern) (T, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Take", nodeapi.UseAction); err != nil {
		var zero T
		return zero, err
	}

	v, _, err := s.findOne(ctx, "take", tuples.Take, true, patterns)
	return v, err
}

// TryTake is Take without waiting. It reports whether there was a match.
func (s *Space[T]) TryTake(ctx context.Context, patterns ...Pattern) (T, bool, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TryTake", nodeapi.UseAction); err != nil {
		var zero T
		return zero, false, err
	}

	return s.findOne(ctx, "take", tuples.Take, false, patterns)
}

// TakeUpTo removes the first matches and returns them: at most n, and at most 690 KiB. It waits until
// there is one.
func (s *Space[T]) TakeUpTo(ctx context.Context, n int, patterns ...Pattern) ([]T, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TakeUpTo", nodeapi.UseAction); err != nil {
		return nil, err
	}

	return s.takeMany(ctx, 1, n, true, patterns)
}

// TryTakeUpTo is TakeUpTo without waiting.
func (s *Space[T]) TryTakeUpTo(ctx context.Context, n int, patterns ...Pattern) ([]T, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TryTakeUpTo", nodeapi.UseAction); err != nil {
		return nil, err
	}

	return s.takeMany(ctx, 1, n, false, patterns)
}

// TakeExactly removes the first n matches atomically, or none. It waits until there are n, and holds
// none back meanwhile: takers that need fewer may keep it waiting. If the matches have more than 690 KiB,
// it returns shared.ErrInvalid.
func (s *Space[T]) TakeExactly(ctx context.Context, n int, patterns ...Pattern) ([]T, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TakeExactly", nodeapi.UseAction); err != nil {
		return nil, err
	}

	return s.takeMany(ctx, n, n, true, patterns)
}

// TryTakeExactly is TakeExactly without waiting. It returns nothing if there are too few matches.
func (s *Space[T]) TryTakeExactly(ctx context.Context, n int, patterns ...Pattern) ([]T, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TryTakeExactly", nodeapi.UseAction); err != nil {
		return nil, err
	}

	return s.takeMany(ctx, n, n, false, patterns)
}

func (s *Space[T]) findOne(ctx context.Context, what string, mode tuples.Mode, wait bool, patterns []Pattern) (v T, ok bool, err error) {
	if mode == tuples.Take && len(patterns) == 0 && ctx.Err() == nil {
		if v, ok := s.lane.Take(wait); ok {
			return v, true, nil
		}
	}

	q := tuples.Query{Mode: mode, Min: 1, Max: 1}
	err = s.find(ctx, what, &q, wait, patterns, func(r tuples.Record) (err error) {
		if mode == tuples.Take {
			v, err = s.entries.decodeTaken(r)
		} else {
			v, err = s.entries.decode(r)
		}
		ok = err == nil
		return err
	})
	if err != nil {
		var none T
		return none, false, err
	}
	return v, ok, nil
}

func (s *Space[T]) checkCount(n int) error {
	if n <= 0 {
		return fmt.Errorf("%w: %d entries of space %q are asked for", shared.ErrInvalid, n, s.Name())
	}
	return nil
}

func (s *Space[T]) takeMany(ctx context.Context, least, most int, wait bool, patterns []Pattern) (values []T, err error) {
	if err := s.checkCount(most); err != nil {
		return nil, err
	}

	q := tuples.Query{Mode: tuples.Take, Min: min(least, tuples.MaxEntries), Max: min(most, tuples.MaxEntries)}
	err = s.find(ctx, "take", &q, wait, patterns, func(r tuples.Record) error {
		v, err := s.entries.decodeTaken(r)
		values = append(values, v)
		return err
	})
	if err != nil {
		return nil, err
	}
	return values, nil
}

// find completes a query by patterns, and calls visit with each match.
func (s *Space[T]) find(ctx context.Context, what string, q *tuples.Query, wait bool, patterns []Pattern, visit func(tuples.Record) error) error {
	sel, err := s.compile(patterns)
	if err != nil {
		return err
	}

	if q.Pattern = sel.Pattern; len(sel.where) > 0 {
		return s.findWhere(ctx, what, *q, wait, sel, visit)
	}
	_, err = s.impl.Find(ctx, what, q, wait, visit)
	return err
}

// Count returns the number of matches. Claimed entries are none. With a pattern, its time grows with
// the result.
func (s *Space[T]) Count(ctx context.Context, patterns ...Pattern) (int, error) {
	sel, err := s.compile(patterns)
	if err != nil {
		return 0, err
	}
	if len(sel.where) > 0 {
		all, err := s.List(ctx, patterns...)
		return len(all), err
	}

	found, err := s.impl.Find(ctx, "count", &tuples.Query{Pattern: sel.Pattern, Mode: tuples.Count, Max: 1}, false, nil)
	return found.N, err
}

// List returns all matches, in their order, as they were at one moment during the call. It does not wait
// for any, and does not hold up changes of the space, however many there are.
func (s *Space[T]) List(ctx context.Context, patterns ...Pattern) ([]Entry[T], error) {
	return s.First(ctx, tuples.MaxEntries, patterns...)
}

// First is List for at most n matches.
func (s *Space[T]) First(ctx context.Context, n int, patterns ...Pattern) ([]Entry[T], error) {
	return s.list(n, patterns, func(p tuples.Pattern, limit int) ([]tuples.Record, error) { return s.impl.List(ctx, p, limit) })
}

// list returns the first n matches among the candidates that read returns.
func (s *Space[T]) list(n int, patterns []Pattern, read func(p tuples.Pattern, limit int) ([]tuples.Record, error)) ([]Entry[T], error) {
	sel, err := s.compile(patterns)
	if err == nil {
		err = s.checkCount(n)
	}
	if err != nil {
		return nil, err
	}

	records, err := read(sel.Pattern, sel.candidatesFor(n))
	if err != nil {
		return nil, err
	}

	entries := make([]Entry[T], 0, min(n, len(records)))
	for i := 0; i < len(records) && len(entries) < n; i++ {
		e, err := s.entryOf(records[i])
		if err != nil {
			return nil, err
		}
		if sel.accepts(e.Value) {
			entries = append(entries, e)
		}
	}
	return entries, nil
}
