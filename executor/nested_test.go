package executor_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

var backlogParents = flag.Int("parents", 400, "how many parents TestNested_Backlog submits to a durable executor")

// A site is where a test's tasks are submitted and run. Its clock is that of a bubble.
type site struct {
	submitter, worker *distgear.Node
	spare             *distgear.Node // a second worker; nil in a process that is alone
	durable           bool
}

func (s site) executor(n *distgear.Node, name string, cfg executor.Config) *executor.Executor {
	cfg.Durable = s.durable
	return cfg.New(n, name)
}

// work calls Work until the test ends or the node leaves.
func (s site) work(t *testing.T, ex *executor.Executor, slots int, actions ...distgear.Handler) {
	ctx, stop := context.WithCancel(context.Background())
	var working sync.WaitGroup
	working.Go(func() { _ = ex.Work(ctx, slots, actions...) })
	t.Cleanup(func() { stop(); working.Wait() })
	testkit.Elapse(time.Second) // the offer arrives
}

// sites runs body alone, and in a cluster with and without Durable.
func sites(t *testing.T, body func(t *testing.T, s site)) {
	for _, kind := range []string{"alone", "fast", "durable"} {
		t.Run(kind, func(t *testing.T) { siteOf(t, kind, body) })
	}
}

func siteOf(t *testing.T, kind string, body func(t *testing.T, s site)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		if kind == "alone" {
			n := alone(t)
			body(t, site{submitter: n, worker: n})
			return
		}
		c := network.New(geartest.Nodes{Count: 2})
		body(t, site{submitter: c.Here(), worker: c.Node(c.Name(0)), spare: c.Node(c.Name(1)), durable: kind == "durable"})
	})
}

// peak counts what is in progress, and remembers the most.
type peak struct {
	mu        sync.Mutex
	now, most int
}

func (p *peak) enter() (leave func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now++
	p.most = max(p.most, p.now)

	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.now--
	}
}

func (p *peak) highest() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.most
}

// photo takes long enough that a few hundred parents in progress would time out.
var photo = &distgear.Action[int, int]{Name: "photo", Idempotent: true, Do: func(_ context.Context, i int) (int, error) {
	testkit.Elapse(time.Duration(i) * 20 * time.Millisecond)
	return i, nil
}}

func awaitAll(ctx context.Context, fs []*executor.Future[int], err error) (sum int, _ error) {
	for _, f := range fs {
		n, waitErr := f.Wait(ctx)
		if sum += n; waitErr != nil {
			return sum, waitErr
		}
	}
	return sum, err
}

// A waiting is one of the ways in which a parent submits four photos and waits for them.
type waiting func(ctx context.Context, ex *executor.Executor) error

func byInvokeAll(ctx context.Context, ex *executor.Executor) error {
	fs, err := executor.InvokeAll(ctx, ex, photo, 1, 1, 1, 1)
	_, err = awaitAll(ctx, fs, err)
	return err
}

func byMap(ctx context.Context, ex *executor.Executor) (all error) {
	for _, err := range executor.Map(ctx, ex, photo, slices.Values([]int{1, 1, 1, 1})) {
		all = errors.Join(all, err)
	}
	return all
}

func byBatch(ctx context.Context, ex *executor.Executor) error {
	batch := distgear.IdempotencyKey(ctx)
	for i := range 4 {
		if _, err := executor.Submit(ctx, ex, photo, 1, executor.Batch(batch), executor.ID(fmt.Sprint(batch, "-", i))); err != nil {
			return err
		}
	}

	end, err := ex.AwaitBatch(ctx, batch)
	if err == nil && end.OK != 4 {
		err = fmt.Errorf("the batch has ended with %+v", end)
	}
	return err
}

// backlog describes parents that have piled up before the first worker comes.
type backlog struct {
	cfg       executor.Config
	wait      waiting
	ownWork   bool // the children have their own call of Work
	elsewhere bool // and their own executor
	most      int  // parents that may be in progress at once
}

func (b backlog) run(t *testing.T, s site, parents int, timeout time.Duration) {
	const slots = 4
	ex := s.executor(s.worker, "albums", b.cfg)
	children := ex
	if b.elsewhere {
		children = s.executor(s.worker, "photos", executor.Config{})
	}

	var albums peak
	album := &distgear.Action[int, int]{Name: "album", Idempotent: true, Timeout: timeout, Do: func(ctx context.Context, _ int) (int, error) {
		defer albums.enter()()
		return 1, b.wait(ctx, children)
	}}

	front := s.executor(s.submitter, "albums", b.cfg)
	if err := front.Pause(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { // it may have to wait for room
		fs, err := executor.InvokeAll(t.Context(), front, album, make([]int, parents)...)
		_, err = awaitAll(t.Context(), fs, err)
		ended <- err
	}()

	if b.ownWork {
		s.work(t, children, slots, photo)
		s.work(t, ex, slots, album)
	} else {
		s.work(t, ex, slots, album, photo)
	}
	if err := errors.Join(front.Resume(t.Context()), <-ended); err != nil || albums.highest() > b.most {
		t.Errorf("%d parents were in progress at once, want at most %d: %v", albums.highest(), b.most, err)
	}
}

func TestNested_Backlog(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	for name, b := range map[string]backlog{
		"InvokeAll":      {wait: byInvokeAll, most: 16},
		"Map":            {wait: byMap, most: 16},
		"AwaitBatch":     {wait: byBatch, most: 16},
		"own Work":       {wait: byInvokeAll, ownWork: true, most: 16},
		"other executor": {wait: byInvokeAll, ownWork: true, elsewhere: true, most: 16},
		"Concurrency":    {wait: byInvokeAll, cfg: executor.Config{Concurrency: 2, PerProcess: true}, most: 2},
		"Capacity":       {wait: byInvokeAll, cfg: executor.Config{Capacity: 3}, most: 6},
		"batch, full":    {wait: byBatch, cfg: executor.Config{Capacity: 2}, most: 4},
	} {
		t.Run(name, func(t *testing.T) {
			sites(t, func(t *testing.T, s site) { b.run(t, s, 60, time.Second) })
		})
	}
}

// TestNested_LongBacklog has default timeouts, and a real clock and disk. make soak runs it with 100 000 parents.
func TestNested_LongBacklog(t *testing.T) {
	hubs := testcluster.Hubs(t, geartest.Hubs{Role: "hub", Count: 1, Disk: true})
	join := func() *executor.Executor {
		return executor.Config{Durable: true}.New(testcluster.Join(t, distgear.Config{Hub: hubs.URLs()}), "albums")
	}
	front, ex := join(), join()

	var albums peak
	child := &distgear.Action[int, int]{Name: "child", Do: double.Do}
	album := &distgear.Action[int, int]{Name: "album", Do: func(ctx context.Context, _ int) (int, error) {
		defer albums.enter()()
		fs, err := executor.InvokeAll(ctx, ex, child, 1, 2, 3, 4)
		return awaitAll(ctx, fs, err)
	}}

	fs, err := executor.InvokeAll(t.Context(), front, album, make([]int, *backlogParents)...)
	worksOn(t, ex, 4, album, child)
	sum, err := awaitAll(t.Context(), fs, err)
	t.Logf("of %d parents, at most %d were in progress", len(fs), albums.highest())
	if err != nil || sum != 20**backlogParents || albums.highest() > 64 {
		t.Errorf("the sum is %d: %v", sum, err)
	}
}

// After short tasks a worker prefetches thousands. If those are parents, they must not all start.
func TestNested_PrefetchedParents(t *testing.T) {
	siteOf(t, "durable", func(t *testing.T, s site) {
		ex := s.executor(s.worker, "albums", executor.Config{})
		var albums peak
		album := &distgear.Action[int, int]{Name: "album", Idempotent: true, Do: func(ctx context.Context, photos int) (int, error) {
			if photos == 0 {
				return 0, nil
			}
			defer albums.enter()()
			return 0, byInvokeAll(ctx, ex)
		}}
		s.work(t, ex, 4, album, photo)

		for _, inputs := range [][]int{make([]int, 100), slices.Repeat([]int{4}, 600)} {
			fs, err := executor.InvokeAll(t.Context(), ex, album, inputs...)
			if _, err := awaitAll(t.Context(), fs, err); err != nil || albums.highest() > 200 {
				t.Fatalf("%d parents were in progress at once: %v", albums.highest(), err)
			}
		}
	})
}

// Tasks that share their children by ID wait for tasks that are no deeper than themselves.
func TestNested_SharedChildren(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		ex := s.executor(s.worker, "fib", executor.Config{})
		fib := &distgear.Action[int, int]{Name: "fib"}
		fib.Do = func(ctx context.Context, n int) (int, error) {
			if n < 2 {
				return n, nil
			}
			a, errA := executor.Submit(ctx, ex, fib, n-2, executor.ID(fmt.Sprint(n-2)))
			b, errB := executor.Submit(ctx, ex, fib, n-1, executor.ID(fmt.Sprint(n-1)))
			if err := errors.Join(errA, errB); err != nil {
				return 0, err
			}
			return awaitAll(ctx, []*executor.Future[int]{a, b}, nil)
		}
		s.work(t, ex, 1, fib)

		f, err := executor.Submit(t.Context(), s.executor(s.submitter, "fib", executor.Config{}), fib, 30)
		if got, err := wait(t, f, err); got != 832_040 || err != nil {
			t.Error(got, err)
		}
	})
}

// Two nodes that offer one action each call each other, deeper than they have slots and than depths are counted.
func TestNested_BackAndForth(t *testing.T) {
	for _, kind := range []string{"fast", "durable"} {
		siteOf(t, kind, func(t *testing.T, s site) {
			ping, pong := &distgear.Action[int, int]{Name: "ping"}, &distgear.Action[int, int]{Name: "pong"}
			for n, pair := range map[*distgear.Node][2]*distgear.Action[int, int]{s.worker: {ping, pong}, s.spare: {pong, ping}} {
				ex := s.executor(n, "table", executor.Config{})
				pair[0].Do = func(ctx context.Context, left int) (int, error) {
					if left == 0 {
						return 1, nil
					}
					return executor.InvokeAny(ctx, ex, pair[1], left-1)
				}
			}
			s.work(t, s.executor(s.worker, "table", executor.Config{}), 1, ping)
			s.work(t, s.executor(s.spare, "table", executor.Config{}), 1, pong)

			if got, err := executor.InvokeAny(t.Context(), s.executor(s.submitter, "table", executor.Config{}), ping, 270); got != 1 || err != nil {
				t.Error(got, err)
			}
		})
	}
}

// A parent lends its key to its children, but not to the next task of that key. Follow-ups keep their place.
func TestNested_KeysKeepTheirOrder(t *testing.T) {
	for _, kind := range []string{"alone", "durable"} {
		siteOf(t, kind, func(t *testing.T, s site) {
			ex := s.executor(s.worker, "accounts", executor.Config{KeyConcurrency: 1})
			var order []string
			var orders atomic.Int32 // it also orders the accesses to order
			book := &distgear.Action[string, int]{Name: "book"}
			check := &distgear.Action[string, int]{Name: "check", Do: func(context.Context, string) (int, error) { return 0, nil }}
			book.Do = func(ctx context.Context, name string) (int, error) {
				if orders.Add(1) != 1 {
					t.Error("two tasks of one key are in progress")
				}
				defer orders.Add(-1)

				if order = append(order, name); name == "first" {
					if _, err := executor.Submit(ctx, ex, book, "follow-up", executor.Key("ann")); err != nil {
						return 0, err
					}
				}
				f, err := executor.Submit(ctx, ex, check, name, executor.Key("ann"))
				if err != nil {
					return 0, err
				}
				return f.Wait(ctx)
			}

			err := ex.Pause(t.Context(), "")
			for _, name := range []string{"first", "second", "third"} {
				_, submitErr := executor.Submit(t.Context(), ex, book, name, executor.Key("ann"))
				err = errors.Join(err, submitErr)
			}
			s.work(t, ex, 4, book, check)
			err = errors.Join(err, ex.Resume(t.Context()), ex.Await(t.Context()))
			if want := []string{"first", "second", "third", "follow-up"}; err != nil || !slices.Equal(order, want) {
				t.Errorf("%v, want %v: %v", order, want, err)
			}
		})
	}
}

func TestWork_EachCallHasItsOwnSlots(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		ex, front := s.executor(s.worker, "office", executor.Config{}), s.executor(s.submitter, "office", executor.Config{})
		g := newGate()
		defer close(g.open)
		s.work(t, ex, 2, g.act)
		s.work(t, ex, 8, double)
		for range 100 {
			g.submit(t, front, "export")
		}

		began := time.Now()
		fs, err := executor.InvokeAll(t.Context(), front, double, make([]int, 20)...)
		if _, err := awaitAll(t.Context(), fs, err); err != nil || time.Since(began) > time.Second {
			t.Errorf("the idle slots have taken %v: %v", time.Since(began), err)
		}
	})
}

// Each child has started before its parent waits, so all of them have the same depth.
func TestNested_TwoExecutorsWaitForEachOther(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		exs := []*executor.Executor{s.executor(s.worker, "even", executor.Config{}), s.executor(s.worker, "odd", executor.Config{})}
		count := &distgear.Action[int, int]{Name: "count"}
		count.Do = func(ctx context.Context, left int) (int, error) {
			if left == 0 {
				return 1, nil
			}
			f, err := executor.Submit(ctx, exs[(left-1)%2], count, left-1)
			testkit.Elapse(10 * time.Millisecond)
			return awaitAll(ctx, []*executor.Future[int]{f}, err)
		}
		s.work(t, exs[0], 1, count)
		s.work(t, exs[1], 8, count)

		f, err := executor.Submit(t.Context(), exs[0], count, 8)
		if got, err := wait(t, f, err); got != 1 || err != nil {
			t.Error(got, err)
		}
	})
}

// A task that waits lends its key to no child of another task.
func TestNested_AKeyKeepsOthersOut(t *testing.T) {
	for _, kind := range []string{"alone", "durable"} {
		siteOf(t, kind, func(t *testing.T, s site) {
			ex := s.executor(s.worker, "accounts", executor.Config{KeyConcurrency: 1})
			var bookings peak
			book := &distgear.Action[int, int]{Name: "book", Do: func(ctx context.Context, _ int) (int, error) {
				defer bookings.enter()()
				return 0, byMap(ctx, ex)
			}}
			transfer := &distgear.Action[int, int]{Name: "transfer", Do: func(ctx context.Context, _ int) (int, error) {
				f, err := executor.Submit(ctx, ex, book, 0, executor.Key("ann"))
				return awaitAll(ctx, []*executor.Future[int]{f}, err)
			}}
			s.work(t, ex, 8, book, transfer, photo)

			_, err := executor.Submit(t.Context(), ex, book, 0, executor.Key("ann"))
			_, transferErr := executor.InvokeAll(t.Context(), ex, transfer, 1, 2)
			if err := errors.Join(err, transferErr, ex.Await(t.Context())); err != nil || bookings.highest() != 1 {
				t.Errorf("%d bookings of one key were in progress: %v", bookings.highest(), err)
			}
		})
	}
}
