package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// A curve is measured at the sizes from first to last.
type curve struct {
	name        string
	first, last int
	weight      int // divides the number of probes, for operations that take long
	open        func(ctx context.Context, c *cluster) (subject, error)
}

// A subject is what grows.
type subject struct {
	grow  func(from, to int) error
	probe func(size, count int) error // does count operations, and leaves the size as it is
}

var curves = []curve{
	{"entries", 1e3, 1e7, 1, openEntries},
	{"objects", 1e3, 1e6, 1, openObjects},
	{"tasks", 1e3, 1e6, 4, openTasks},
	{"runs", 1e3, 1e6, 20, openRuns},
	{"watchers", 1, 1e3, 1, openWatchers},
	{"subscribers", 1, 1e3, 1, openSubscribers},
}

// value is what is stored and published: 100 B.
var value = strings.Repeat("x", 100)

// inOrderAndAtRandom is a subject of numbered things that use creates, and later changes.
func inOrderAndAtRandom(use func(i int) error) subject {
	return subject{
		grow: func(from, to int) error { return inParallel(from, to, use) },
		probe: func(size, count int) error {
			return inParallel(0, count, func(int) error { return use(rand.IntN(size)) })
		},
	}
}

// openEntries stores into one map.
func openEntries(ctx context.Context, c *cluster) (subject, error) {
	n, err := c.join(ctx)
	if err != nil {
		return subject{}, err
	}
	m := shared.NewMap[int, string](n, "entries")
	return inOrderAndAtRandom(func(i int) error { return m.Store(ctx, i, value) }), nil
}

// openObjects adds to one of many counters. Three nodes share them, since one cannot use ten million.
func openObjects(ctx context.Context, c *cluster) (_ subject, err error) {
	var nodes [3]*distgear.Node
	for i := range nodes {
		if nodes[i], err = c.join(ctx); err != nil {
			return subject{}, err
		}
	}

	return inOrderAndAtRandom(func(i int) error {
		_, err := shared.NewCounter(nodes[i%len(nodes)], "counter-"+strconv.Itoa(i)).Add(ctx, 1)
		return err
	}), nil
}

// openTasks runs tasks in a durable executor in which many others wait.
func openTasks(ctx context.Context, c *cluster) (subject, error) {
	n, err := c.join(ctx)
	if err != nil {
		return subject{}, err
	}

	same := func(_ context.Context, i int) (int, error) { return i, nil }
	waits, runs := &distgear.Action[int, int]{Name: "waits", Do: same}, &distgear.Action[int, int]{Name: "runs", Do: same, Idempotent: true}
	ex := executor.Config{Durable: true, Capacity: 20_000_000}.New(n, "tasks")
	c.wg.Go(func() { ex.Work(ctx, callers, runs) })

	return subject{
		grow: func(from, to int) error {
			return inParallel(from, to, func(i int) error {
				_, err := executor.Submit(ctx, ex, waits, i)
				return err
			})
		},
		probe: func(_, count int) error {
			return inParallel(0, count, func(i int) error {
				f, err := executor.Submit(ctx, ex, runs, i)
				if err != nil {
					return err
				}
				return expect(ctx, f.Wait, i)
			})
		},
	}, nil
}

func expect(ctx context.Context, wait func(context.Context) (int, error), want int) error {
	got, err := wait(ctx)
	if err == nil && got != want {
		err = fmt.Errorf("the result is %d, not %d", got, want)
	}
	return err
}

// openRuns raises, signals and awaits durable runs while many others wait for a signal.
func openRuns(ctx context.Context, c *cluster) (subject, error) {
	var suspended atomic.Int64
	event := &distgear.Event[int, int]{Name: "waits", Durable: true, On: func(ctx context.Context, r *distgear.Run, i int) (int, error) {
		err := testkit.ReceiveSignal(ctx, r, "go", nil)
		if err != nil && i < 0 {
			suspended.Add(1)
		}
		return i, err
	}}
	n, err := c.join(ctx, event)

	return subject{
		grow: func(from, to int) error {
			err := inParallel(from, to, func(int) error {
				_, err := event.Raise(ctx, n, -1)
				return err
			})
			if err != nil {
				return err
			}
			return await("runs are suspended", &suspended, to)
		},
		probe: func(_, count int) error {
			return inParallel(0, count, func(i int) error {
				f, err := event.Raise(ctx, n, i)
				if err == nil {
					err = n.TellRun(ctx, f.ID(), distgear.Signal{Name: "go"})
				}
				if err != nil {
					return err
				}
				return expect(ctx, f.Wait, i)
			})
		},
	}, err
}

// await waits until a count has reached want, for as long as it grows.
func await(what string, count *atomic.Int64, want int) error {
	for had, grown := int64(0), time.Now(); count.Load() < int64(want); time.Sleep(time.Millisecond) {
		if now := count.Load(); now > had {
			had, grown = now, time.Now()
		} else if time.Since(grown) > 30*time.Second {
			return fmt.Errorf("only %d of %d %s", now, want, what)
		}
	}
	return nil
}

// audience is a subject of nodes that each receive what one node sends. An operation is the arrival
// at one of them. listen returns once the node receives, and counts each value that is not empty.
func audience(ctx context.Context, c *cluster, send func(i int) error, listen func(n *distgear.Node, arrived *atomic.Int64) error) subject {
	var arrived atomic.Int64
	return subject{
		grow: func(from, to int) error {
			for range to - from {
				n, err := c.join(ctx)
				if err == nil {
					err = listen(n, &arrived)
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
		probe: func(size, count int) error {
			arrived.Store(0)
			if err := inParallel(0, count/size, send); err != nil {
				return err
			}
			return await("values have arrived", &arrived, count/size*size)
		},
	}
}

// openWatchers stores into a map that each node watches.
func openWatchers(ctx context.Context, c *cluster) (subject, error) {
	sender, err := c.join(ctx)
	if err != nil {
		return subject{}, err
	}
	m := shared.NewMap[int, string](sender, "watched")

	listen := func(n *distgear.Node, arrived *atomic.Int64) error {
		var began atomic.Bool
		c.wg.Go(func() {
			for change, err := range shared.NewMap[int, string](n, "watched").WatchAll(ctx) {
				if began.Store(true); err == nil && change.Value != "" {
					arrived.Add(1)
				}
			}
		})

		for ; !began.Load(); time.Sleep(time.Millisecond) { // only a change shows that the watch has begun
			if err := m.Store(ctx, 0, ""); err != nil {
				return err
			}
		}
		return nil
	}
	return audience(ctx, c, func(i int) error { return m.Store(ctx, i%callers, value) }, listen), nil
}

// openSubscribers publishes to a topic to which each node subscribes.
func openSubscribers(ctx context.Context, c *cluster) (subject, error) {
	sender, err := c.join(ctx)
	if err != nil {
		return subject{}, err
	}
	topic := shared.NewTopic[string](sender, "news")

	send := func(int) error {
		_, err := topic.Publish(ctx, value)
		return err
	}
	listen := func(n *distgear.Node, arrived *atomic.Int64) error {
		sub, err := shared.NewTopic[string](n, "news").Subscribe(ctx, 0)
		if err != nil {
			return err
		}
		c.wg.Go(func() {
			for _, err := range sub.All(ctx) {
				if err == nil {
					arrived.Add(1)
				}
			}
		})
		return nil
	}
	return audience(ctx, c, send, listen), nil
}
