// Command rounds measures one durable run that continues many times, with a step in each round. It compares the
// last thousand rounds with the first. The hub has a directory, and shares this process with the node.
//
//	go run ./rounds -rounds 1000000 -dir /dev/shm
//
// A machine's speed drifts during so many rounds. So a new cluster also runs its first thousand rounds while the
// old one runs its last.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
)

// window is how many rounds are timed together.
const window = 1000

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	rounds := flag.Int("rounds", 1_000_000, "`number` of rounds, in whole thousands")
	dir := flag.String("dir", os.TempDir(), "`folder` for the hubs; on a disk, a million rounds take hours")
	flag.Parse()

	if err := run(context.Background(), *rounds, *dir, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "rounds:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, rounds int, parent string, out io.Writer) error {
	if rounds < 2*window || rounds%window != 0 {
		return errors.New("-rounds is a multiple of 1000, and at least 2000")
	}

	// A short run warms the process up, or the first window would flatter the last.
	if _, err := measure(ctx, parent, window, func(int) {}); err != nil {
		return err
	}

	// The new cluster starts when the old run has reached its last window, and the two then go on together.
	var young []time.Duration
	youngEnded := make(chan error, 1) // its one result
	var heapBefore, heapAfter float64
	old, err := measure(ctx, parent, rounds, func(round int) {
		if round == 0 {
			heapBefore = liveHeap()
		}
		if round != rounds-window {
			return
		}

		heapAfter = liveHeap()
		begun := make(chan struct{})
		go func() {
			var err error
			young, err = measure(ctx, parent, window, func(int) { close(begun) })
			youngEnded <- err
		}()
		select {
		case <-begun:
		case err := <-youngEnded:
			youngEnded <- err
		}
	})
	if err == nil {
		err = <-youngEnded
	}
	if err != nil {
		return err
	}

	first, last := old[0], old[len(old)-1]
	slices.Sort(old)
	fmt.Fprintln(out, "| rounds | first thousand | median thousand | last thousand | a new cluster's first thousand, at the same time | ratio of these two | heap before | heap after |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|---|---|")
	fmt.Fprintf(out, "| %d | %v | %v | %v | %v | %.2f × | %.1f MiB | %.1f MiB |\n",
		rounds, first, old[len(old)/2], last, young[0], float64(last)/float64(young[0]), heapBefore, heapAfter)
	return nil
}

// measure runs so many rounds in a new cluster, and returns the time of each window. It calls before with the first
// round of each window, and does not count the time of that call.
func measure(ctx context.Context, parent string, rounds int, before func(round int)) (windows []time.Duration, err error) {
	dir, err := os.MkdirTemp(parent, "rounds")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	h, err := hub.Start(ctx, hub.Config{Listen: "127.0.0.1:0", Dir: dir, TTL: 20 * time.Second})
	if err != nil {
		return nil, err
	}
	defer h.Close()

	var began time.Time
	steps := 0
	step := &distgear.Action[int, int]{Name: "step", Do: func(_ context.Context, round int) (int, error) {
		if steps++; round%window != 0 {
			return round + 1, nil
		}

		if round > 0 {
			windows = append(windows, time.Since(began).Round(time.Millisecond))
		}
		if round < rounds {
			before(round)
		}
		began = time.Now()
		return round + 1, nil
	}}
	loop := loopOf(step, rounds)

	n, err := distgear.Join(ctx, distgear.Config{Hub: h.URL(), Handlers: []distgear.Handler{step, loop}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.Leave(ctx)) }()

	f, err := loop.Raise(ctx, n, 0)
	if err == nil {
		_, err = f.Wait(ctx)
	}
	if err == nil && steps != rounds+1 {
		err = fmt.Errorf("%d steps have run in %d rounds", steps, rounds+1)
	}
	return windows, err
}

// loopOf returns an event whose input counts its rounds up to last.
func loopOf(step *distgear.Action[int, int], last int) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: "loop", Durable: true, On: func(ctx context.Context, r *distgear.Run, round int) (int, error) {
		if err := r.SetStatus(round); err != nil {
			return 0, err
		}
		next, err := step.Run(ctx, r, distgear.Any(), round)
		if err != nil || round == last {
			return round, err
		}
		return 0, r.Continue(next)
	}}
}

// liveHeap returns the bytes in use after a collection, in MiB.
func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}
