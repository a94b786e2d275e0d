package distgear

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/runs"
)

// waitForTarget pauses before a call looks for a node again (S14). It does so if the target is a
// member that is gone, or one that has just returned and refuses commands until its lease is
// renewed. If it returns false, waiting is over or useless, and err is final. The first call sets
// *graceEnd.
func (n *Node) waitForTarget(ctx context.Context, on Target, kind string, err error, graceEnd *time.Time) bool {
	if !n.targetMayReturn(on, kind, err) {
		return false
	}

	now := time.Now()
	if graceEnd.IsZero() {
		*graceEnd = now.Add(runs.PlacementGrace)
	}
	if now.After(*graceEnd) {
		return false
	}

	t := time.NewTimer(min(runs.PlacementRetry, graceEnd.Sub(now)+time.Millisecond))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
	case <-n.done:
	}
	return false
}

// targetMayReturn reports whether a command that never ran because of err may find a node soon.
func (n *Node) targetMayReturn(on Target, kind string, err error) bool {
	if n.draining.Load() {
		return false
	}
	if e, ok := errors.AsType[*RemoteError](err); ok {
		return e.trace.Has(fault.Refused)
	}
	if !errors.Is(err, ErrNoNode) {
		return false
	}

	if on.to.Name == "" {
		return n.placement.Known(kind)
	}
	s := n.session.Load()
	return s != nil && s.View().Members[string(on.to.Name)] != nil
}
