// Package races has handlers with goroutines and maps.
package races

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/distgear/distgear"
)

type (
	ctx = context.Context
	run = *distgear.Run
)

var (
	step   *distgear.Action[int, int]
	batch  *distgear.Action[[]int, int]
	anyone = distgear.Any()
	prices map[int]int
)

func durable(handlers ...func(ctx, run, []int) (int, error)) (events []*distgear.Event[[]int, int]) {
	for _, on := range handlers {
		events = append(events, &distgear.Event[[]int, int]{Durable: true, On: on})
	}
	return events
}

var _ = durable(firstWins, firstGood, firstToEnd, byArrival, winner, draws, listener, mapOrder, slots, sums, sorted, futures, workers, wrappedBody, perKey)

type answer struct {
	index, value int
	err          error
}

func ask(c ctx, r run, i int, answers chan<- answer) {
	value, err := step.Run(c, r, anyone, i)
	answers <- answer{i, value, err}
}

func firstWins(c ctx, r run, in []int) (int, error) {
	answers := make(chan int, len(in))
	var g errgroup.Group
	for _, i := range in {
		g.Go(func() error {
			value, err := step.Run(c, r, anyone, i)
			answers <- value
			return err
		})
	}
	first := <-answers // want race: use Run.First
	return first, g.Wait()
}

func firstGood(c ctx, r run, in []int) (int, error) {
	answers := make(chan answer, len(in))
	for _, i := range in {
		go ask(c, r, i, answers)
	}
	for range in {
		if a := <-answers; a.err == nil {
			return a.value, nil // want race: first result
		}
	}
	return 0, errors.New("none")
}

func firstToEnd(c ctx, r run, _ []int) (int, error) {
	done := make(chan error, 2)
	go func() { done <- r.Sleep(c, time.Hour) }()
	go func() { done <- r.Sleep(c, 1) }()
	return 0, <-done // want race: several goroutines send to done
}

func byArrival(c ctx, r run, in []int) (int, error) {
	answers := make(chan answer, len(in))
	for _, i := range in {
		go ask(c, r, i, answers)
	}

	var values []int
	for a := range answers {
		values = append(values, a.value) // want race: values gets the results
	}
	byCount := make([]int, len(in))
	for i := range in {
		byCount[i] = (<-answers).value // want race: byCount[i] gets the results
	}
	return batch.Run(c, r, anyone, slices.Concat(values, byCount))
}

func winner(c ctx, r run, in []int) (best int, _ error) {
	var once sync.Once
	var wg sync.WaitGroup
	for _, i := range in {
		wg.Go(func() {
			value, _ := step.Run(c, r, anyone, i)
			once.Do(func() { best = value }) // want race: several goroutines set best
		})
	}
	wg.Wait()
	return best, nil
}

func draws(c ctx, r run, in []int) (int, error) {
	var g errgroup.Group
	dice := r.Rand()
	for range in {
		before := dice.IntN(6)
		g.Go(func() error {
			day := r.Now().Day()                                      // want race: r.Now draws in a goroutine
			_, err := step.Run(c, r, anyone, before+day+dice.IntN(6)) // want race: dice.IntN draws
			return err
		})
		go ask(c, r, r.Now().Day(), make(chan answer, 1))
	}
	return 0, g.Wait()
}

func listener(c ctx, r run, _ []int) (int, error) {
	var stopped atomic.Bool
	go func() { stopped.Store(r.Sleep(c, 1) == nil) }() // want race: sets stopped
	if err := r.Sleep(c, time.Hour); err != nil || stopped.Load() {
		return 0, err
	}
	return 1, nil
}

func mapOrder(c ctx, r run, _ []int) (int, error) {
	var keys []int
	for key := range maps.Keys(prices) {
		keys = append(keys, key+r.Rand().IntN(6)) // want order: keys has the order; order: r.Rand draws
	}
	return batch.Run(c, r, anyone, keys)
}

// The handlers below are right.

func slots(c ctx, r run, in []int) (int, error) {
	answers, limit := make(chan answer), make(chan struct{}, 2)
	for i := range in {
		go func() {
			limit <- struct{}{}
			defer func() { <-limit }()
			ask(c, r, i, answers)
		}()
	}

	values := make([]int, len(in))
	for range in {
		select {
		case a := <-answers:
			if a.err != nil {
				return a.index, a.err
			}
			values[a.index] = a.value
		case <-c.Done():
			return 0, c.Err()
		}
	}
	return batch.Run(c, r, anyone, values)
}

func sums(c ctx, r run, in []int) (int, error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var sum, least int
	var failed bool
	var errs []error
	var done []int
	for _, i := range in {
		wg.Go(func() {
			value, err := step.Run(c, r, anyone, i)
			mu.Lock()
			defer mu.Unlock()
			sum, errs, done = sum+value, append(errs, err), append(done, i)
			if value < least {
				least = value
			}
			if err != nil {
				failed = true
			}
		})
	}
	wg.Wait()
	if failed {
		log.Print("done: " + fmt.Sprint(done))
		return len(done), errors.Join(errs...)
	}
	return sum + least, nil
}

func sorted(c ctx, r run, in []int) (int, error) {
	answers := make(chan answer, len(in))
	for _, i := range in {
		go ask(c, r, i, answers)
	}
	var values []int
	for range in {
		values = append(values, (<-answers).value)
	}
	slices.Sort(values)
	return batch.Run(c, r, anyone, values)
}

func futures(c ctx, r run, _ []int) (int, error) {
	left, right, errs := make(chan answer, 1), make(chan answer, 1), make(chan error, 2)
	go ask(c, r, 1, left)
	go ask(c, r, 2, right)

	var a, b int
	go func() { var err error; a, err = step.Run(c, r, anyone, 3); errs <- err }()
	go func() { var err error; b, err = step.Run(c, r, anyone, 4); errs <- err }()
	if err := errors.Join(<-errs, <-errs); err != nil {
		return 0, err
	}
	return (<-left).value - (<-right).value + a - b, nil
}

func workers(c ctx, r run, in []int) (int, error) {
	jobs := make(chan int)
	g, c := errgroup.WithContext(c)
	for range 3 {
		g.Go(func() error {
			for job := range jobs {
				if _, err := step.Run(c, r, anyone, job); err != nil {
					return err
				}
			}
			return nil
		})
	}
	for _, i := range in {
		select {
		case jobs <- i:
		case <-c.Done():
		}
	}
	close(jobs)
	return 0, g.Wait()
}

func traced(f func() error) func() error { return func() error { return f() } }

func wrappedBody(c ctx, r run, _ []int) (value int, _ error) {
	var g errgroup.Group
	g.Go(traced(func() (err error) {
		value, err = step.Run(c, r, anyone, 1)
		return err
	}))
	err := g.Wait()
	return value, err
}

func perKey(c ctx, r run, _ []int) (int, error) {
	var keys []int
	var p distgear.Plan
	var before []distgear.Dep
	for key := range prices {
		if _, err := step.Run(c, r, anyone, key); err != nil {
			return 0, err
		}
		keys, before = append(keys, key), append(before, step.Step(&p, anyone, key))
	}
	step.Step(&p, anyone, len(keys), before...)

	for _, key := range slices.Sorted(maps.Keys(prices)) {
		step.Step(&p, anyone, key+r.Rand().IntN(6))
	}
	return 0, r.Do(c, &p)
}
