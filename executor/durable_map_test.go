package executor_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// TestMap_DurableTakesInputsAhead: Map does not wait until the ledger has taken each task up.
// Here it cannot take more than three, as nobody works yet.
func TestMap_DurableTakesInputsAhead(t *testing.T) {
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	cfg := executor.Config{Durable: true, Capacity: 3}
	ex := cfg.New(c.Here(), "ahead")
	const ahead = 10
	// ins are n inputs. What is to be done before the last that Map takes ahead is done then.
	ins := func(n int, last func()) iter.Seq[int] {
		return func(yield func(int) bool) {
			for i := range n {
				if i == ahead-1 {
					last()
				}
				if !yield(i) {
					return
				}
			}
		}
	}
	asked := make(chan struct{})
	results := make(chan error, 1)
	go func() {
		next := 0
		for v, err := range executor.Map(t.Context(), ex, double, ins(100, func() { close(asked) }), executor.Ahead(ahead), executor.Ordered(true)) {
			if err != nil || v != 2*next {
				results <- fmt.Errorf("result %d is %d, %w", next, v, err)
				return
			}
			next++
		}
		if next != 100 {
			results <- fmt.Errorf("%d results", next)
		}
		results <- nil
	}()
	<-asked

	work, stop := context.WithCancel(t.Context())
	worked := make(chan error, 1)
	go func() { worked <- cfg.New(c.Node(c.Name(0)), "ahead").Work(work, 2, double) }()
	if err := <-results; err != nil {
		t.Error(err)
	}
	stop()
	if err := <-worked; err != nil {
		t.Error(err)
	}

	// Nobody works again. A Map that is given up leaves nothing behind, and one whose node leaves
	// ends with that reason.
	short, cancel := context.WithCancel(t.Context())
	for _, err := range executor.Map(short, ex, double, ins(100, cancel), executor.Ahead(ahead)) {
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
	if err := ex.Await(t.Context()); err != nil {
		t.Error(err)
	}
	var wg sync.WaitGroup
	leave := func() { wg.Go(func() { _ = c.Here().Leave(t.Context()) }) }
	var last error
	for _, last = range executor.Map(t.Context(), ex, double, ins(100, leave), executor.Ahead(ahead)) {
	}
	if !errors.Is(last, distgear.ErrLeft) {
		t.Error(last)
	}
	wg.Wait()
}

// durableHere is a durable executor of a process that hosts its hub, which has a
// directory, and works with four slots.
func durableHere(t testing.TB) *executor.Executor {
	n, err := distgear.Join(t.Context(), distgear.Config{Name: "one", Serve: "127.0.0.1:0", TTL: testkit.TTL, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	ex := executor.Config{Durable: true}.New(n, "map")
	done := make(chan error, 1)
	go func() { done <- ex.Work(t.Context(), 4, double) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
		if err := n.Leave(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return ex
}

func BenchmarkDurable(b *testing.B) {
	ins := make([]int, 5000)
	b.Run("InvokeAll", func(b *testing.B) {
		ex := durableHere(b)
		for b.Loop() {
			fs, err := executor.InvokeAll(b.Context(), ex, double, ins...)
			if err != nil {
				b.Fatal(err)
			}
			for _, f := range fs {
				if _, err := f.Wait(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
		}
	})
	b.Run("Map", func(b *testing.B) {
		ex := durableHere(b)
		for b.Loop() {
			for _, err := range executor.Map(b.Context(), ex, double, slices.Values(ins)) {
				if err != nil {
					b.Fatal(err)
				}
			}
		}
	})
}

// A Map over an executor that refuses tasks when it is full is not refused because of its own, however many there are.
func TestDurable_MapWithRefuse(t *testing.T) {
	n, err := distgear.Join(t.Context(), distgear.Config{Dir: distgear.InMemory, Name: "one", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ex := executor.Config{Durable: true, Refuse: true, Capacity: 100}.New(n, "map")
	worked := make(chan error, 1)
	go func() { worked <- ex.Work(ctx, 4, double) }()

	got := 0
	for _, err := range executor.Map(t.Context(), ex, double, slices.Values(make([]int, 5000))) {
		if err != nil {
			t.Fatal(err)
		}
		got++
	}
	if got != 5000 {
		t.Errorf("%d results", got)
	}
	stop()
	if err := errors.Join(<-worked, n.Leave(t.Context())); err != nil {
		t.Error(err)
	}
}
