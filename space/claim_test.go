package space_test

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
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func TestClaim_EndsOnce(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx, mine, theirs := t.Context(), space.New[item](a, "s"), space.New[item](b, "s")
		_, err := mine.WriteAll(ctx, []item{{"a", 1}, {"b", 2}})
		must(t, err)

		first, err := mine.Claim(ctx, time.Hour)
		must(t, err)
		must(t, first.Release(ctx))
		second, err := theirs.Claim(ctx, time.Hour)
		must(t, err)
		expect(t, "{a 1} 2 true")(second.Value, second.Attempts, second.Revision > first.Revision)
		is(t, first.Confirm(ctx), shared.ErrNotHeld)

		must(t, second.Extend(ctx, time.Millisecond))
		third, err := theirs.Claim(ctx, 0, space.WithID(first.ID))
		must(t, err)
		is(t, second.Extend(ctx, time.Hour), shared.ErrNotHeld)

		must(t, third.Confirm(ctx))
		is(t, third.Confirm(ctx), shared.ErrNotHeld)
		is(t, third.Release(ctx), shared.ErrNotHeld)
		expect(t, "[{b 2}]")(values(mine.List(ctx)))
	})
}

// hoarder claims an entry, takes another in a transaction that also changes a map, and stays there.
func hoarder(ctx context.Context, args []string) error {
	n, err := distgear.Join(ctx, distgear.Config{Hub: args[0]})
	if err != nil {
		return err
	}
	s := space.New[item](n, "s")
	if _, err := s.Claim(ctx, 0); err != nil {
		return err
	}

	return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		_, err := s.In(tx).Take()
		shared.NewMap[int, int](n, "m").In(tx).Store(1, 1)
		geartest.Ready()
		<-ctx.Done()
		return errors.Join(err, ctx.Err())
	})
}

func TestClaim_WorkerDies(t *testing.T) {
	t.Parallel()
	n := testcluster.NewWithTTL(t, testcluster.ShortTTL, geartest.Nodes{Count: 1}).Here()
	ctx, s := t.Context(), space.New[item](n, "s")
	_, err := s.WriteAll(ctx, []item{{"claimed", 1}, {"reserved", 2}})
	must(t, err)

	worker := geartest.Start(t, geartest.Child{Role: "hoarder", Args: []string{n.HubURL()}})
	expect(t, "[{reserved 2}]")(values(s.List(ctx)))
	worker.Kill()

	expect(t, "{claimed 1}")(s.Take(ctx, space.Eq("N", 1)))
	must(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error { _, err := s.In(tx).Take(); return err }))
	expect(t, "0")(shared.NewMap[int, int](n, "m").Len(ctx))
}

func TestEval(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx, errNegative := t.Context(), errors.New("negative")
		square := &distgear.Action[int, item]{Name: "square", Idempotent: true, Do: func(_ context.Context, n int) (item, error) {
			if n < 0 {
				return item{}, errNegative
			}
			return item{"square", n * n}, nil
		}}
		durable := executor.Config{Durable: true, Retain: time.Millisecond}
		results, ex := space.New[item](a, "results"), durable.New(a, "eval")
		live := space.Eval(results, square)

		working, stop := context.WithCancel(ctx)
		worker := later(func() (any, error) {
			return nil, durable.New(b, "eval").Work(working, 2, space.Eval(space.New[item](b, "results"), square))
		})
		run := func(n int, opts ...executor.TaskOption) error {
			future, err := executor.Submit(ctx, ex, live, n, opts...)
			must(t, err)
			_, err = future.Wait(ctx)
			return err
		}
		must(t, errors.Join(run(2), run(2), run(3, executor.ID("three"))))
		if run(-1) == nil {
			t.Error("a task that fails is a success")
		}

		// Once its result is forgotten, a task with the same ID runs again, as after a lost worker.
		testkit.Eventually(t, "the task is forgotten", func() bool {
			_, err := executor.Find[struct{}](ctx, ex, "three")
			return errors.Is(err, executor.ErrNoTask)
		})
		must(t, run(3, executor.ID("three")))
		stop()
		_, err := worker()
		must(t, err)
		expect(t, "[{square 4} {square 4} {square 9}]")(values(results.List(ctx)))
	})
}
