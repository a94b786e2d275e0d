package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
)

// Hubs that have just started need a moment to agree on their level. The wait for that counts questions
// rather than time, so that one stall of this process does not use it up.
const (
	levelQuestions = 60
	levelPause     = 50 * time.Millisecond
)

// HasLevel reports whether the cluster is known to have reached a feature level. It does no I/O.
func (n *Node) HasLevel(level proto.Level) bool {
	return n.Level == nil || max(uint32(n.Level()), n.askedLevel.Load()) >= uint32(level)
}

// RequireLevel returns nil if the cluster has reached a feature level, which never falls. Otherwise it returns
// fault.ErrInvalid, or the reason why the hub has not answered. what is the user's name for the feature.
func (n *Node) RequireLevel(ctx context.Context, level proto.Level, what string) error {
	for questions := 1; !n.HasLevel(level); questions++ {
		in, err := n.Inspect(ctx, ledger.Query{What: ledger.Status})
		if err != nil {
			return err
		}
		if in.Hub != nil && in.Hub.Ledger.Level >= level {
			n.askedLevel.Store(uint32(in.Hub.Ledger.Level))
			return nil
		}

		if questions == levelQuestions || !mayReach(&in, level) {
			return fmt.Errorf("%w: %s needs feature level %d, which the cluster has not reached: upgrade all hubs, and start none with --max-level",
				fault.ErrInvalid, what, level)
		}
		select {
		case <-time.After(levelPause):
		case <-ctx.Done():
			return fmt.Errorf("%w: the hubs have not agreed on their feature level yet: %w", fault.ErrNoNode, context.Cause(ctx))
		}
	}
	return nil
}

// CheckMinLevel returns an error if the cluster has a ledger that stays below proto.MinLevel.
func (n *Node) CheckMinLevel(ctx context.Context) error {
	if n.HasLevel(proto.MinLevel) {
		return nil
	}

	// Beats have no level from a hub without a ledger, from the oldest hubs, and from hubs that have just started.
	in, err := n.Inspect(ctx, ledger.Query{What: ledger.Status})
	if err != nil || in.Hub != nil && !in.Hub.Ledger.Open {
		return err
	}
	if err := n.RequireLevel(ctx, proto.MinLevel, "this node"); !errors.Is(err, fault.ErrInvalid) {
		return err
	}
	return fmt.Errorf("%w: the cluster is below feature level %d: upgrade all hubs to release %s or a later one, and start all without --max-level",
		fault.ErrRefused, proto.MinLevel, proto.MinRelease)
}

// mayReach reports whether the hubs that have stated their level all understand this one.
func mayReach(in *ledger.Inspection, level proto.Level) bool {
	if in.Hub == nil || len(in.Hub.Ledger.HubLevels) == 0 {
		return false
	}
	for _, stated := range in.Hub.Ledger.HubLevels {
		if stated.Level != 0 && stated.Level < level {
			return false
		}
	}
	return true
}
