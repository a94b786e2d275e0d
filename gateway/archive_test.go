package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// inParallel calls do with 0 to n-1, and ends the test if a call fails.
func inParallel(t *testing.T, n int, do func(i int) error) {
	t.Helper()
	const workers = 200
	var wg sync.WaitGroup
	errs := make([]error, workers)
	for w := range workers {
		wg.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				errs[w] = do(i)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func getJSON[T any](t *testing.T, url string) (v T) {
	t.Helper()
	a := ask(t, "GET", url, "")
	if err := json.Unmarshal([]byte(a.body), &v); err != nil || a.status != 200 {
		t.Fatal(a, err)
	}
	return v
}

// editAnswers lets edit see and change the hub's answers to the queries of a node.
func editAnswers(n *distgear.Node, edit func(q ledger.Query, in *ledger.Inspection)) {
	askHub := nodeapi.Of(n).Ask
	nodeapi.Of(n).Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
		answer, err := askHub(ctx, kind, question)
		if err != nil || kind != ledger.KindInspect {
			return answer, err
		}

		var q ledger.Query
		var in ledger.Inspection
		if err := errors.Join(json.Unmarshal(question, &q), json.Unmarshal(answer, &in)); err != nil {
			return nil, err
		}
		edit(q, &in)
		return json.Marshal(in)
	}
}

// A few runs lie in the archive or wait behind many others. A list by state or event finds them, and reads no others.
func TestListRuns_AmongMany(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	t.Parallel()
	ctx := t.Context()
	durable := func(name string, on func(context.Context, *distgear.Run, int) (int, error)) *distgear.Event[int, int] {
		return &distgear.Event[int, int]{Name: name, Durable: true, On: on}
	}
	pass := func(context.Context, *distgear.Run, int) (int, error) { return 0, nil }
	book := &distgear.Action[bool, int]{
		Name: "book", Do: func(context.Context, bool) (int, error) { return 0, nil },
		Undo: func(_ context.Context, did distgear.Did[bool, int]) error {
			if did.In {
				return distgear.Permanent(errors.New("no"))
			}
			return nil
		},
	}
	fail := &distgear.Action[int, int]{Name: "fail", Do: func(context.Context, int) (int, error) { return 0, distgear.Clean(errors.New("no")) }}
	child := durable("child", func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		p := distgear.Plan{Name: "c", Rollback: true}
		book.Step(&p, distgear.Any(), false)
		return 0, r.Do(ctx, &p)
	})
	release := make(chan struct{})
	defer close(release)
	bulk, rare := durable("bulk", pass), durable("rare", pass)
	odd := durable("odd", func(ctx context.Context, r *distgear.Run, how int) (int, error) {
		p := distgear.Plan{Name: "p", Rollback: true}
		switch how {
		case 0:
			return 0, errors.New("no")
		case 1:
			fail.Step(&p, distgear.Any(), 0, child.Step(&p, distgear.Any(), 0))
		case 2:
			fail.Step(&p, distgear.Any(), 0, book.Step(&p, distgear.Any(), true))
		default:
			<-release
		}
		return 0, r.Do(ctx, &p)
	})

	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL}, book, fail, child, bulk, rare, odd)
	asker, _ := member(t, distgear.Config{Name: "asker", Hub: n.HubURL()})
	var read atomic.Int64
	editAnswers(asker, func(_ ledger.Query, in *ledger.Inspection) { read.Add(int64(len(in.Page.Tasks))) })
	base, _ := running(t, nodeBackend{asker}, Config{})

	raise := func(e *distgear.Event[int, int], id string, in int, wait bool, opts ...distgear.RaiseOption) error {
		f, err := e.Raise(ctx, n, in, append(opts, distgear.ID(id))...)
		if err == nil && wait {
			<-f.Done()
		}
		return err
	}
	err := errors.Join(raise(rare, "rare", 0, true), raise(odd, "failed", 0, true), raise(odd, "undone", 1, true), raise(odd, "stuck", 2, false), raise(odd, "running", 3, false))
	if err != nil {
		t.Fatal(err)
	}
	inParallel(t, maxSearched, func(i int) error { return raise(bulk, fmt.Sprint("bulk-", i), 0, true) })
	testkit.Elapse(time.Second) // more than the clocks of the ledger and the node differ
	inParallel(t, 1000, func(i int) error { return raise(bulk, fmt.Sprint("later-", i), 0, false, distgear.Delay(time.Hour)) })
	testkit.Eventually(t, "the stuck run has no owner", func() bool { return nodeapi.Of(n).RunStates()["stuck"] == 0 })

	list := func(query string) (ids []string) {
		for _, rec := range getJSON[runList](t, base+"/v1/runs?"+query).Runs {
			if rec.Event == "child" {
				rec.ID = "child"
			}
			ids = append(ids, string(rec.ID))
		}
		slices.Sort(ids)
		return ids
	}
	for query, want := range map[string]string{
		"state=failed":                      "failed",
		"state=rolled+back":                 "child undone",
		"state=cancelled":                   "",
		"state=stuck&state=parked":          "stuck",
		"state=running":                     "running",
		"state=waiting&event=odd":           "",
		"event=rare":                        "rare",
		"event=rare&event=child&event=rare": "child rare",
		"event=child&state=ok":              "",
		"event=child&event=rare&state=ok&state=rolled+back": "child rare",
		"event=odd&state=failed&state=stuck":                "failed stuck",
	} {
		read.Store(0)
		if got := strings.Join(list(query), " "); got != want || read.Load() > 10 {
			t.Errorf("%s: %q after reading %d runs, want %q", query, got, read.Load(), want)
		}
	}

	// The runs of several queries are in one order.
	runs := getJSON[runList](t, base+"/v1/runs?state=waiting&state=ok&limit=2000").Runs
	if len(runs) != 2000 || runs[999].State != record.Waiting || runs[1000].State != record.OK {
		t.Errorf("%d runs, in another order", len(runs))
	}

	// A search ends early, and still finds a whole ID.
	if l := getJSON[runList](t, base+"/v1/runs?search=rare"); !l.Partial || len(l.Runs) != 1 {
		t.Errorf("%+v", l)
	}

	// The pages lead through all runs, and each reads only its own. A search goes on where it has ended.
	for query, want := range map[string]int{"limit=10000": maxSearched + 1006, "search=k-1999": 11} {
		read.Store(0)
		listed, distinct := 0, map[record.RunID]bool{}
		for after, more := "", true; more; more = after != "" {
			l := getJSON[runList](t, base+"/v1/runs?"+query+"&after="+after)
			for _, rec := range l.Runs {
				listed, distinct[rec.ID] = listed+1, true
			}
			after = l.Next
		}
		if listed != want || len(distinct) != want || read.Load() > maxSearched+3000 {
			t.Errorf("%s: %d runs, %d distinct, after reading %d; want %d", query, listed, len(distinct), read.Load(), want)
		}
	}
}

// The pages of a list of tasks lead through the archive, also when tasks enter it meanwhile.
func TestListTasks_Archived(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	t.Parallel()
	ctx := t.Context()
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	base, _ := running(t, nodeBackend{n}, Config{})

	// Large results fill the hub's memory with few tasks.
	const many = 1500
	large := &distgear.Action[int, string]{Name: "large", Do: func(context.Context, int) (string, error) { return strings.Repeat("x", 30<<10), nil }}
	ex := executor.Config{Durable: true, Retain: time.Hour}.New(n, "jobs")
	working, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { _ = ex.Work(working, 16, large) })
	defer wg.Wait()
	defer stop()
	run := func(prefix string) {
		inParallel(t, many, func(i int) error {
			f, err := executor.Submit(ctx, ex, large, 0, executor.ID(fmt.Sprint(prefix, i)))
			if err == nil {
				_, err = f.Wait(ctx)
			}
			return err
		})
	}
	run("a")

	seen, archived := map[executor.TaskID]bool{}, false
	see := func(id executor.TaskID) {
		if seen[id] {
			t.Fatalf("%s is listed twice", id)
		}
		seen[id] = true
	}
	for after := ""; after != "" || len(seen) == 0; {
		page := getJSON[taskList](t, base+"/v1/executors/jobs/tasks?after="+url.QueryEscape(after))
		for _, task := range page.Tasks {
			see(task.ID)
		}
		after, archived = page.Next, archived || strings.Contains(page.Next, ".")
	}
	if len(seen) != many || !archived {
		t.Errorf("%d tasks; some were archived: %v", len(seen), archived)
	}

	clear(seen)
	for task, err := range executor.Operate(n).Tasks(ctx, "jobs", executor.TaskFilter{Prefix: "a"}) {
		if err != nil {
			t.Fatal(err)
		}
		if see(task.ID); len(seen) == 1 {
			run("b")
		}
	}
	if len(seen) != many {
		t.Errorf("%d tasks", len(seen))
	}

	// A search by prefix takes one page of the archive in each request.
	clear(seen)
	requests := 0
	for after := ""; after != "" || requests == 0; requests++ {
		page := getJSON[taskList](t, base+"/v1/executors/jobs/tasks?prefix=a&limit=10000&after="+url.QueryEscape(after))
		for _, task := range page.Tasks {
			see(task.ID)
		}
		after = page.Next
	}
	if len(seen) != many || requests == 1 {
		t.Errorf("%d tasks in %d requests", len(seen), requests)
	}
}

// A hub without room refuses runs and tasks with its reason, and doctor reports it.
func TestNoRoom(t *testing.T) {
	ctx := t.Context()
	large := &distgear.Event[int, string]{Name: "large", Durable: true, On: func(context.Context, *distgear.Run, int) (string, error) { return strings.Repeat("x", 30<<10), nil }}
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL, RetainBytes: 1}, large)
	base, _ := running(t, nodeBackend{n}, Config{})

	inParallel(t, 5000, func(i int) error {
		f, err := large.Raise(ctx, n, 0, distgear.ID(fmt.Sprint("r", i)))
		if err == nil {
			_, err = f.Wait(ctx)
		}
		if errors.Is(err, distgear.ErrOverloaded) {
			return nil
		}
		return err
	})
	testkit.Eventually(t, "doctor reports it", func() bool { return strings.Contains(ask(t, "GET", base+"/v1/doctor", "").body, `"no-room"`) })

	for path, body := range map[string]string{
		"/v1/events/large?id=new":              "0",
		"/v1/events/large?async":               "0",
		"/v1/executors/jobs/tasks?async&id=id": `{"action": "a", "durable": true}`,
	} {
		a := ask(t, "POST", base+path, body)
		if a.status != 503 || !strings.Contains(a.body, "--retain-bytes") || !strings.Contains(a.body, "#overloaded") || !strings.Contains(a.body, `"never ran"`) {
			t.Errorf("%s: %v", path, a)
		}
	}
}
