package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/txwork"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

const narrowRights = someRights + `
observer: {may: observe, token: the-long-token-of-observer}
scraper:  {may: metrics, token: the-long-token-of-scraper}
`

// marker is in every value of markedCluster. It is a number, so that a counter can have it too.
const marker = "736563726574"

// markedBackend is a real node, with a program run that has panicked, and a run that was parked.
type markedBackend struct {
	nodeBackend

	programs status.Record
}

func (b *markedBackend) findProgram(_ context.Context, name string) (status.Run, error) {
	run, _ := b.programs.Find(name)
	return run, nil
}

func (b *markedBackend) watchLifecycle(context.Context) iter.Seq2[lifecycle.Event, error] {
	return func(yield func(lifecycle.Event, error) bool) { yield(lifecycle.Event{ID: "bad", Text: marker}, nil) }
}

func (b *markedBackend) inspect(ctx context.Context, what string, q listQuery) (any, error) {
	if what == inspectPrograms {
		return b.programs.List(q.prefix, q.limit), nil
	}
	return b.nodeBackend.inspect(ctx, what, q)
}

// markedCluster returns a gateway whose cluster has the marker in every kind of value. All things are named x, good or bad.
func markedCluster(t *testing.T) *handler {
	t.Helper()
	ctx := t.Context()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	step := &distgear.Action[string, string]{Name: "step", Do: func(ctx context.Context, in string) (string, error) {
		if _ = distgear.Progress(ctx, in); strings.HasPrefix(in, "bad") {
			panic(in)
		}
		return in, nil
	}}
	order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		var plan distgear.Plan
		step.Step(&plan, distgear.Any(), in)
		return in, errors.Join(r.SetStatus(in), r.Do(ctx, &plan))
	}}
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL}, step, order)

	b := &markedBackend{nodeBackend: nodeBackend{n}}
	b.programs.AddReport(time.Now(), &status.Report{Program: "x", Session: 9, Number: 1, State: status.Ended, ExitCode: 2, Cause: "panic: " + marker})
	h := newHandler(b, withRights(t, narrowRights), nil)

	ex := executor.Config{Durable: true}.New(n, "x")
	worked := make(chan error)
	go func() { worked <- ex.Work(ctx, 1, step) }()
	t.Cleanup(func() { <-worked })
	for _, id := range []string{"good", "bad"} {
		do(t, h, "POST", fmt.Sprintf("/v1/events/order?id=%s&key=%s&label=user=%[2]s", id, marker), `"`+id+marker+`"`, signedIn("anna"))
		task, err := executor.Submit(ctx, ex, step, id+marker, executor.ID(id), executor.Key(marker))
		must(err)
		<-task.Done()
	}

	_, err := shared.NewCounter(n, "counter").Add(ctx, 736563726574)
	must(err, shared.NewMap[string, string](n, "map").Store(ctx, marker, marker), shared.NewQueue[string](n, "queue", 0).Put(ctx, marker),
		schedule.EveryWith(ctx, n, "x", "0 3 29 2 *", order, marker, schedule.Config{}), executor.Every(ctx, ex, "x", "0 3 29 2 *", step, marker),
		blackboard.New(n, "x").Update(ctx, func(tx *blackboard.Tx) error {
			blackboard.Level[string]("in").Post(tx, blackboard.Hypothesis[string]{Value: marker, Key: marker})
			return nil
		}))
	must(shared.NewMap[string, txwork.Trouble](n, txwork.TroublesMap).Store(ctx, "x", txwork.Trouble{Table: "x", Stuck: marker}))
	importMarkedState(t, h)
	do(t, h, "POST", "/v1/spaces/x/entries", marker, signedIn("anna"))
	do(t, h, "POST", "/v1/runs/bad/terminate", `{"reason": "`+marker+`"}`, signedIn("anna"))
	do(t, h, "POST", "/v1/pauses", `{"key": "`+marker+`", "reason": "`+marker+`"}`, signedIn("anna"))
	do(t, h, "POST", "/v1/events/order?id=held&wait=0&key="+marker, `"in"`, signedIn("anna"))
	return h
}

// pathsOf returns the paths of a route for all things of markedCluster.
func pathsOf(r route) (paths []string) {
	names := []string{"x"}
	if strings.HasPrefix(r.path, "/v1/objects/") {
		names = []string{"map", "queue", "counter", "x"}
	} else if strings.Contains(r.path, "{id}") {
		names = []string{"good", "bad"}
	}

	for _, name := range names {
		path := strings.ReplaceAll(strings.TrimSuffix(r.path, "{$}"), "/executors/{name}", "/executors/x")
		paths = append(paths, regexp.MustCompile(`{\w+}`).ReplaceAllString(path, name))
	}
	return paths
}

// A hookedRecorder tells a test what a stream has sent so far.
type hookedRecorder struct {
	*httptest.ResponseRecorder

	onFlush func(sent string)
}

func (w hookedRecorder) Flush() { w.onFlush(w.Body.String()) }

// readStream returns the header and the body of a request for a stream, up to the first event.
func readStream(t *testing.T, h *handler, path, who string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	w := hookedRecorder{httptest.NewRecorder(), func(sent string) {
		if strings.Contains(sent, "\n\n") {
			cancel()
		}
	}}
	h.ServeHTTP(w, request(ctx, "GET", path, signedIn(who), "Accept: "+eventStream))
	return fmt.Sprint(w.Header(), w.Body)
}

func TestViews_NoRouteShowsAValueToTheNarrowRights(t *testing.T) {
	t.Parallel()
	h := markedCluster(t)

	for _, r := range h.routes() {
		looked := ""
		for _, path := range pathsOf(r) {
			for _, who := range []string{"observer", "scraper"} {
				a := do(t, h, r.method, path, "", signedIn(who), "Accept: text/event-stream;q=0")
				isOpen := r.right == 0 || path == "/metrics" || who == "observer" && (r.view != nil || r.access == valueFree())
				if isOpen == (a.status == http.StatusForbidden) || isOpen && r.method != "GET" && path != "/v1/tickets" {
					t.Errorf("%s %s as %s: %d", r.method, path, who, a.status)
				}

				got := fmt.Sprint(a.header, a.body)
				if r.method == "GET" {
					got += readStream(t, h, path, who)
				}
				if strings.Contains(got, marker) || strings.Contains(got, hiddenMarker) {
					t.Errorf("%s %s shows a value to %s: %s", r.method, path, who, got)
				}
			}
			if r.view != nil {
				looked += readStream(t, h, path, "viewer") + do(t, h, "GET", path, "", signedIn("viewer"), "Accept: text/event-stream;q=0").body
			}
		}

		// Without a marker to leave out, the above proves nothing. Only a controller would give the board a failure, and sizes
		// have no value for any client.
		if r.view != nil && !strings.Contains(looked, marker) && r.path != "/v1/boards" && r.path != "/v1/states/{name}/sizes" {
			t.Errorf("markedCluster has no value for %s: %s", r.path, looked)
		}
	}

	for path, want := range map[string]string{
		"/v1/runs?label=user=" + marker:       "403 ",
		"/v1/executors/x/tasks?key=" + marker: "403 ",
		"/v1/runs?search=" + marker:           `200 {"runs":[]}`,
		"/v1/runs?search=goo&event=order":     `"id":"good"`,
		"/v1/runs/good":                       `"result":"` + fault.Withheld,
		"/v1/doctor":                          `the latest is \"bad\" of \"step\"`,
		"/v1/doctor?":                         "is held up; " + fault.Withheld,
	} {
		if a := do(t, h, "GET", path, "", signedIn("observer")); !strings.Contains(fmt.Sprint(a.status, " ", a.body), want) {
			t.Errorf("%s: %v", path, a)
		}
	}
}

func TestViews_WhatIsNotListedIsWithheld(t *testing.T) {
	for _, c := range []struct {
		view       *view
		give, want string
	}{
		{viewOfRuns(), `{"id":"r","later":{"id":1},"next":"n","version":18446744073709551615}`, `{"id":"r","next":"n","version":18446744073709551615}`},
		{viewOfBoards(), `{"status":{"failure":"x","reason":"x","steps":1}}`, `{"status":{"failure":"…","reason":"…","steps":1}}`},
		{viewOfPrograms(), `[{"kind":"lost","text":"x"},{"kind":"later","text":"x"}]`, `[{"kind":"lost","text":"x"},{"kind":"later","text":"later: …"}]`},
	} {
		if got := string(c.view.encode(json.RawMessage(c.give))); got != strings.ReplaceAll(c.want, "…", fault.Withheld) {
			t.Errorf("%s: %s", c.give, got)
		}
	}
}

func TestViews_TicketHasTheRightOfItsMaker(t *testing.T) {
	h := serve(&fake{}, withRights(t, narrowRights))
	ticket := "?ticket=" + do(t, h, "POST", "/v1/tickets", "", signedIn("observer")).json(t)["ticket"].(string)
	if got := fmt.Sprint(do(t, h, "GET", "/v1/whoami"+ticket, "").json(t)); got != "map[may:[observe] name:observer]" {
		t.Error(got)
	}
	do(t, h, "GET", "/v1/objects/x/values"+ticket, "").problem(t, 403, "no-right", "never ran")
}

func TestViews_StreamWithValuesEndsWithTheRightLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := withRights(t, someRights)
		h := serve(&fake{}, cfg)
		ended := make(chan string, 1)
		go func() {
			ended <- fmt.Sprint(do(t, h, "GET", "/v1/runs", "", signedIn("viewer"), "Accept: "+eventStream).body)
		}()
		members := watchAs(t.Context(), serve(&fake{onMembers: quietMembers}, cfg), "viewer", "")

		saveRights(t, cfg, strings.ReplaceAll(someRights, "look", "observe"))
		time.Sleep(h.cfg.Heartbeat + time.Second)
		if len(members) > 0 || len(ended) == 0 || !strings.Contains(<-ended, "rights have changed") {
			t.Error("want the end of the stream with values, and no other")
		}
	})
}
