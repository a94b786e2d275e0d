package space

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
)

// A Claim is an entry that a worker has taken for a while. No pattern matches the entry meanwhile. It is
// gone when the worker confirms, and back at its place when the worker releases it, when the lease ends, or
// when the session of the worker's node ends.
//
// All methods return shared.ErrNotHeld once the claim has ended in one of these ways. So of all workers that
// ever claim an entry, one confirms it. Attempts counts them, and Revision grows with each: it can serve as
// a fencing token.
type Claim[T any] struct {
	Entry[T]

	space *Space[T]
	claim tuples.Version
}

// Claim claims the first match, and waits until there is one. The lease begins when the entry is handed
// over; with 0, the claim lasts as long as the node's session.
func (s *Space[T]) Claim(ctx context.Context, lease time.Duration, patterns ...Pattern) (*Claim[T], error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Claim", nodeapi.UseAction); err != nil {
		return nil, err
	}

	return s.claim(ctx, lease, true, patterns)
}

// TryClaim is Claim without waiting. It reports whether there was a match.
func (s *Space[T]) TryClaim(ctx context.Context, lease time.Duration, patterns ...Pattern) (*Claim[T], bool, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.TryClaim", nodeapi.UseAction); err != nil {
		return nil, false, err
	}

	c, err := s.claim(ctx, lease, false, patterns)
	return c, c != nil, err
}

func (s *Space[T]) claim(ctx context.Context, lease time.Duration, wait bool, patterns []Pattern) (c *Claim[T], err error) {
	q := tuples.Query{Mode: tuples.Claim, Min: 1, Max: 1}
	if q.Lease, err = s.millis(lease, true); err != nil {
		return nil, err
	}

	err = s.find(ctx, "claim", &q, wait, patterns, func(r tuples.Record) error {
		e, err := s.entryOf(r)
		if err == nil && e.unknown != "" { // a claim is for taking the entry
			_, err = s.entries.decodeTaken(r)
		}
		if err == nil {
			c = &Claim[T]{e, s, r.Version}
		}
		return err
	})
	return c, err
}

// Confirm removes the entry permanently.
func (c *Claim[T]) Confirm(ctx context.Context) error {
	return c.space.impl.ChangeClaim(ctx, "confirm", proto.VerbSpaceConfirm, c.claim, 0)
}

// Release puts the entry back.
func (c *Claim[T]) Release(ctx context.Context) error {
	return c.space.impl.ChangeClaim(ctx, "release", proto.VerbSpaceRelease, c.claim, 0)
}

// Extend has the claim end after lease from now, or with the node's session if lease is 0.
func (c *Claim[T]) Extend(ctx context.Context, lease time.Duration) error {
	ms, err := c.space.millis(lease, true)
	if err != nil {
		return err
	}
	return c.space.impl.ChangeClaim(ctx, "extend", proto.VerbSpaceExtend, c.claim, ms)
}

// ConfirmIn confirms the claim when a transaction commits. If the claim has ended by then, the transaction
// fails with shared.ErrNotHeld. If the transaction fails for another reason, the claim remains valid.
func (c *Claim[T]) ConfirmIn(tx *shared.Tx) { c.space.impl.ConfirmIn(c.space.In(tx).tx(), c.claim) }

// ThenConfirm is ConfirmIn as a step. This records the result of each job exactly once:
//
//	err = shared.Commit(ctx, n, claim.ThenConfirm(), results.ThenWrite(result))
func (c *Claim[T]) ThenConfirm() shared.Step { return c.ConfirmIn }
