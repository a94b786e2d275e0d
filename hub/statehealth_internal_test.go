package hub

import (
	"context"
	"time"
)

// SampleSizesAt adds the present sizes of the states to their history, under a time in the future.
func (h *Hub) SampleSizesAt(ctx context.Context, at time.Time) (isSampled bool) {
	srv := instanceOf(h).programs
	srv.sampleSizes(ctx, at)

	srv.recordMu.Lock()
	defer srv.recordMu.Unlock()
	return !srv.sizes.IsDue(at)
}
