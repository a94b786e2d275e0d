package executor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestAwaitBatch_RemembersAsLongAsTheResults(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		cfg := executor.Config{Retain: time.Second}
		s.work(t, s.executor(s.worker, "imports", cfg), 1, double)
		ex := s.executor(s.submitter, "imports", cfg)
		for _, row := range []int{1, 2} {
			if _, err := executor.Submit(t.Context(), ex, double, row, executor.Batch("monday"), executor.ID(fmt.Sprint(row)), executor.Retain(20*time.Second)); err != nil {
				t.Fatal(err)
			}
			testkit.Elapse(5 * time.Second)
		}

		if end, err := ex.AwaitBatch(t.Context(), "monday"); end != (executor.BatchEnd{OK: 2}) || err != nil {
			t.Errorf("%+v, want 2 tasks that are OK: %v", end, err)
		}
		testkit.Elapse(16 * time.Second)
		if end, err := ex.AwaitBatch(t.Context(), "monday"); !errors.Is(err, executor.ErrNoBatch) {
			t.Errorf("after the results have expired: %+v, %v", end, err)
		}
	})
}

// The poison cuts its node off, which is how a kill looks to the hub.
func TestDurable_OnlyThePoisonIsParked(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(testcluster.ShortTTL, geartest.Nodes{Count: 4})
		s := site{durable: true}
		convertAt := func(node cluster.NodeName) *distgear.Action[int, int] {
			return &distgear.Action[int, int]{Name: "convert", Idempotent: true, Do: func(_ context.Context, i int) (int, error) {
				testkit.Elapse(100 * time.Millisecond)
				if i == 0 {
					network.Cut(node)
				}
				testkit.Elapse(100 * time.Millisecond)
				return i, nil
			}}
		}

		fs, err := executor.InvokeAll(t.Context(), s.executor(c.Here(), "files", executor.Config{}), convertAt(""), 1, 2, 3, 0, 4, 5, 6, 7)
		for i := range 4 {
			s.work(t, s.executor(c.Node(c.Name(i)), "files", executor.Config{}), 4, convertAt(c.Name(i)))
			testkit.Elapse(5 * time.Second)
		}
		s.work(t, s.executor(c.Here(), "files", executor.Config{}), 4, convertAt("hub"))

		if _, err := wait(t, fs[3], err); !errors.Is(err, executor.ErrParked) {
			t.Error("the poison has ended with", err)
		}
		if sum, err := awaitAll(t.Context(), slices.Delete(fs, 3, 4), nil); sum != 28 || err != nil {
			t.Error(sum, err)
		}
	})
}

func TestDurable_ALimitLastsWhileItsNodeIsAttached(t *testing.T) {
	siteOf(t, "durable", func(t *testing.T, s site) {
		g := newGate()
		defer close(g.open)
		s.work(t, s.executor(s.worker, "reports", executor.Config{Concurrency: 1}), 4, double)
		s.work(t, s.executor(s.spare, "reports", executor.Config{}), 4, g.act)
		for range 4 {
			g.submit(t, s.executor(s.submitter, "reports", executor.Config{}), "report")
		}

		testkit.Elapse(time.Second)
		if len(g.began) != 1 {
			t.Fatalf("%d tasks run under a limit of 1", len(g.began))
		}

		// The release that has set the limit is gone, and the next one has none.
		err := s.worker.Leave(t.Context())
		if testkit.Elapse(time.Second); len(g.began) != 4 || err != nil {
			t.Errorf("%d tasks run without a limit: %v", len(g.began), err)
		}
	})
}
