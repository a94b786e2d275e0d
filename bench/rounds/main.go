// Command rounds measures one durable run that continues many times, with a step in each round. It compares the
// last thousand rounds with the first. The hub has a directory, and shares this process with the node.
//
//	go run ./rounds -rounds 1000000 -dir /var/tmp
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
	dir := flag.String("dir", os.TempDir(), "`folder` on a disk")
	flag.Parse()

	if err := run(context.Background(), *rounds, *dir, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "rounds:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, rounds int, parent string, out io.Writer) (err error) {
	if rounds < 2*window || rounds%window != 0 {
		return errors.New("-rounds is a multiple of 1000, and at least 2000")
	}
	dir, err := os.MkdirTemp(parent, "rounds")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	h, err := hub.Start(ctx, hub.Config{Listen: "127.0.0.1:0", Dir: dir, TTL: 20 * time.Second})
	if err != nil {
		return err
	}
	defer h.Close()

	// Each mark is the time at which a window's first round ran its step. The channel holds all of them.
	marks, steps := make(chan time.Time, rounds/window+1), 0
	step := &distgear.Action[int, int]{Name: "step", Do: func(_ context.Context, round int) (int, error) {
		if steps++; round%window == 0 && len(marks) < cap(marks) {
			marks <- time.Now()
		}
		return round + 1, nil
	}}
	loop := loopOf(step, rounds)

	n, err := distgear.Join(ctx, distgear.Config{Hub: h.URL(), Handlers: []distgear.Handler{step, loop}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(ctx)) }()

	// A short run warms the process up, or the first window would flatter the last.
	if _, err := await(ctx, n, loop, rounds-window+1); err != nil {
		return err
	}
	<-marks
	heapBefore := liveHeap()

	steps = 0
	if _, err := await(ctx, n, loop, 0); err != nil {
		return err
	}
	if steps != rounds+1 {
		return fmt.Errorf("%d steps have run in %d rounds", steps, rounds+1)
	}

	close(marks)
	report(out, rounds, marks, heapBefore)
	return nil
}

// loopOf returns an event whose input counts its rounds up to last.
func loopOf(step *distgear.Action[int, int], last int) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: "loop", Durable: true, On: func(ctx context.Context, r *distgear.Run, round int) (int, error) {
		var p distgear.Plan
		step.Step(&p, distgear.Any(), round)
		if err := errors.Join(r.SetStatus(round), r.Do(ctx, &p)); err != nil || round == last {
			return round, err
		}
		return 0, r.Continue(round + 1)
	}}
}

func await(ctx context.Context, n *distgear.Node, loop *distgear.Event[int, int], first int) (int, error) {
	f, err := loop.Raise(ctx, n, first)
	if err != nil {
		return 0, err
	}
	return f.Wait(ctx)
}

// liveHeap returns the bytes in use after a collection, in MiB.
func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}

func report(out io.Writer, rounds int, marks <-chan time.Time, heapBefore float64) {
	var windows []time.Duration
	previous := <-marks
	for at := range marks {
		windows, previous = append(windows, at.Sub(previous).Round(time.Millisecond)), at
	}

	first, last := windows[0], windows[len(windows)-1]
	slices.Sort(windows)
	fmt.Fprintln(out, "| rounds | first thousand | median thousand | last thousand | last against first (bar: ≤ 1.2 ×) | heap before | heap after |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|---|")
	fmt.Fprintf(out, "| %d | %v | %v | %v | %.2f × | %.1f MiB | %.1f MiB |\n",
		rounds, first, windows[len(windows)/2], last, float64(last)/float64(first), heapBefore, liveHeap())
}
