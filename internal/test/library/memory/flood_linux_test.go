package memory_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

var (
	limitMiB = flag.Int64("limit", 192, "`MiB` that the control group of a flooded hub would have")
	offered  = flag.Int64("offer", 1, "how many `times` its limit a hub is offered, if it refuses earlier")
)

// The flood comes from so many nodes, with so many goroutines each.
const floodNodes, floodGoroutines = 4, 16

// A limitedHub is a hub in a process whose peak of memory is watched. Its GOMEMLIMIT is what it would give its
// collector in a control group of that size.
type limitedHub struct {
	t       *testing.T
	cfg     hub.Config
	limit   int64 // bytes
	process *geartest.Process
	peak    atomic.Int64
}

func newLimitedHub(t *testing.T, limit int64, cfg hub.Config) *limitedHub {
	cfg.TTL = time.Minute
	return &limitedHub{t: t, cfg: cfg, limit: limit}
}

func (h *limitedHub) url() string { return "nats://" + h.cfg.Listen }

func (h *limitedHub) spawn() {
	cfg, err := json.Marshal(h.cfg)
	must.OK(h.t, err)

	var watcher sync.WaitGroup
	h.t.Cleanup(watcher.Wait)
	p := geartest.Start(h.t, geartest.Child{Role: "hub", Args: []string{string(cfg)}, Env: []string{fmt.Sprint("GOMEMLIMIT=", memlimit.ForHeap(h.limit))}})
	h.process = p

	watcher.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				h.peak.Store(max(h.peak.Load(), anonymousMemory(p.Pid())))
			case <-p.Done():
				return
			}
		}
	})
}

func (h *limitedHub) awaitReady() { h.process.Line("ready nats") }

// checkPeak fails if a control group would have killed the hub since the last call.
func (h *limitedHub) checkPeak(phase string) {
	h.t.Helper()
	peak := h.peak.Swap(0)
	h.t.Logf("%s: at most %d MiB of %d", phase, peak>>20, h.limit>>20)
	if peak == 0 || peak > h.limit {
		h.t.Errorf("%s: the hub took %d MiB, and its limit is %d MiB", phase, peak>>20, h.limit>>20)
	}
}

// anonymousMemory returns the resident bytes of a process that the kernel cannot drop, or 0 if it has ended.
func anonymousMemory(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	digits, _, _ := strings.Cut(rest, "kB")
	kib, _ := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
	return kib << 10
}

// A load is one way to fill a hub.
type load struct {
	size int // bytes of a value

	// add stores one value, or reports how many of several it has stored.
	add func(ctx context.Context, n *distgear.Node, value string) (int, error)

	// drain removes what was stored, and returns how many values that were. It stops after want.
	drain func(t *testing.T, n *distgear.Node, want int) int

	spills  bool // the hub moves the values to disk, so it must accept more than its limit
	lingers bool // the hub frees the values only with its sweep, minutes later
}

func spilled(l load) load {
	l.spills = true
	return l
}

func one(err error) (int, error) {
	if err != nil {
		return 0, err
	}
	return 1, nil
}

func queueLoad(size, batch int) load {
	queue := func(n *distgear.Node) *shared.Queue[string] { return shared.NewQueue[string](n, "jobs", 0) }
	return load{
		size: size * batch,
		add: func(ctx context.Context, n *distgear.Node, value string) (int, error) {
			return queue(n).PutAll(ctx, slices.Repeat([]string{value[:size]}, batch)...)
		},
		drain: func(t *testing.T, n *distgear.Node, _ int) (count int) {
			length, err := queue(n).Len(t.Context())
			for err == nil && count < length {
				var items []string
				items, err = queue(n).TakeN(t.Context(), 10_000)
				count += len(items)
			}
			must.OK(t, err)
			return count
		},
	}
}

func mapLoad(size int) load {
	var keys atomic.Int64
	entries := func(n *distgear.Node) *shared.Map[int64, string] { return shared.NewMap[int64, string](n, "entries") }
	return load{
		size: size,
		add: func(ctx context.Context, n *distgear.Node, value string) (int, error) {
			return one(entries(n).Store(ctx, keys.Add(1), value))
		},
		drain: func(t *testing.T, n *distgear.Node, _ int) int {
			count, err := entries(n).Clear(t.Context())
			must.OK(t, err)
			return count
		},
	}
}

func spaceLoad(size int) load {
	type note struct{ Text string }
	return load{
		size: size,
		add: func(ctx context.Context, n *distgear.Node, value string) (int, error) {
			_, err := space.New[note](n, "notes").Write(ctx, note{value})
			return one(err)
		},
		drain: func(t *testing.T, n *distgear.Node, want int) (count int) {
			for count < want {
				notes, err := space.New[note](n, "notes").TakeUpTo(t.Context(), 8)
				must.OK(t, err)
				count += len(notes)
			}
			return count
		},
	}
}

// counting returns an action that adds to a counter in the hub, which shows that accepted work can still store.
func counting(n *distgear.Node) *distgear.Action[string, bool] {
	return &distgear.Action[string, bool]{Name: "count", Do: func(ctx context.Context, _ string) (bool, error) {
		_, err := shared.NewCounter(n, "done").Add(ctx, 1)
		return true, err
	}}
}

// awaitCount waits while the counter of counting rises, until it has reached want.
func awaitCount(t *testing.T, n *distgear.Node, want int) (count int) {
	for count < want {
		testkit.Eventually(t, fmt.Sprintf("more than %d of %d are done", count, want), func() bool {
			before := count
			done, err := shared.NewCounter(n, "done").Load(t.Context())
			count = max(count, int(done))
			return err == nil && count > before
		})
	}
	return count
}

func taskLoad(size, batch int) load {
	tasks := func(n *distgear.Node) *executor.Executor {
		return executor.Config{Durable: true, Capacity: 10_000_000, Retain: time.Second}.New(n, "tasks")
	}
	return load{
		size: size * batch, lingers: size > 64<<10,
		add: func(ctx context.Context, n *distgear.Node, value string) (count int, err error) {
			for ; count < batch; count++ {
				if _, err := executor.Submit(ctx, tasks(n), counting(n), value[:size]); err != nil {
					return count, err
				}
			}
			return count, nil
		},
		drain: func(t *testing.T, n *distgear.Node, want int) int {
			ctx, stop := context.WithCancel(t.Context())
			var worker sync.WaitGroup
			defer worker.Wait()
			defer stop()
			worker.Go(func() { _ = tasks(n).Work(ctx, 1024, counting(n)) }) // the count shows a failure
			return awaitCount(t, n, want)
		},
	}
}

func runLoad(size int) load {
	order := func(n *distgear.Node) *distgear.Event[string, bool] {
		return &distgear.Event[string, bool]{Name: "order", Durable: true, Retain: time.Second,
			On: func(ctx context.Context, r *distgear.Run, _ string) (bool, error) {
				return counting(n).Run(ctx, r, distgear.Any(), "")
			}}
	}
	return load{
		size: size,
		add: func(ctx context.Context, n *distgear.Node, value string) (int, error) {
			_, err := order(n).Raise(ctx, n, value)
			return one(err)
		},
		drain: func(t *testing.T, n *distgear.Node, want int) int {
			must.OK(t, n.Handle(order(n), counting(n)))
			return awaitCount(t, n, want)
		},
	}
}

// flood adds values until the hub has been offered so many bytes, and has refused one unless the load spills. It returns how many it took.
func flood(t *testing.T, url string, l load, bytes int64) int {
	random := make([]byte, l.size/2)
	_, _ = rand.NewChaCha8([32]byte{byte(testkit.Seed(t))}).Read(random) // it cannot fail
	value := hex.EncodeToString(random)

	var accepted, sent atomic.Int64
	var refused atomic.Bool
	var all sync.WaitGroup
	var nodes []*distgear.Node
	for range floodNodes {
		n := join(t, url)
		nodes = append(nodes, n)
		for range floodGoroutines {
			all.Go(func() {
				for !t.Failed() && (sent.Add(int64(l.size)) < bytes || !refused.Load() && !l.spills) {
					ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
					count, err := l.add(ctx, n, value)
					cancel()

					accepted.Add(int64(count))
					switch {
					case isRefusal(err) && !l.spills:
						refused.Store(true)
					case err != nil:
						t.Errorf("after %d values: %v", accepted.Load(), err)
					case !refused.Load() && !l.spills && sent.Load() > 2*(*limitMiB<<20):
						t.Errorf("the hub has accepted %d MiB", sent.Load()>>20)
					}
				}
			})
		}
	}

	all.Wait()
	for _, n := range nodes {
		leave(n)
	}
	if t.Failed() {
		t.FailNow()
	}
	t.Logf("offered %d MiB; accepted %d values", sent.Load()>>20, accepted.Load())
	return int(accepted.Load())
}

// drainAndRefill checks that the hub has exactly what it accepted, and accepts more once that is gone.
func drainAndRefill(t *testing.T, url string, l load, accepted int) {
	n := join(t, url)
	defer leave(n)
	must.Equal(t, "values drained", l.drain(t, n, accepted), accepted)
	if l.lingers {
		return
	}

	testkit.Eventually(t, "the refusal ends", func() bool {
		_, err := l.add(t.Context(), n, strings.Repeat("x", l.size))
		if err != nil && !errors.Is(err, distgear.ErrOverloaded) {
			t.Fatal(err)
		}
		return err == nil
	})
}

func skipUnderRace(t *testing.T) {
	if testkit.RaceDetector {
		t.Skip("the race detector multiplies a process's memory; run it with: " + testkit.Command(t))
	}
}

func TestFlood_StaysWithinTheLimit(t *testing.T) {
	skipUnderRace(t)
	const large = 32 << 10
	for _, c := range []struct {
		name      string
		load      load
		dir, long bool
		small     bool // offering a multiple of the limit would take too long
	}{
		{name: "queue", load: spilled(queueLoad(large, 1)), dir: true},
		{name: "map_without_dir", load: mapLoad(large)},
		{name: "queue_without_dir", load: queueLoad(large, 1), long: true},
		{name: "small_items", load: spilled(queueLoad(100, 1000)), dir: true, long: true},
		{name: "space", load: spaceLoad(large), dir: true},
		{name: "tasks", load: spilled(taskLoad(large, 1)), dir: true, long: true},
		{name: "small_tasks", load: taskLoad(100, 100), dir: true, long: true, small: true},
		{name: "runs", load: spilled(runLoad(large)), dir: true, long: true},
		{name: "large_inputs_without_dir", load: taskLoad(256<<10, 1), long: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.long {
				testkit.Long(t, "it fills a hub")
			}
			cfg := hub.Config{Listen: testkit.FreeAddrs(t, 1)[0], Dir: hub.InMemory}
			if c.dir {
				cfg.Dir = t.TempDir()
			}
			h := newLimitedHub(t, *limitMiB<<20, cfg)
			h.spawn()
			h.awaitReady()

			bytes := *offered * h.limit
			if c.small {
				bytes = 0
			}
			accepted := flood(t, h.url(), c.load, bytes)
			h.checkPeak("flood")

			if c.dir {
				h.process.Kill()
				h.spawn()
				h.awaitReady()
				h.checkPeak("restart")
			}
			if !c.load.spills {
				awaitProblem(t, h.url())
			}
			drainAndRefill(t, h.url(), c.load, accepted)
			h.checkPeak("drain")
		})
	}
}

// awaitProblem waits until doctor names the memory of a hub.
func awaitProblem(t *testing.T, url string) {
	n := join(t, url)
	defer leave(n)
	testkit.Eventually(t, "doctor reports the memory", func() bool {
		health, err := shared.Doctor(t.Context(), n)
		return err == nil && slices.ContainsFunc(append(health.Findings, health.Notes...), func(f shared.Finding) bool {
			return strings.Contains(f.What, "memory limit")
		})
	})
}

func TestFlood_TheSmallestHubDecides(t *testing.T) {
	skipUnderRace(t)
	testkit.Long(t, "it fills three hubs")

	addrs := testkit.FreeAddrs(t, 6)
	var hubs []*limitedHub
	for i, limit := range []int64{4 << 30, 4 << 30, *limitMiB << 20} {
		cfg := hub.Config{Name: fmt.Sprint("hub-", i), Listen: addrs[i], Route: addrs[3+i], Peers: addrs[3:], Dir: t.TempDir()}
		hubs = append(hubs, newLimitedHub(t, limit, cfg))
	}
	for _, h := range hubs {
		h.spawn()
	}
	for _, h := range hubs {
		h.awaitReady()
	}

	// After a restart the small hub stands by.
	small := hubs[2]
	restart := func() {
		small.process.Kill()
		testkit.Eventually(t, "a large hub writes", func() bool {
			return slices.ContainsFunc(hubs[:2], func(h *limitedHub) bool {
				h.process.Say("writer?")
				return h.process.Line("writer ") == "true"
			})
		})
		small.spawn()
		small.awaitReady()
	}
	restart()

	l := spaceLoad(32 << 10)
	accepted := flood(t, hubs[0].url(), l, *offered*small.limit)
	small.checkPeak("flood")
	restart()
	small.checkPeak("restart")
	awaitProblem(t, hubs[0].url())
	drainAndRefill(t, hubs[0].url(), l, accepted)
	small.checkPeak("drain")
}

func TestEmbeddedHub_DoesNotRefuseForItsProgram(t *testing.T) {
	host := geartest.Start(t, geartest.Child{Role: "host", Args: []string{`{"Listen": "127.0.0.1:0", "TTL": 60000000000}`}, Env: []string{fmt.Sprint("GOMEMLIMIT=", hostBytes*5/4)}})
	queue := shared.NewQueue[string](join(t, host.Ready()), "jobs", 0)

	// The hub measures twenty times a second.
	for until := time.Now().Add(time.Second); time.Now().Before(until); {
		must.OK(t, queue.Put(t.Context(), strings.Repeat("x", 32<<10)))
		must.OK(t, errorOf(queue.Take(t.Context())))
	}
}
