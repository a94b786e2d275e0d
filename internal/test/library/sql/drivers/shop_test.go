package drivers

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	geartest.Main(m, geartest.Roles{"hub": geartest.HubsRole, "victim": victimRole})
}

// A shop counts how often each order is shipped. Its tasks and runs are forgotten as soon as they have ended, so
// no ID hides work that is submitted twice.
type shop struct {
	ship  *distgear.Action[string, int]
	order *distgear.Event[string, int] // ships in a step

	mu      sync.Mutex
	shipped map[string]int
}

func newShop() *shop {
	s := &shop{shipped: map[string]int{}}
	s.ship = &distgear.Action[string, int]{Name: "ship", Do: func(_ context.Context, order string) (int, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.shipped[order[:min(len(order), 40)]]++
		return len(order), nil
	}}
	s.order = &distgear.Event[string, int]{Name: "order", Durable: true, Retain: time.Millisecond, On: func(ctx context.Context, r *distgear.Run, order string) (int, error) {
		var p distgear.Plan
		s.ship.Step(&p, distgear.Any(), order)
		return 0, r.Do(ctx, &p)
	}}
	return s
}

func jobs(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, Retain: time.Millisecond}.New(n, "jobs")
}

// onDisk returns the configuration of a node that hosts a hub with a directory.
func onDisk(t *testing.T) distgear.Config {
	return distgear.Config{Serve: "127.0.0.1:0", Dir: t.TempDir()}
}

// join returns a node that ships orders.
func (s *shop) join(t *testing.T, cfg distgear.Config) *distgear.Node {
	cfg.Handlers = []distgear.Handler{s.ship, s.order}
	n := testcluster.Join(t, cfg)
	work(jobs(n), s.ship)
	return n
}

// work runs tasks until the executor's node leaves.
func work(ex *executor.Executor, actions ...distgear.Handler) {
	go func() { _ = ex.Work(context.Background(), 8, actions...) }() // the tasks would not end if it failed
}

// submit commits a task for an order.
func (s *shop) submit(t *testing.T, d *database, box *outbox.Outbox, n *distgear.Node, order string, opts ...executor.TaskOption) (id executor.TaskID) {
	t.Helper()
	d.commit(t, box, func(tx *transaction) (err error) {
		id, err = executor.SubmitIn(t.Context(), tx, jobs(n), s.ship, order, opts...)
		return err
	})
	return id
}

func (s *shop) counts() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.shipped)
}

func (s *shop) await(t *testing.T, order string) {
	t.Helper()
	testkit.Eventually(t, order+" is shipped", func() bool { return s.counts()[order] > 0 })
}

// awaitForgotten waits until an order was shipped, and the ledger no longer knows its task.
func (s *shop) awaitForgotten(t *testing.T, n *distgear.Node, order string, id executor.TaskID) {
	t.Helper()
	s.await(t, order)
	testkit.Eventually(t, "the task is forgotten", func() bool {
		return errors.Is(errorOf(executor.Find[int](t.Context(), jobs(n), id)), executor.ErrNoTask)
	})
}

// wantOnce waits until the node's ledger has no more work, and checks that exactly these orders were shipped, once each.
func (s *shop) wantOnce(t *testing.T, n *distgear.Node, orders ...string) {
	t.Helper()
	testkit.Eventually(t, "all work has ended", func() bool {
		// Node.SearchRuns would wait for nodes that were killed.
		ledger, err := nodeapi.Of(n).Inspect(t.Context(), proto.Query{What: proto.QueryExecutors})
		check(t, err)
		isBusy := func(x proto.ExecutorState) bool { return x.Delayed+x.Ready+x.Leased > 0 }
		stats, err := jobs(n).Stats(t.Context())
		return err == nil && stats.Waiting+stats.Leased == 0 && !slices.ContainsFunc(ledger.Page.Executors, isBusy)
	})

	shipped := s.counts()
	for _, order := range orders {
		if shipped[order] != 1 {
			t.Errorf("order %s was shipped %d times", order, shipped[order])
		}
		delete(shipped, order)
	}
	if len(shipped) > 0 {
		t.Errorf("shipped without a commit: %v", shipped)
	}
}

// open opens an outbox that is closed before the test's nodes leave.
func open(t *testing.T, cfg outbox.Config, n *distgear.Node, db *sql.DB) *outbox.Outbox {
	t.Helper()
	cfg.Poll = 20 * time.Millisecond
	box, err := cfg.Open(t.Context(), n, db)
	check(t, err)
	t.Cleanup(func() { box.Close(t.Context()) })
	return box
}

// openWatched opens an outbox whose forwarder calls at: see database.watched.
func openWatched(t *testing.T, n *distgear.Node, d *database, at func(moment) error) *outbox.Outbox {
	t.Helper()
	db := d.watched(at)
	t.Cleanup(func() { db.Close() })
	return open(t, outbox.Config{}, n, db)
}

func awaitStatus(t *testing.T, box *outbox.Outbox, what string, holds func(outbox.Status) bool) {
	t.Helper()
	var last outbox.Status
	defer func() {
		if t.Failed() {
			t.Logf("the last status: %+v", last)
		}
	}()

	testkit.Eventually(t, what, func() bool {
		var err error
		last, err = box.Status(t.Context())
		check(t, err)
		return holds(last)
	})
}

func awaitEmpty(t *testing.T, box *outbox.Outbox) {
	t.Helper()
	awaitStatus(t, box, "the table is empty", func(s outbox.Status) bool { return s.Waiting+s.Accepted+s.Refused == 0 })
}
