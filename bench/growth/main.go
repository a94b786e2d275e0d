// Command growth draws curves: what one operation costs a hub as the things that it holds grow by
// factors of ten. The hub is a process of its own with a directory, and all nodes are in this one. It
// needs Linux.
//
//	go run ./growth -run entries -max 10000000
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/shared"
)

// callers is how many operations are in flight.
const callers = 256

type options struct {
	dir, profile string
	maxSize      int // zero: each curve's own
	probes       int // operations that are timed at each size
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	if proc.IsChild() {
		os.Exit(proc.Run(hubRole))
	}

	var o options
	run := flag.String("run", "", "only the curves that match this `pattern`")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.StringVar(&o.profile, "profile", "", "`folder` for profiles of the hub")
	flag.IntVar(&o.maxSize, "max", 0, "the largest `size`; zero means each curve's own")
	flag.IntVar(&o.probes, "probes", 200_000, "`number` of operations that are timed at each size")
	flag.Parse()

	if err := drawAll(context.Background(), *run, o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func hubRole(sp proc.Spec) (*proc.Role, error) {
	h, err := hub.Start(context.Background(), hub.Config{Listen: "127.0.0.1:0", Dir: sp.Dir, TTL: 20 * time.Second})
	if err != nil {
		return nil, err
	}

	idle := func(string) (proc.Reply, error) { return proc.Reply{}, nil } // asking it starts the profile
	return &proc.Role{Ready: proc.Reply{URL: h.URL()}, Stop: h.Close, Answers: map[string]func(string) (proc.Reply, error){"run": idle}}, nil
}

func drawAll(ctx context.Context, pattern string, o options) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}

	fmt.Println("| curve | size | operations/s | hub's µs for each | longest wait, ms | of a plain sync | hub, MiB |\n|---|---|---|---|---|---|---|")
	for _, c := range curves {
		if selected.MatchString(c.name) {
			if err := draw(ctx, c, o); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	return nil
}

// A cluster is a new hub and the nodes of one curve.
type cluster struct {
	hub   *proc.Child
	nodes []*distgear.Node
	wg    sync.WaitGroup // goroutines that end with the curve's context
}

func (c *cluster) join(ctx context.Context, handlers ...distgear.Handler) (*distgear.Node, error) {
	n, err := distgear.Join(ctx, distgear.Config{Hub: c.hub.Ready.URL, Handlers: handlers})
	if err == nil {
		c.nodes = append(c.nodes, n)
	}
	return n, err
}

func (c *cluster) stop() {
	c.wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for _, n := range c.nodes {
		c.wg.Go(func() { n.Leave(ctx) })
	}
	c.wg.Wait()
	c.hub.Stop()
}

// draw prints a line for each size of a curve.
func draw(ctx context.Context, cv curve, o options) error {
	dir, err := os.MkdirTemp(o.dir, "growth-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	var c cluster
	if c.hub, err = proc.StartSelf(proc.Spec{Row: cv.name, Side: "growth", Role: "hub", Dir: dir, Profile: o.profile}); err != nil {
		return err
	}
	defer c.stop()
	if _, err := c.hub.Ask("run"); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	bystander, err := c.join(ctx)
	if err != nil {
		return err
	}
	s, err := cv.open(ctx, &c)
	if err != nil {
		return err
	}

	// The second shows what the machine alone makes a synced write wait.
	counter := shared.NewCounter(bystander, "bystander")
	longestWait := c.timeWaits(ctx, func() { counter.Add(ctx, 1) })
	file, err := os.CreateTemp(dir, "synced-")
	if err != nil {
		return err
	}
	defer file.Close()
	longestSync := c.timeWaits(ctx, func() { file.WriteString(value); file.Sync() })

	last := cv.last
	if o.maxSize > 0 {
		last = o.maxSize
	}
	for had, size := 0, min(cv.first, last); size <= last; had, size = size, 10*size {
		if err := s.grow(had, size); err != nil {
			return err
		}
		rate, cpu, err := c.timeProbe(s, size, o.probes/cv.weight)
		if err != nil {
			return err
		}

		memory, err := proc.Resident(strconv.Itoa(c.hub.Cmd.Process.Pid))
		if err != nil {
			return err
		}
		fmt.Printf("| %s | %d | %.0f | %.2f | %.0f | %.0f | %.0f |\n", cv.name, size, rate, cpu*1e6, longestWait(), longestSync(), memory/(1<<20))
	}
	return nil
}

// timeProbe returns the operations per second, and the hub's processor time for each in seconds.
func (c *cluster) timeProbe(s subject, size, count int) (rate, cpu float64, err error) {
	before, err := c.hub.Ask("usage")
	if err != nil {
		return 0, 0, err
	}

	began := time.Now()
	err = s.probe(size, count)
	took := time.Since(began)

	after, askErr := c.hub.Ask("usage")
	return float64(count) / took.Seconds(), (after.Values["cpu"] - before.Values["cpu"]) / float64(count), errors.Join(err, askErr)
}

// timeWaits calls do every 5 ms. The function that it returns gives the longest time of a call since
// it was last called, in ms.
func (c *cluster) timeWaits(ctx context.Context, do func()) func() float64 {
	var longest atomic.Int64
	c.wg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			began := time.Now()
			do()
			if took := int64(time.Since(began)); took > longest.Load() {
				longest.Store(took)
			}
		}
	})
	return func() float64 { return float64(longest.Swap(0)) / 1e6 }
}

// inParallel calls do for the numbers from first to before end, with callers calls at a time.
func inParallel(first, end int, do func(i int) error) error {
	var next atomic.Int64
	next.Store(int64(first))
	errs := make([]error, callers)

	var wg sync.WaitGroup
	for c := range errs {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < end && errs[c] == nil; i = int(next.Add(1)) - 1 {
				errs[c] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
