package tasks_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// Callers that wait for the same ID in a full executor each return when their own context ends.
func TestDurable_SharedWaitEndsWithContext(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	ex := executor.Config{Durable: true, Capacity: 1}.New(c.Here(), durableName)
	if _, err := executor.Submit(t.Context(), ex, double, 0); err != nil {
		t.Fatal(err)
	}

	errs := make(chan error, 3) // one for each caller
	submit := func(ctx context.Context) {
		_, err := executor.Submit(ctx, ex, double, 1, executor.ID("same"))
		errs <- err
	}
	expect := func(cause error, unknown bool) {
		t.Helper()
		if err := testkit.Receive(t, "the return of a caller", errs); !errors.Is(err, cause) || errors.Is(err, distgear.ErrUnknown) != unknown {
			t.Errorf("got %v, want %v; unknown: %t", err, cause, unknown)
		}
	}

	first, cancelFirst := context.WithCancel(t.Context())
	defer cancelFirst()
	go submit(first)
	testkit.Eventually(t, "it waits in line", func() bool { s, err := ex.Stats(t.Context()); return err == nil && s.Waiting == 2 })

	second, cancelSecond := context.WithTimeout(t.Context(), testkit.ShortTTL) // the caller must have begun to wait by then
	defer cancelSecond()
	go submit(second)
	expect(context.DeadlineExceeded, true)

	third, cancelThird := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancelThird()
	go func() {
		_, err := executor.Find[int](third, ex, "same")
		errs <- err
	}()
	expect(context.DeadlineExceeded, false)

	cancelFirst()
	expect(context.Canceled, true)
}
