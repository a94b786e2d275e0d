package backlog_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

var backlogMiB = flag.Int("backlog", 0, "MiB of values in each backlog; 0: just enough to overflow an outbox")

// item is the input of a run or task, and also its result.
type item struct {
	Number int
	Data   string
}

// A sort is runs or tasks.
type sort struct {
	name     string
	executor string
	submit   func(ctx context.Context, n *distgear.Node, in item) error
	serve    func(t *testing.T, n *distgear.Node)
}

// sortsOf returns the sorts of work whose handlers call handle.
func sortsOf(count int, handle func(item)) []sort {
	order := &distgear.Event[item, item]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, in item) (item, error) {
		handle(in)
		return in, nil
	}}
	render := &distgear.Action[item, item]{Name: "render", Idempotent: true, Do: func(_ context.Context, in item) (item, error) {
		handle(in)
		return in, nil
	}}
	jobs := executor.Config{Durable: true, Capacity: count}

	return []sort{{
		name: "runs", executor: proto.RunsExecutor,
		submit: func(ctx context.Context, n *distgear.Node, in item) error {
			_, err := order.Raise(ctx, n, in)
			return err
		},
		serve: func(t *testing.T, n *distgear.Node) {
			if err := n.Handle(order); err != nil {
				t.Fatal(err)
			}
		},
	}, {
		name: "tasks", executor: "jobs",
		submit: func(ctx context.Context, n *distgear.Node, in item) error {
			_, err := executor.Submit(ctx, jobs.New(n, "jobs"), render, in)
			return err
		},
		serve: func(t *testing.T, n *distgear.Node) {
			ctx, cancel := context.WithCancel(context.Background())
			var worker sync.WaitGroup
			worker.Go(func() { _ = jobs.New(n, "jobs").Work(ctx, 10_000, render) }) // it ends with ctx
			t.Cleanup(worker.Wait)
			t.Cleanup(cancel)
		},
	}}
}

// A program is down while work arrives. When it starts, it finishes all of that, and keeps its session. So does the
// submitter, to which the hub sends the results.
func TestBacklog_AllFinish(t *testing.T) {
	for _, size := range []int{100, 8 << 10, 60 << 10} {
		count := min(70<<20/size, 10_000)
		if *backlogMiB > 0 {
			count = *backlogMiB << 20 / size
		}

		var handled []atomic.Bool
		for _, sort := range sortsOf(count, func(in item) { handled[in.Number].Store(true) }) {
			t.Run(fmt.Sprintf("%s/%d", sort.name, size), func(t *testing.T) {
				if *backlogMiB == 0 && size > 100 && t.Name() != "TestBacklog_AllFinish/runs/8192" {
					testkit.Long(t, "it moves 70 MiB four times")
				}

				handled = make([]atomic.Bool, count)
				finishBacklog(t, sort, count, size)
				for i := range handled {
					if !handled[i].Load() {
						t.Fatalf("item %d was not handled", i)
					}
				}
			})
		}
	}
}

func finishBacklog(t *testing.T, sort sort, count, size int) {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	h, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), TTL: testkit.TTL, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)

	// A node loses its locks with its session.
	var nodes [2]*distgear.Node
	var lost [2]<-chan struct{}
	for i := range nodes {
		nodes[i] = testcluster.Join(t, distgear.Config{Hub: h.URL(), Logger: logger})
		lease, err := shared.NewMutex(nodes[i], fmt.Sprint("unrelated ", i)).Lock(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = lease.Unlock() }) // lost shows a failure
		lost[i] = lease.Lost()
	}
	front, worker := nodes[0], nodes[1]

	submitAll(t, front, sort, count, strings.Repeat("x", size))
	sort.serve(t, worker)

	// However long the backlog takes, it must not stand still.
	for left := count; left > 0; {
		testkit.Eventually(t, fmt.Sprintf("the end of one of %d items", left), func() bool {
			select {
			case <-lost[0]:
				t.Fatal("the submitter has lost its session")
			case <-lost[1]:
				t.Fatal("the worker has lost its session")
			case <-time.After(50 * time.Millisecond):
			}

			before := left
			left = unfinished(t, front, sort.executor, left)
			return left < before
		})
	}
}

func submitAll(t *testing.T, n *distgear.Node, sort sort, count int, data string) {
	t.Helper()
	const submitters = 200
	var wg sync.WaitGroup
	for first := range submitters {
		wg.Go(func() {
			for i := first; i < count && !t.Failed(); i += submitters {
				if err := sort.submit(t.Context(), n, item{i, data}); err != nil {
					t.Errorf("item %d of %d: %v", i, count, err)
				}
			}
		})
	}

	if wg.Wait(); t.Failed() {
		t.FailNow()
	}
}

// unfinished returns how many tasks of an executor have not ended, or last if the hub is too busy to answer.
func unfinished(t *testing.T, n *distgear.Node, name string, last int) int {
	t.Helper()
	for info, err := range executor.Operate(n).List(t.Context(), name) {
		if err != nil || info.Class != executor.Durable {
			continue
		}
		if info.Parked > 0 {
			t.Fatalf("%d are parked", info.Parked)
		}
		return info.Waiting + info.Leased
	}
	return last
}
