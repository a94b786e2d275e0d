package space

import (
	"context"
	"errors"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/shared"
)

// Where matches the entries for which f returns true. T must be the type of the space.
//
// f runs at the caller, on each entry that the other patterns let through, so its cost grows with their
// number: they are sent to the node and decoded, and again when a rival takes the one that f has chosen.
// A caller that waits is sent every such entry that is written. It is served after the callers that wait
// without Where, and in no order among those with it.
func Where[T any](f func(T) bool) Pattern { return Pattern{kind: wherePattern, value: f} }

// findWhere answers a query with predicates. It reads candidates, and then asks for the ones that it has
// chosen, in the versions that it has seen.
func (s *Space[T]) findWhere(ctx context.Context, what string, q tuples.Query, wait bool, sel selector[T], visit func(tuples.Record) error) error {
	for {
		done, err := s.watchAndFind(ctx, what, q, wait, &sel, visit)
		if done || err != nil {
			return err
		}
	}
}

// watchAndFind is findWhere for as long as one watch lasts.
func (s *Space[T]) watchAndFind(ctx context.Context, what string, q tuples.Query, wait bool, sel *selector[T], visit func(tuples.Record) error) (done bool, err error) {
	var watch *objects.SpaceWatch
	for {
		if q.Only, err = s.choose(ctx, sel, q.Max); err != nil {
			return false, err
		}

		switch {
		case len(q.Only) >= q.Min:
			found, err := s.impl.Find(ctx, what, &q, false, visit)
			if err != nil || found.N > 0 {
				return true, err
			}
		case !wait:
			return true, nil
		case watch == nil: // then look again, for what was written before the watch began
			if watch, err = s.impl.Watch(ctx, sel.Pattern); err != nil {
				return false, err
			}
			defer watch.Close() //nolint:revive // there is only one
		default:
			err := s.awaitAccepted(ctx, watch, sel)
			if errors.Is(err, distgear.ErrOverloaded) || errors.Is(err, shared.ErrSessionLost) {
				return false, nil
			}
			if err != nil {
				return false, err
			}
		}
	}
}

// choose returns the first entries that a selector accepts, at most n. Fewer are all that there were at
// one moment.
func (s *Space[T]) choose(ctx context.Context, sel *selector[T], n int) ([]tuples.Version, error) {
	// Each listing is eight times as long as the one before, so together they cost little more than the last.
	for limit := 64; ; limit = min(8*limit, tuples.MaxEntries) {
		records, err := s.impl.List(ctx, sel.Pattern, limit)
		if err != nil {
			return nil, err
		}

		chosen, err := s.accepted(sel, records, n)
		if err != nil || len(chosen) == n || len(records) < limit || limit == tuples.MaxEntries {
			return chosen, err
		}
	}
}

func (s *Space[T]) accepted(sel *selector[T], records []tuples.Record, n int) (chosen []tuples.Version, err error) {
	for i := 0; i < len(records) && len(chosen) < n; i++ {
		v, err := s.entries.decode(records[i])
		if err != nil {
			return nil, err
		}
		if sel.accepts(v) {
			chosen = append(chosen, records[i].Version)
		}
	}
	return chosen, nil
}

// awaitAccepted waits until an entry appears that a selector accepts.
func (s *Space[T]) awaitAccepted(ctx context.Context, watch *objects.SpaceWatch, sel *selector[T]) error {
	for {
		c, err := watch.Next(ctx)
		if err != nil {
			return err
		}
		if !ChangeKind(c.Kind).Present() {
			continue
		}

		v, err := s.entries.decode(c.Record)
		if err != nil || sel.accepts(v) {
			return err
		}
	}
}
