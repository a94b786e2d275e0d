package hub_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// Waits for tasks and batches that begin while a node has too much unconfirmed are sent when the
// hub has caught up.
func TestOverload_WatchesAreSentLater(t *testing.T) {
	testkit.Long(t, "it runs for seconds on the real clock")
	t.Parallel()
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "hub", Count: 1, TTL: testkit.TTL})
	n := joinHub(t, hubs.URLs())
	pool := executor.Config{Durable: true}.New(n, "work")
	if _, err := executor.Find[int](within(t), pool, "opens the executor"); !errors.Is(err, executor.ErrNoTask) {
		t.Fatal(err)
	}
	filler := shared.NewMap[int, []byte](n, "filler")
	if err := filler.Store(within(t), 0, nil); err != nil {
		t.Fatal(err)
	}

	// Fill the session to its limit, with ever smaller values.
	hubs.Freeze(0)
	for size, filling := 500_000, within(t); size > 0; {
		ctx, cancel := context.WithTimeout(filling, 5*time.Millisecond)
		err := filler.Store(ctx, 0, make([]byte, size))
		cancel()
		if errors.Is(err, distgear.ErrOverloaded) {
			size /= 2
		} else if !errors.Is(err, context.DeadlineExceeded) || filling.Err() != nil {
			hubs.Thaw(0)
			t.Fatalf("filling with %d bytes: %v", size, err)
		}
	}

	const name = "a name that is longer than the smallest operation of the filler"
	ctx := within(t)
	found, awaited := make(chan error, 1), make(chan error, 1)
	go func() { _, err := executor.Find[int](ctx, pool, name); found <- err }()
	go func() { _, err := pool.AwaitBatch(ctx, name); awaited <- err }()
	select {
	case err := <-found:
		t.Errorf("Find ended while the hub was frozen: %v", err)
		found <- executor.ErrNoTask
	case <-time.After(200 * time.Millisecond):
	}
	hubs.Thaw(0)

	if err := <-found; !errors.Is(err, executor.ErrNoTask) {
		t.Errorf("Find: %v", err)
	}
	if err := <-awaited; !errors.Is(err, executor.ErrNoBatch) {
		t.Errorf("AwaitBatch: %v", err)
	}
}
