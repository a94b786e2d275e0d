package compat

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

var fillInto = flag.String("fill", "", "fill a hub's directory with the present code and pack it into this `file`")

// TestStored opens the directory of each format that was ever stored, and finds everything in it.
func TestStored(t *testing.T) {
	if *fillInto != "" {
		dir := t.TempDir()
		fillProgram(t, dir, "in the snapshot")
		fillHeap(t, dir, "heap in the snapshot")
		fillCheckpoint(t, dir, "checkpoint in the snapshot")
		// The hub stops with the subtest, so its files do not change while they are packed.
		if t.Run("fill", func(t *testing.T) {
			w := open(t, dir, true)
			fillSpace(t, w.node, "space in the snapshot")
			fillSearch(t, w.node, "invoice-in-the-archive") // the runs of fillRetention push it there
			fillRetention(t, w.node)
			fillDeploys(t, w.node, "in-the-snapshot")
			fillLong(t, w.node, "in-the-snapshot")
			fillLimits(t, w.node, "mailing-in-the-snapshot")
			fillTalk(t, w.node, "tally-in-the-snapshot")
			fillSealed(t, w.node, "sealed-in-the-snapshot")
			fillSearch(t, w.node, "invoice-in-the-snapshot")
			fillTransacted(t, w.node, "transacted-in-the-snapshot")
			fillTiming(t, w.node, "timing-in-the-snapshot")
			fillPaused(t, w.node, "paused-in-the-snapshot")
			fillStrict(t, w.node, "strict-in-the-snapshot")
			fill(t, w)
			fillStrict(t, w.node, "strict-in-the-log")
			fillPaused(t, w.node, "paused-in-the-log")
			fillTiming(t, w.node, "timing-in-the-log")
			fillTransacted(t, w.node, "transacted-in-the-log")
			fillTalk(t, w.node, "tally-in-the-log")
			fillSealed(t, w.node, "sealed-in-the-log")
			fillSearch(t, w.node, "invoice-in-the-log")
			fillDeploys(t, w.node, "in-the-log")
			fillLong(t, w.node, "in-the-log")
			fillLimits(t, w.node, "mailing-in-the-log")
			fillSpace(t, w.node, "space in the log")
		}) {
			fillProgram(t, dir, "in the log")
			fillHeap(t, dir, "heap in the log")
			fillCheckpoint(t, dir, "checkpoint in the log")
			Pack(t, dir, *fillInto)
		}
		return
	}

	t.Parallel()
	stored, err := filepath.Glob("testdata/*.tgz")
	if err != nil || len(stored) == 0 {
		t.Fatalf("no stored directories: %v", err)
	}
	for _, file := range stored {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".tgz"), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			Unpack(t, file, dir)
			var format int
			if _, err := fmt.Sscanf(filepath.Base(file), "format-%d.tgz", &format); err != nil {
				t.Fatal(err)
			}

			if format >= 3 {
				checkStoredPrograms(t, dir, format)
			}
			w := open(t, dir, false)
			if format >= 4 {
				checkStores(t, w.node, 2)
			}
			if format >= 5 {
				checkSpace(t, w.node, "space in the snapshot")
				checkSpace(t, w.node, "space in the log")
			}
			if format >= 9 {
				checkRetention(t, w.node)
			}
			if format >= 10 {
				checkDeploys(t, w.node, "in-the-snapshot")
				checkDeploys(t, w.node, "in-the-log")
			}
			if format >= 11 {
				checkTiming(t, w.node, "timing-in-the-snapshot")
				checkTiming(t, w.node, "timing-in-the-log")
				checkLong(t, w.node, "in-the-snapshot")
				checkLong(t, w.node, "in-the-log")
				checkLimits(t, w.node, "mailing-in-the-snapshot")
				checkLimits(t, w.node, "mailing-in-the-log")
				checkTalk(t, w.node, "tally-in-the-snapshot")
				checkTalk(t, w.node, "tally-in-the-log")
				checkSealed(t, w.node, "sealed-in-the-snapshot")
				checkSealed(t, w.node, "sealed-in-the-log")
				checkTransacted(t, w.node, "transacted-in-the-snapshot")
				checkTransacted(t, w.node, "transacted-in-the-log")
				checkSearch(t, w.node, "invoice-in-the-archive")
				checkSearch(t, w.node, "invoice-in-the-snapshot")
				checkSearch(t, w.node, "invoice-in-the-log")
			}
			if format >= 13 {
				checkPaused(t, w.node, "paused-in-the-snapshot")
				checkPaused(t, w.node, "paused-in-the-log")
			}
			if format >= 14 {
				checkStrict(t, w.node, "strict-in-the-snapshot")
				checkStrict(t, w.node, "strict-in-the-log")
			}
			check(t, w)
		})
	}
}

// A thing has a field of each kind that is easily changed by an encoding.
type thing struct {
	Name  string
	Count int
	Tags  []string  `json:",omitempty"`
	Seen  time.Time `json:"seen"`
	Rates map[string]float64
	Next  *thing
}

func sampleThing(i int) thing {
	return thing{
		Name: fmt.Sprintf("thing-%d ä€😀", i), Count: i * i, Tags: []string{"a", "b"}[:i%3%2+1],
		Seen: time.Unix(int64(1_700_000_000+i), 5).UTC(), Rates: map[string]float64{"x": float64(i) / 7},
		Next: &thing{Name: "inner"},
	}
}

const (
	entries     = 500
	largeLength = 700_000 // bytes; kept in the object store, by reference
)

// A world is a node that hosts a hub on a directory, with what the stored runs and tasks need.
type world struct {
	node   *distgear.Node
	render *distgear.Action[int, int]
	nap    *distgear.Event[int, int]
	order  *distgear.Event[string, string]

	stock   *shared.Map[string, thing]
	numbers *shared.Map[int, string]
	count   *shared.Counter
	jobs    *shared.Queue[thing]
	schema  *shared.Once
	gate    *shared.Latch
	farm    *executor.Executor
}

func open(t *testing.T, dir string, filling bool) *world {
	w := &world{}
	reserve := &distgear.Action[string, string]{Name: "reserve", Idempotent: true,
		Do: func(_ context.Context, s string) (string, error) {
			if !filling {
				return "", distgear.Permanent(errors.New("a step that was OK ran again"))
			}
			return "reserved " + strings.Repeat(s, largeLength), nil
		},
		Undo: func(context.Context, distgear.Did[string, string]) error { return nil }}
	ship := &distgear.Action[string, string]{Name: "ship", Idempotent: true, Do: func(_ context.Context, s string) (string, error) { return "shipped " + s, nil }}
	w.render = &distgear.Action[int, int]{Name: "render", Idempotent: true, Do: func(_ context.Context, i int) (int, error) { return i * 2, nil }}
	w.nap = &distgear.Event[int, int]{Name: "nap", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		return in, r.Sleep(ctx, 20*365*24*time.Hour)
	}}
	w.order = &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		first := distgear.Plan{Name: "first", Rollback: true}
		reserved := reserve.Step(&first, distgear.Any(), in)
		if err := r.Do(ctx, &first); err != nil {
			return "", err
		}
		var word string
		if err := testkit.ReceiveSignal(ctx, r, "go", &word); err != nil {
			return "", err
		}
		approval, err := r.Approve(ctx, "boss")
		if err != nil {
			return "", err
		}
		second := distgear.Plan{Name: "second", Rollback: true}
		shipped := ship.Step(&second, distgear.Any(), in)
		if err := r.Do(ctx, &second); err != nil {
			return "", err
		}
		a, _ := reserved.Result()
		b, _ := shipped.Result()
		return fmt.Sprintf("%d bytes; %s; %v by %s; %s", len(a), word, approval.Approved, approval.By, b), nil
	}}

	// The oldest directory has a member of this name, and the node must wait until that one is lost.
	n, err := distgear.Join(t.Context(), distgear.Config{Serve: "127.0.0.1:0", Dir: dir, TTL: 2 * testkit.ShortTTL, MemoryBudget: 64 << 10, Name: "keeper", Logger: slog.New(slog.DiscardHandler),
		Handlers: []distgear.Handler{reserve, ship, w.render, w.nap, w.order}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Leave(context.Background()); err != nil {
			t.Error(err)
		}
	})

	w.node = n
	w.stock, w.numbers = shared.NewMap[string, thing](n, "stock"), shared.NewMap[int, string](n, "numbers")
	w.count, w.jobs = shared.NewCounter(n, "count"), shared.NewQueue[thing](n, "jobs", 100)
	w.schema, w.gate = shared.NewOnce(n, "schema"), shared.NewLatch(n, "gate", 3)
	w.farm = executor.Config{Durable: true, Retain: 20 * 365 * 24 * time.Hour}.New(n, "farm")
	return w
}

// fill stores something of everything. It uses what the first release had, so that the same text fills a directory with any of them.
func fill(t *testing.T, w *world) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	for i := range entries {
		must(w.stock.Store(ctx, fmt.Sprint("k", i), sampleThing(i)))
		must(w.numbers.Store(ctx, i-entries/2, fmt.Sprint(i)))
	}
	must(w.stock.Store(ctx, "lent", sampleThing(0), shared.TTL(20*365*24*time.Hour)))
	_, err := w.count.Add(ctx, 42)
	must(err)
	for i := range 10 {
		must(w.jobs.Put(ctx, sampleThing(i)))
	}
	must(w.schema.Do(ctx, func(context.Context) error { return nil }))
	_, err = w.gate.CountDown(ctx, "one")
	must(err)

	for i := range 5 { // nobody works for them yet
		_, err := executor.Submit(ctx, w.farm, w.render, i, executor.ID(fmt.Sprint("task-", i)))
		must(err)
	}
	must(executor.Every(ctx, w.farm, "hourly", "@hourly", w.render, 7))
	must(schedule.EveryWith(ctx, w.node, "nightly", "TZ=Europe/Vienna 0 3 * * *", w.nap, 1, schedule.Config{}))
	must(schedule.Pause(ctx, w.node, "nightly"))

	_, err = w.order.Raise(ctx, w.node, "x", distgear.ID("order-1"))
	must(err)
	_, err = w.nap.Raise(ctx, w.node, 3, distgear.ID("nap-1"))
	must(err)
	for _, id := range []record.RunID{"order-1", "nap-1"} {
		for r, err := range w.node.WatchRun(ctx, id) {
			must(err)
			if r.State == record.Waiting {
				break
			}
		}
	}

	// Enough changes of one value that the hub writes a snapshot, and a log that goes on behind it.
	filler := shared.NewMap[int, string](w.node, "filler")
	for i := range 1100 {
		must(filler.Store(ctx, 0, strings.Repeat("x", 64<<10)))
		must(w.numbers.Store(ctx, entries+i%10, fmt.Sprint(i)))
	}
}

// check finds all that fill has stored, and lets what was under way go on to its end.
func check(t *testing.T, w *world) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	if n, err := w.stock.Len(ctx); err != nil || n != entries+1 {
		t.Errorf("%d entries of stock, %v", n, err)
	}
	for i := range entries {
		got, ok, err := w.stock.Load(ctx, fmt.Sprint("k", i))
		must(err)
		if want := sampleThing(i); !ok || got.Name != want.Name || got.Count != want.Count || !slices.Equal(got.Tags, want.Tags) ||
			!got.Seen.Equal(want.Seen) || got.Rates["x"] != want.Rates["x"] || got.Next == nil || got.Next.Name != "inner" {
			t.Fatalf("k%d is %+v, %v", i, got, ok)
		}
		s, ok, err := w.numbers.Load(ctx, i-entries/2)
		must(err)
		if !ok || s != fmt.Sprint(i) {
			t.Fatalf("number %d is %q, %v", i-entries/2, s, ok)
		}
	}
	if _, ok, err := w.stock.Load(ctx, "lent"); err != nil || !ok {
		t.Errorf("what expires in 20 years: %v, %v", ok, err)
	}
	for i := range 10 {
		if s, ok, err := w.numbers.Load(ctx, entries+i); err != nil || !ok || s != fmt.Sprint(1090+i) {
			t.Errorf("what was stored after the snapshot: %q, %v, %v", s, ok, err)
		}
	}

	if v, err := w.count.Add(ctx, 0); err != nil || v != 42 {
		t.Errorf("count: %d, %v", v, err)
	}
	for i := range 10 {
		if v, err := w.jobs.Take(ctx); err != nil || v.Name != sampleThing(i).Name {
			t.Errorf("job %d: %v, %v", i, v, err)
		}
	}
	if done, err := w.schema.Done(ctx); err != nil || !done {
		t.Errorf("once: %v, %v", done, err)
	}
	if missing, err := w.gate.Missing(ctx); err != nil || missing != 2 {
		t.Errorf("latch: %d, %v", missing, err)
	}

	checkTasks(ctx, t, w)
	checkRuns(ctx, t, w)
}

func checkTasks(ctx context.Context, t *testing.T, w *world) {
	working, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- w.farm.Work(working, 2, w.render) }()
	for i := range 5 {
		f, err := executor.Find[int](ctx, w.farm, executor.TaskID(fmt.Sprint("task-", i)))
		if err != nil {
			t.Fatal(err)
		}
		if v, err := f.Wait(ctx); err != nil || v != i*2 {
			t.Errorf("task %d: %d, %v", i, v, err)
		}
	}
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}

	if all, err := w.farm.Schedules(ctx); err != nil || len(all) != 1 || all[0].Name != "hourly" {
		t.Errorf("schedules of the executor: %+v, %v", all, err)
	}
	if s, err := schedule.Find(ctx, w.node, "nightly"); err != nil || !s.Paused || s.When != "TZ=Europe/Vienna 0 3 * * *" {
		t.Errorf("schedule: %+v, %v", s, err)
	}
}

func checkRuns(ctx context.Context, t *testing.T, w *world) {
	if r, err := w.node.FindRun(ctx, "nap-1"); err != nil || r.State != record.Waiting {
		t.Errorf("the run that sleeps for 20 years: %+v, %v", r, err)
	}

	if err := w.node.TellRun(ctx, "order-1", distgear.Signal{Name: "go", Value: "now"}); err != nil {
		t.Fatal(err)
	}
	if err := w.node.ApproveRun(ctx, "order-1", "boss", record.Approval{Approved: true, By: "ann"}); err != nil {
		t.Fatal(err)
	}
	f, err := w.order.Find(ctx, w.node, "order-1")
	if err != nil {
		t.Fatal(err)
	}
	out, err := f.Wait(ctx)
	if want := fmt.Sprintf("%d bytes; now; true by ann; shipped x", largeLength+len("reserved ")); err != nil || out != want {
		t.Errorf("the run that waited for a signal: %q, %v; want %q", out, err, want)
	}
}
