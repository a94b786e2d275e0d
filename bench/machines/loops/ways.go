//go:build linux

package main

import (
	"context"
	"log"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/alitto/pond/v2"
	"github.com/destel/rill"
	"github.com/panjf2000/ants/v2"
	"github.com/samber/lo/parallel"
	"github.com/sourcegraph/conc/iter"
	"github.com/sourcegraph/conc/pool"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// A way returns the results for the numbers from 0 up, in their order.
type way func(ctx context.Context, numbers []int, do task) ([]result, error)

var ways = map[string]way{
	"errgroup":         withErrgroup,
	"conc-pool":        withConcPool,
	"pond":             withPond,
	"rill":             withRill,
	"conc-iter":        cancellingOnError(withConcIter),
	"lo":               cancellingOnError(withLo),
	"ants":             cancellingOnError(withAnts),
	"semaphore":        cancellingOnError(withSemaphoreBeforeGo),
	"semaphore-inside": cancellingOnError(withSemaphoreInside),
	"weighted":         cancellingOnError(withWeightedSemaphore),
	"waitgroup":        cancellingOnError(withGoroutineForEach),
	"counter":          cancellingOnError(withCounter),
	"pipeline":         cancellingOnError(withPipeline),
}

func withErrgroup(ctx context.Context, numbers []int, do task) ([]result, error) {
	results := make([]result, len(numbers))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.NumCPU())
	for _, n := range numbers {
		group.Go(func() (err error) {
			results[n], err = do(ctx, n)
			return err
		})
	}
	return results, group.Wait()
}

func withConcPool(ctx context.Context, numbers []int, do task) ([]result, error) {
	p := pool.NewWithResults[result]().WithContext(ctx).WithCancelOnError().WithMaxGoroutines(runtime.NumCPU())
	for _, n := range numbers {
		p.Go(func(ctx context.Context) (result, error) { return do(ctx, n) })
	}

	// This version of the library returns the results in the order in which the tasks have ended.
	results, err := p.Wait()
	slices.SortFunc(results, func(a, b result) int { return a.square - b.square })
	return results, err
}

func withPond(ctx context.Context, numbers []int, do task) ([]result, error) {
	p := pond.NewResultPool[result](runtime.NumCPU())
	defer p.StopAndWait()

	group := p.NewGroupContext(ctx)
	for _, n := range numbers {
		group.SubmitErr(func() (result, error) { return do(ctx, n) })
	}
	return group.Wait()
}

func withRill(ctx context.Context, numbers []int, do task) ([]result, error) {
	return rill.ToSlice(rill.OrderedMap(rill.FromSlice(numbers, nil), runtime.NumCPU(), func(n int) (result, error) { return do(ctx, n) }))
}

// cancellingOnError makes a way of a loop that knows no errors.
func cancellingOnError(loop func(ctx context.Context, numbers []int, do func(int) result) []result) way {
	return func(ctx context.Context, numbers []int, do task) ([]result, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)

		results := loop(ctx, numbers, func(n int) result {
			r, err := do(ctx, n)
			if err != nil {
				cancel(err)
			}
			return r
		})
		return results, context.Cause(ctx)
	}
}

func withConcIter(_ context.Context, numbers []int, do func(int) result) []result {
	return iter.Map(numbers, func(n *int) result { return do(*n) })
}

func withLo(_ context.Context, numbers []int, do func(int) result) []result {
	return parallel.Map(numbers, func(n, _ int) result { return do(n) })
}

func withAnts(_ context.Context, numbers []int, do func(int) result) []result {
	p, err := ants.NewPool(runtime.NumCPU())
	if err != nil {
		log.Fatal(err)
	}
	defer p.Release()

	var wg sync.WaitGroup
	results := make([]result, len(numbers))
	for _, n := range numbers {
		wg.Add(1)
		err := p.Submit(func() {
			defer wg.Done()
			results[n] = do(n)
		})
		if err != nil {
			panic(err)
		}
	}
	wg.Wait()
	return results
}

func withSemaphoreBeforeGo(_ context.Context, numbers []int, do func(int) result) []result {
	var wg sync.WaitGroup
	results, slots := make([]result, len(numbers)), make(chan struct{}, runtime.NumCPU())
	for _, n := range numbers {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			results[n] = do(n)
		})
	}
	wg.Wait()
	return results
}

func withSemaphoreInside(_ context.Context, numbers []int, do func(int) result) []result {
	var wg sync.WaitGroup
	results, slots := make([]result, len(numbers)), make(chan struct{}, runtime.NumCPU())
	for _, n := range numbers {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			results[n] = do(n)
		})
	}
	wg.Wait()
	return results
}

func withWeightedSemaphore(ctx context.Context, numbers []int, do func(int) result) []result {
	var wg sync.WaitGroup
	results, slots := make([]result, len(numbers)), semaphore.NewWeighted(int64(runtime.NumCPU()))
	for _, n := range numbers {
		if slots.Acquire(ctx, 1) != nil {
			break
		}
		wg.Go(func() {
			defer slots.Release(1)
			results[n] = do(n)
		})
	}
	wg.Wait()
	return results
}

func withGoroutineForEach(_ context.Context, numbers []int, do func(int) result) []result {
	var wg sync.WaitGroup
	results := make([]result, len(numbers))
	for _, n := range numbers {
		wg.Go(func() { results[n] = do(n) })
	}
	wg.Wait()
	return results
}

func withCounter(_ context.Context, numbers []int, do func(int) result) []result {
	var wg sync.WaitGroup
	var taken atomic.Int64
	results := make([]result, len(numbers))
	for range runtime.NumCPU() {
		wg.Go(func() {
			for n := int(taken.Add(1)) - 1; n < len(numbers); n = int(taken.Add(1)) - 1 {
				results[n] = do(n)
			}
		})
	}
	wg.Wait()
	return results
}

func withPipeline(ctx context.Context, numbers []int, do func(int) result) []result {
	type answer struct {
		number int
		result
	}
	jobs, answers := make(chan int), make(chan answer)
	go func() {
		defer close(jobs)
		for _, n := range numbers {
			select {
			case jobs <- n:
			case <-ctx.Done():
				return
			}
		}
	}()

	var wg sync.WaitGroup
	for range runtime.NumCPU() {
		wg.Go(func() {
			for n := range jobs {
				select {
				case answers <- answer{n, do(n)}:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	go func() {
		wg.Wait()
		close(answers)
	}()

	results := make([]result, len(numbers))
	for a := range answers {
		results[a.number] = a.result
	}
	return results
}
