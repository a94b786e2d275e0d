package scrape

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func join(t *testing.T, cfg distgear.Config) *distgear.Node {
	cfg.Logger, cfg.TTL = slog.New(slog.DiscardHandler), testkit.TTL
	cfg.Dir = cmp.Or(cfg.Dir, distgear.InMemory)
	n := must(distgear.Join(t.Context(), cfg))
	t.Cleanup(func() { _ = n.Leave(context.Background()) })
	nodeapi.Of(n).Meters.Enable()
	return n
}

func scrapeOf(ctx context.Context, n *distgear.Node) *Scrape {
	var s Scrape
	s.AddCluster(ctx, nodeapi.Of(n).Inspect, nodeapi.Of(n).HandlesDurably)
	s.AddNode(ctx, nodeapi.Of(n))
	s.AddRuntime(ctx)
	return &s
}

func expectLines(t *testing.T, s *Scrape, lines string) {
	t.Helper()
	text := "\n" + string(s.AppendText(nil))
	for want := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		if strings.Count(text, "\n"+want+"\n") != 1 {
			name := regexp.MustCompile(`distgear_\w+`).FindString(want)
			t.Errorf("want %s, got %s", want, regexp.MustCompile("\n"+name+".*").FindAllString(text, -1))
		}
	}
}

// order returns an event whose plan rolls back, and its actions. The undo returns undoErr.
func order(undoErr error) (*distgear.Event[int, int], *distgear.Action[int, int], []distgear.Handler) {
	book := &distgear.Action[int, int]{
		Name: "book", Do: func(context.Context, int) (int, error) { return 0, nil },
		Undo: func(context.Context, distgear.Did[int, int]) error { return undoErr },
	}
	pay := &distgear.Action[int, int]{Name: "pay", Retries: 1, Do: func(context.Context, int) (int, error) { return 0, distgear.Clean(errors.New("no")) }}
	e := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, hours int) (int, error) {
		p := distgear.Plan{Rollback: true}
		pay.Step(&p, distgear.Any(), 0, book.Step(&p, distgear.Any(), 0))
		return 0, errors.Join(r.Do(ctx, &p), r.Sleep(ctx, time.Duration(hours)*time.Hour))
	}}
	return e, book, []distgear.Handler{e, book, pay}
}

// busyScrape uses everything that has metrics, and returns a scrape of the hub's node.
func busyScrape(t *testing.T) *Scrape {
	ctx := t.Context()
	e, book, handlers := order(nil)
	limited := &distgear.Action[int, int]{Name: "limited", Limits: distgear.Limits{Concurrency: 1}, Do: func(context.Context, int) (int, error) { return 0, nil }}
	n := join(t, distgear.Config{Serve: "127.0.0.1:0", Handlers: append(handlers, limited)})
	other := join(t, distgear.Config{Hub: n.HubURL()})

	<-must(e.Raise(ctx, other, 0)).Done()
	must(limited.Call(ctx, n, distgear.Any(), 0))
	for _, node := range []*distgear.Node{n, other} {
		must(book.Call(ctx, node, distgear.Any(), 0))
		must(0, shared.NewMutex(node, "m").Do(ctx, func(context.Context, shared.Token) error { return nil }))
	}
	must(shared.NewQueue[int](n, "a\"\\\n", 5).PutAll(ctx, 1, 2))
	jobs := space.New[int](n, "jobs")
	must(jobs.WriteAll(ctx, []int{1, 2, 3}))
	must(jobs.Claim(ctx, 0))
	must(executor.Submit(ctx, executor.Config{Durable: true}.New(n, "later"), book, 0, executor.Delay(time.Hour)))

	ex, stopped := executor.New(n, "now"), make(chan struct{})
	go func() { _ = ex.Work(ctx, 1, book); close(stopped) }()
	t.Cleanup(func() { <-stopped })
	must(must(executor.Submit(ctx, ex, book, 0)).Wait(ctx))

	var s *Scrape
	testkit.Eventually(t, "the owner counts the run, and the hub answers in time", func() bool {
		s = scrapeOf(ctx, n)
		return nodeapi.Of(n).RunStates()["running"] == 0 && s.Families["distgear_runs_total"] != nil &&
			s.Families["distgear_objects"] != nil && s.Families["distgear_ledger_size_bytes"] != nil
	})
	s.addObjects(largeObjects(), nil)
	s.addMissingWorkers([]proto.MissingWorker{{Kind: "ship", Labels: "zone=a", Runs: 1}}, 0)
	s.addProcesses(ctx, inspectProgramRun)
	s.addHubs(troubledHubs())
	s.addStateHealth(ctx, inspectTroubledState)
	return s
}

// inspectTroubledState is an Inspector for a state that has all series. The tests of package hub have real ones.
func inspectTroubledState(context.Context, ledger.Query) (ledger.Inspection, error) {
	state := status.StateFigures{Name: "shop", Exists: true, WantsStandby: true, Confirm: time.Second, Locks: []status.AwaitedLock{{Name: "main.store.mu"}}}
	return ledger.Inspection{States: &status.Health{States: []status.StateFigures{state, {Name: "dropped"}}}}, nil
}

func TestScrape_DroppedStateLacksNoCopy(t *testing.T) {
	var s Scrape
	s.addStateHealth(t.Context(), inspectTroubledState)
	if samples := s.Families["distgear_state_serving_copies"].Samples; len(samples) != 1 {
		t.Errorf("want only the state that exists: %v", samples)
	}
}

func largeObjects() *proto.Page {
	return &proto.Page{Objects: []proto.ObjectState{
		{Name: "large", Kind: "map", OnDisk: 12 << 30},
		{Name: "\xff", Kind: "map", DiskReads: 3},
		{Name: "small", Kind: "map", InMemory: 5},
		{Name: "distgear.program/a/b", Kind: "program", Program: &proto.ProgramUsage{LastCollection: time.Second / 4}},
		{Name: "distgear.program/shop", Kind: proto.KindOfState, Entries: 3, Program: &proto.ProgramUsage{}},
	}}
}

func TestScrape_CountsWhatHappened(t *testing.T) {
	t.Parallel()
	expectLines(t, busyScrape(t), `
distgear_commands_total{kind="book",outcome="ok"} 4
distgear_commands_total{kind="pay",outcome="failed_clean"} 2
distgear_command_duration_seconds_bucket{kind="pay",le="+Inf"} 2
distgear_task_attempts_total{kind="book",outcome="ok"} 1
distgear_executor_tasks{executor="later",durable="true",state="delayed"} 1
distgear_executor_tasks_ended_total{executor="now",durable="false"} 1
distgear_durable_runs_ended_total 1
distgear_lock_handoffs_total 1
distgear_queue_items{queue="a\"\\\n"} 2
distgear_objects{kind="queue"} 1
distgear_space_entries{space="jobs"} 2
distgear_space_claimed_entries{space="jobs"} 1
distgear_space_waiting_requests{space="jobs"} 0
distgear_limit_waiting{of="action",name="limited"} 0
distgear_members{state="alive"} 2
distgear_ledger_writable 1`)
}

func TestScrape_ReplayIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _, handlers := order(nil)
		n := join(t, distgear.Config{Handlers: handlers})
		<-must(e.Raise(t.Context(), n, 2)).Done()
		synctest.Wait()

		expectLines(t, scrapeOf(t.Context(), n), `
distgear_runs_total{event="order",outcome="rolled_back"} 1
distgear_run_duration_seconds_bucket{event="order",le="3600"} 0
distgear_plans_total{event="order",outcome="rolled_back"} 1
distgear_steps_total{kind="pay",outcome="failed_clean"} 1
distgear_undos_total{kind="book",outcome="ok"} 1`)
	})
}

func TestScrape_StuckUndoAndWaitingTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		e, book, handlers := order(distgear.Permanent(errors.New("no")))
		n := join(t, distgear.Config{Handlers: handlers})
		run := must(e.Raise(ctx, n, 0))
		ex := executor.New(n, "a")
		must(0, ex.Pause(ctx, "test"))
		must(executor.Submit(ctx, ex, book, 0))
		<-time.After(time.Minute)

		expectLines(t, scrapeOf(ctx, n), `
distgear_runs_active{state="stuck"} 0
distgear_durable_runs_stuck 1
distgear_durable_runs{state="waiting"} 1
distgear_undos_total{kind="book",outcome="stuck"} 1
distgear_executor_paused{executor="a",durable="false"} 1
distgear_executor_oldest_ready_seconds{executor="a",durable="false"} 60`)
		must(0, n.ResolveUndo(ctx, run.ID(), "book", "skip", "test"))
	})
}

func TestScrape_WorkThatDoesNotAdvance(t *testing.T) {
	backlog := []tasks.Backlog{{Kind: "a", Ready: 1, Moved: 10_000}}
	page := proto.Page{Now: 100_000, Executors: []proto.ExecutorState{
		{
			Name: proto.RunsExecutor, NoRoom: true, ArchivedBytes: 7, Backlogs: backlog, Unserved: []string{"withheld", "gone"},
			Missing: []proto.MissingWorker{{Kind: "pay", Labels: "zone=a", Runs: 3, Since: 60_000}},
		},
		{Name: "still", NoRoom: true, ArchivedBytes: 5, Backlogs: backlog, Unserved: []string{"a"}},
		{Name: "paused", NoRoom: true, Backlogs: backlog, Paused: "why"},
	}}

	var s Scrape
	s.addObjects(&page, func(event string) bool { return event == "withheld" })
	expectLines(t, &s, `
distgear_archive_full 1
distgear_durable_runs_archive_bytes 7
distgear_durable_runs_standstill_seconds 90
distgear_durable_runs_unhandled_events 1
distgear_missing_worker_runs{action="pay",labels="zone=a"} 3
distgear_missing_worker_seconds{action="pay",labels="zone=a"} 40
distgear_executor_archive_bytes{executor="still",durable="true"} 5
distgear_executor_standstill_seconds{executor="still",durable="true"} 90
distgear_executor_standstill_seconds{executor="paused",durable="true"} 0
distgear_executor_unserved{executor="still",durable="true"} 1
distgear_executor_unserved{executor="paused",durable="true"} 0`)
}

func TestScrape_LockTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := join(t, distgear.Config{})
		m, done := shared.NewMutex(n, "m"), make(chan error)
		for range 2 {
			go func() {
				done <- m.Do(t.Context(), func(context.Context, shared.Token) error { <-time.After(3 * time.Second); return nil })
			}()
		}
		must(0, errors.Join(<-done, <-done))

		expectLines(t, scrapeOf(t.Context(), n), `
distgear_lock_acquisitions_total 2
distgear_lock_wait_seconds_sum 3
distgear_lock_hold_seconds_sum 6`)
	})
}

func TestScrape_SilentHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Scrape
		began := time.Now()
		s.AddCluster(t.Context(), func(ctx context.Context, _ ledger.Query) (ledger.Inspection, error) {
			<-ctx.Done()
			return ledger.Inspection{}, ctx.Err()
		}, nil)

		expectLines(t, &s, "distgear_hub_up 0")
		if took := time.Since(began); took != scrapeTimeout || len(s.Families) != 1 {
			t.Errorf("%d metrics after %v", len(s.Families), took)
		}
	})
}

// TestScrape_NamesAgreeWithPageDashboardAndAlerts also checks the labels that queries select by.
func TestScrape_NamesAgreeWithPageDashboardAndAlerts(t *testing.T) {
	t.Parallel()
	s := busyScrape(t)
	text := string(s.AppendText(nil))
	read := func(path string) string {
		return strings.ReplaceAll(string(must(os.ReadFile("../../../"+path))), `\"`, `"`)
	}

	selector, matcher := regexp.MustCompile(`\b((?:distgear|go|process)_\w+)(\{.*?\})?`), regexp.MustCompile(`(\w+)!?(="\w+")`)
	for _, path := range []string{
		"docs/reference/metrics.md", "docs/operating/monitoring.md", "docs/reference/hubs/alerts.md",
		"docs/reference/library/troubleshooting.md", "docs/reference/copies/troubleshooting.md",
		"docs/reference/hubs/connections.md", "docs/reference/hubs/troubleshooting.md",
		"deploy/grafana/dashboard.json", "deploy/prometheus/alerts.yml",
	} {
		for _, m := range selector.FindAllStringSubmatch(read(path), -1) {
			lines := strings.Join(regexp.MustCompile(`\b`+m[1]+`\b.*`).FindAllString(text, -1), "\n")
			if lines == "" {
				t.Errorf("%s names %s, which does not exist", path, m[1])
			}
			for _, label := range matcher.FindAllStringSubmatch(m[2], -1) {
				if !strings.Contains(lines, label[1]+label[2]) {
					t.Errorf("%s: %s has no %s", path, m[1], label[0])
				}
			}
		}
	}

	page := read("docs/reference/metrics.md")
	for name := range s.Families {
		if strings.HasPrefix(name, "distgear_") && !strings.Contains(page, "`"+name+"`") {
			t.Errorf("docs/reference/metrics.md lacks %s", name)
		}
	}
}
