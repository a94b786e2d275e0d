package executor

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// The queue of an executor that is not durable knows only the tasks of its process. Its limits therefore hold in a
// cluster only while one node submits. That node announces a kind until it has left, and the others are refused.

// soleSubmitter is a node's claim to be the only one that submits to an executor with limits.
type soleSubmitter struct {
	isHeld atomic.Bool

	turn     chan struct{} // capacity 1: a mutex that a context can interrupt
	outlived uint64        // the life of a rival that has not left in time; it is not awaited again
}

// rivalPause is how often a submission looks whether the other submitter has left.
const rivalPause = 20 * time.Millisecond

// needsSoleSubmitter reports whether c has limits that two submitting nodes would exceed together.
func (c Config) needsSoleSubmitter() bool {
	return !c.Durable && !c.PerProcess && (c.Rate > 0 || c.KeyRate > 0 || c.Concurrency > 0 || c.KeyConcurrency > 0)
}

// becomeSoleSubmitter returns nil once no other node submits to the executor. It waits for another one to leave, as the
// predecessor in a rolling deploy will.
func (e *core) becomeSoleSubmitter(ctx context.Context) error {
	s := e.sole
	if s == nil || s.isHeld.Load() {
		return nil
	}

	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return e.rivalError("another node")
	}

	deadline := time.Now().Add(e.cfg.grace())
	for !s.isHeld.Load() {
		rival := e.findRival()
		switch {
		case e.api.IsLeaving() && rival == nil: // it can announce nothing more, and the queue decides what it still takes
			return nil
		case rival == nil:
			if e.claim(ctx) {
				s.isHeld.Store(true)
				return nil
			}
		case rival.Life == s.outlived || time.Now().After(deadline):
			s.outlived = rival.Life
			return e.rivalError(rival.Name)
		}

		// Two nodes that claim at the same time both withdraw, and must not repeat that in step.
		select {
		case <-time.After(rivalPause + rand.N(rivalPause)):
		case <-ctx.Done():
			return e.rivalError("another node")
		}
	}
	return nil
}

// claim announces this node as the submitter, and reports whether it is the only one. If not, claim withdraws it.
func (e *core) claim(ctx context.Context) bool {
	kind := nodeapi.SoleSubmitterPrefix + e.name
	e.api.AddOffer(kind)
	e.api.AnnounceKinds()

	// Views follow one order of changes. So a view that has this claim also has every earlier one.
	isSelf := func(m *members.Member) bool { return m.Name == e.api.Name }
	isKnown := func() bool { return slices.ContainsFunc(e.api.MembersHandling(kind), isSelf) }
	for !isKnown() && ctx.Err() == nil && !e.api.IsLeaving() {
		time.Sleep(time.Millisecond)
	}
	if isKnown() && e.findRival() == nil {
		return true
	}

	e.api.RemoveOffer(kind)
	e.api.AnnounceKinds()
	return false
}

// findRival returns another node that has claimed the executor, or nil.
func (e *core) findRival() *members.Member {
	for _, m := range e.api.MembersHandling(nodeapi.SoleSubmitterPrefix + e.name) {
		if m.Name != e.api.Name {
			return m
		}
	}
	return nil
}

func (e *core) rivalError(rival string) error {
	return fmt.Errorf("%w: executor %q is not durable, so its limits cannot hold while %s submits to it too: "+
		"add Durable: true to its Config to share the limits, or PerProcess: true to give each process its own", distgear.ErrInvalid, e.name, rival)
}
