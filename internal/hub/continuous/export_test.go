package continuous

import (
	"context"
	"time"
)

// MergeLater merges the segments of a store as a Follower would after their period has ended.
func MergeLater(ctx context.Context, s Store) error {
	b, err := Open(ctx, s)
	if err != nil {
		return err
	}
	h := b.histories[0]
	h.head.Through += int64(mergePeriod)
	return h.merge(ctx)
}

// LeapClock leaves the head of a store as a Follower does that has seen the writer's clock ahead.
func LeapClock(ctx context.Context, s Store, by time.Duration) error {
	b, err := Open(ctx, s)
	if err != nil {
		return err
	}
	h := b.histories[0]
	h.head.Through += int64(by)
	h.head.Clocks.Writer += int64(by)
	return h.writeHead(ctx, h.id, h.head)
}
