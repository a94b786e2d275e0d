package continuous

import "context"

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
