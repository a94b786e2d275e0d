package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	inFlight    = 4096      // calls of forEach at a time
	reportEvery = 1_000_000 // between two lines of progress
)

// forEach calls do for the numbers from first to before end, many at a time. It returns the first
// error, or gives up if no call returns for the time of patience. what names the count in messages.
func forEach(what string, first, end int, patience time.Duration, do func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	var next, done atomic.Int64
	next.Store(int64(first))
	done.Store(int64(first))

	var wg sync.WaitGroup
	for range min(inFlight, end-first) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < end; i = int(next.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					cancel(fmt.Errorf("after %d of %d %s: %w", done.Load(), end, what, err))
					return
				}
				done.Add(1)
			}
		})
	}

	err := await(ctx, what, &done, end, patience)
	cancel(err)
	wg.Wait()
	return err
}

// await waits until count has reached want, and prints its progress. It gives up if count does not
// grow for the time of patience.
func await(ctx context.Context, what string, count *atomic.Int64, want int, patience time.Duration) error {
	began := time.Now()
	had, grown := count.Load(), began

	for ; had < int64(want); time.Sleep(10 * time.Millisecond) {
		now := count.Load()
		if now/reportEvery > had/reportEvery {
			fmt.Fprintf(os.Stderr, "%d of %d %s after %.0f s\n", now/reportEvery*reportEvery, want, what, time.Since(began).Seconds())
		}

		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case now > had:
			had, grown = now, time.Now()
		case time.Since(grown) > patience:
			return fmt.Errorf("giving up: %d of %d %s, and no more for %v", now, want, what, patience)
		}
	}
	return nil
}
