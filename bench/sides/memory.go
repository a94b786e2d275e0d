package sides

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// gate blocks the handlers of the memory row until open is closed, and counts them.
type gate struct {
	arrived atomic.Int64
	open    chan struct{}
}

func newGate() *gate { return &gate{open: make(chan struct{})} }

func (g *gate) wait(ctx context.Context) error {
	g.arrived.Add(1)
	select {
	case <-g.open:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// inBackground runs f in a goroutine and returns a function that waits for its result.
func inBackground(f func() (int64, error)) func() (int64, error) {
	var v int64
	var err error
	var wg sync.WaitGroup
	wg.Go(func() { v, err = f() })
	return func() (int64, error) { wg.Wait(); return v, err }
}

// memoryAnswers registers the caller's questions of the memory row: "raise" returns when sp.Count
// events wait at the gate, "release" when all have ended with the right result.
func memoryAnswers(sp spec, rl *role, g *gate, raise func(int64) func() (int64, error)) {
	waits := make([]func() (int64, error), sp.Count)
	rl.Answers["raise"] = func(string) (reply, error) {
		const atOnce = 500 // limits events on their way to the gate: the row does not measure a burst
		last, since := int64(0), time.Now()
		for i := range waits {
			waits[i] = raise(int64(i))
			for g.arrived.Load() < int64(i-atOnce) || i == len(waits)-1 && g.arrived.Load() < int64(len(waits)) {
				if n := g.arrived.Load(); n != last {
					last, since = n, time.Now()
				} else if time.Since(since) > 10*time.Second {
					return reply{}, fmt.Errorf("%d of %d events are in flight, and no more come", n, i+1)
				}
				time.Sleep(100 * time.Microsecond)
			}
		}
		return reply{}, nil
	}

	rl.Answers["release"] = func(string) (reply, error) {
		close(g.open)
		for i, wait := range waits {
			v, err := wait()
			if err != nil {
				return reply{}, fmt.Errorf("event %d: %w", i, err)
			}
			if v != int64(i) {
				return reply{}, errWrongAnswer(i, 0)
			}
		}

		if n := g.arrived.Load(); n != int64(len(waits)) {
			return reply{}, fmt.Errorf("%d events made %d commands", len(waits), n)
		}
		return reply{Calls: uint64(len(waits))}, nil
	}
}

// rssAnswer returns an answer that waits sp.Settle, then reports this process's resident memory and
// the parts used for stacks and heap. The argument "gc" runs one garbage collection first; nothing
// else is done to shrink the process.
func rssAnswer(sp spec) func(string) (reply, error) {
	return func(arg string) (reply, error) {
		if arg == "gc" {
			runtime.GC()
		}
		time.Sleep(sp.Settle)

		v, err := proc.Resident("self")
		if err != nil {
			return reply{}, err
		}
		var m runtime.MemStats
		runtime.ReadMemStats(&m)

		if sp.Profile != "" && arg == "gc" {
			if err := proc.WriteProfile(sp, "heap", ""); err != nil {
				return reply{}, err
			}
		}
		return reply{Values: map[string]float64{"rss": v, "stacks": float64(m.StackInuse), "heap": float64(m.HeapInuse)}}, nil
	}
}

// heapAnswer returns an answer that reports the size of this process's live heap.
func heapAnswer(sp spec) func(string) (reply, error) {
	return func(arg string) (reply, error) {
		time.Sleep(sp.Settle)
		runtime.GC()
		runtime.GC() // collects what finalizers and pools released

		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		if sp.Profile != "" {
			if err := proc.WriteProfile(sp, "heap", arg); err != nil {
				return reply{}, err
			}
		}
		return reply{Values: map[string]float64{"heap": float64(m.HeapAlloc)}}, nil
	}
}
