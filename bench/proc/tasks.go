package proc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Tally counts the runs of each task, by task number, to detect lost and repeated tasks. It is safe
// for concurrent use.
type Tally []atomic.Uint32

// Ran counts one run of a task.
func (t Tally) Ran(task int) { t[task].Add(1) }

// Total returns the number of runs of all tasks.
func (t Tally) Total() (runs int) {
	for i := range t {
		runs += int(t[i].Load())
	}
	return runs
}

// Check returns an error unless the first n tasks ran once each and no other task ran.
func (t Tally) Check(n int) error {
	var lost, twice, unknown int
	for i := range t {
		switch runs := t[i].Load(); {
		case i >= n && runs > 0:
			unknown++
		case i < n && runs == 0:
			lost++
		case i < n && runs > 1:
			twice++
		}
	}

	if lost+twice+unknown > 0 {
		return fmt.Errorf("of %d tasks %d were lost and %d ran more than once; %d ran that were not submitted", n, lost, twice, unknown)
	}
	return nil
}

// Tasks runs sp.Count tasks in batches of sp.Callers, after one warm-up batch, and reports ns and
// allocations per task. run must submit the tasks first … first+n-1 and wait for their results.
// Each task must call t.Ran.
func Tasks(sp Spec, run func(t Tally, first, n int) error) (Reply, error) {
	t := make(Tally, sp.Callers+sp.Count)
	if err := run(t, 0, sp.Callers); err != nil {
		return Reply{}, err
	}

	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := time.Now()
	for k := sp.Callers; k < len(t); k += sp.Callers {
		if err := run(t, k, min(sp.Callers, len(t)-k)); err != nil {
			return Reply{}, err
		}
	}
	took := time.Since(began)
	runtime.ReadMemStats(&after)

	n := float64(sp.Count)
	return Reply{Calls: uint64(sp.Count), Values: map[string]float64{
		"ns":     float64(took) / n,
		"allocs": math.Round(100*float64(after.Mallocs-before.Mallocs)/n) / 100, // rounding drops the runtime's own allocations
	}}, t.Check(len(t))
}

// BurnDown times sp.Count tasks from the first submission to the last result. submit submits the
// tasks, each of which must call t.Ran. await runs concurrently, and must return when the last
// result is known or its context ends, which happens if submit fails.
func BurnDown(sp Spec, submit func(t Tally) error, await func(context.Context) error) (Reply, error) {
	t := make(Tally, sp.Count)
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)

	var wg sync.WaitGroup
	began := time.Now()
	wg.Go(func() {
		if err := submit(t); err != nil {
			cancel(err)
		}
	})
	err := await(ctx)
	took := time.Since(began)

	if err != nil {
		cancel(err)
	}
	wg.Wait()
	if ctx.Err() != nil {
		return Reply{}, context.Cause(ctx)
	}
	return Reply{Calls: uint64(sp.Count), Values: map[string]float64{"rate": float64(sp.Count) / took.Seconds()}}, t.Check(sp.Count)
}

// minSamples is how many tasks Sequence measures even if its window is over.
const minSamples = 3

// Sequence runs tasks one after another, pausing sp.Settle before each, until sp.Count have run or
// sp.Window is over. It reports the median and the 99th percentile of their times in ns.
//
// setTally receives the tally before any task runs. runTask runs one task of the given number of
// steps and waits for its result; step s must call Ran(task*steps+s).
func Sequence(sp Spec, steps int, setTally func(Tally), runTask func(task int) error) (Reply, error) {
	t := make(Tally, (sp.Count+1)*steps)
	setTally(t)

	if err := runTask(0); err != nil { // warm-up: lazy initialization is not measured
		return Reply{}, err
	}

	var took []float64
	for began := time.Now(); len(took) < sp.Count && (len(took) < minSamples || time.Since(began) < sp.Window); {
		time.Sleep(sp.Settle)
		t0 := time.Now()
		if err := runTask(len(took) + 1); err != nil {
			return Reply{}, err
		}
		took = append(took, float64(time.Since(t0)))
	}

	slices.Sort(took)
	at := func(q float64) float64 { return took[int(q*float64(len(took)-1)+0.5)] }
	return Reply{Calls: uint64(len(took)), Values: map[string]float64{"p50": at(0.5), "p99": at(0.99)}}, t.Check((len(took) + 1) * steps)
}

// maxTasks is the size of InFlight's tally: more tasks than any side completes in a window.
const maxTasks = 1 << 23

// InFlight has sp.Callers goroutines run one-step tasks continuously during sp.Warm and then
// sp.Window, and reports the tasks completed per second of the window. setTally and runTask are as
// in Sequence.
func InFlight(sp Spec, setTally func(Tally), runTask func(task int) error) (Reply, error) {
	t := make(Tally, maxTasks)
	setTally(t)

	var (
		next, ended atomic.Int64
		stop        = make(chan struct{})
		halt        = sync.OnceFunc(func() { close(stop) })
		progress    = make(chan struct{}, 1) // one: signals only that some task has ended
		mu          sync.Mutex
		errs        error
		wg          sync.WaitGroup
	)
	for range sp.Callers {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := runTask(int(next.Add(1)) - 1); err != nil {
					mu.Lock()
					errs = errors.Join(errs, err)
					mu.Unlock()
					halt()
					return
				}

				ended.Add(1)
				select {
				case progress <- struct{}{}:
				default:
				}
			}
		})
	}

	wait := func(d time.Duration) {
		select {
		case <-time.After(d):
		case <-stop:
		}
	}

	// Warm up until as many tasks have ended as are in flight: before that, a slow side only
	// starts tasks.
	wait(sp.Warm)
	for stopped := false; !stopped && ended.Load() < int64(sp.Callers); {
		select {
		case <-progress:
		case <-stop:
			stopped = true
		}
	}

	// Measure. If no task ends in the window, extend it until one does.
	before := ended.Load()
	select {
	case <-progress:
	default:
	}
	began := time.Now()
	wait(sp.Window)
	if ended.Load() == before {
		select {
		case <-progress:
		case <-stop:
		}
	}
	n, took := ended.Load()-before, time.Since(began)

	halt()
	wg.Wait()
	if errs != nil {
		return Reply{}, errs
	}
	return Reply{Calls: uint64(ended.Load()), Values: map[string]float64{"rate": float64(n) / took.Seconds()}}, t.Check(int(next.Load()))
}
