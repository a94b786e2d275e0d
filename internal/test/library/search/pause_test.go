package search_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

type target = record.PauseTarget

func pause(t *testing.T, n *distgear.Node, of target) {
	t.Helper()
	result, err := n.Pause(audit.By(t.Context(), "olga"), record.PauseRequest{PauseTarget: of, Reason: "outage"})
	must.OK(t, err)
	must.Equal(t, "changed", result.Changed, true)
}

func resume(t *testing.T, n *distgear.Node, of target) {
	t.Helper()
	_, err := n.Resume(t.Context(), record.PauseRequest{PauseTarget: of})
	must.OK(t, err)
}

func onlyPause(t *testing.T, n *distgear.Node) record.Pause {
	t.Helper()
	all, err := n.Pauses(t.Context())
	must.OK(t, err)
	if len(all) != 1 {
		t.Fatalf("the pauses are %+v, want one", all)
	}
	return all[0]
}

// work runs the durable executor "jobs" until the test ends.
func work(t *testing.T, n *distgear.Node, cfg executor.Config, actions ...distgear.Handler) *executor.Executor {
	cfg.Durable, cfg.Retain = true, time.Hour
	jobs := cfg.New(n, "jobs")
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = jobs.Work(ctx, 4, actions...) // it ends with the test
	}()
	t.Cleanup(func() { cancel(); <-done })
	return jobs
}

func submit(t *testing.T, jobs *executor.Executor, a *distgear.Action[int, int], id string, in int, opts ...executor.TaskOption) *executor.Future[int] {
	t.Helper()
	f, err := executor.Submit(t.Context(), jobs, a, in, append(opts, executor.ID(id))...)
	must.OK(t, err)
	return f
}

// taskStates returns "ID:STATE" for each task of "jobs", sorted, with the pause that holds it back.
func taskStates(t *testing.T, n *distgear.Node) string {
	t.Helper()
	var all []string
	for task, err := range executor.Operate(n).Tasks(t.Context(), "jobs", executor.TaskFilter{}) {
		must.OK(t, err)
		all = append(all, strings.TrimSuffix(fmt.Sprintf("%s:%s:%s", task.ID, task.State, task.Paused), ":"))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestAPausedEventWaitsAndOthersContinue(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		order, refund := failsIfNegative("order"), failsIfNegative("refund")
		n := start(order, refund)
		raise(t, n, order, "delayed", 1, distgear.Delay(time.Minute))
		settle()

		_, err := n.Pause(t.Context(), record.PauseRequest{PauseTarget: target{Event: "order"}, DryRun: true})
		must.OK(t, err)
		must.Result(t, raise(t, n, order, "after-dry-run", 1))

		pause(t, n, target{Event: "order"})
		raise(t, n, order, "new", 1)
		must.Result(t, raise(t, n, refund, "other", 1))
		testkit.Elapse(3 * time.Minute)

		must.Equal(t, "waiting", search(t, n, record.Query{States: states{record.Waiting}}), "delayed new")
		must.Equal(t, "explanation", must.FindRun(t, n, "new").Paused, "event order")
		for rec, err := range n.SearchRuns(t.Context(), record.Query{States: states{record.Waiting}}) {
			must.OK(t, err)
			must.Equal(t, "explanation in a list", rec.Paused, "event order")
		}
		p := onlyPause(t, n)
		must.Equal(t, "the pause", p, record.Pause{PauseTarget: target{Event: "order"}, Reason: "outage", By: "olga", Since: p.Since, Waiting: 2})

		// The backlog is intended, so it is no finding however long it lasts.
		health, err := shared.Doctor(t.Context(), n)
		must.OK(t, err)
		isPauseNote := func(f shared.Finding) bool { return f.Code == "paused" && strings.Contains(f.What, "event order") }
		isBacklog := func(f shared.Finding) bool { return f.Code == "backlog" }
		if slices.ContainsFunc(append(health.Findings, health.Notes...), isBacklog) || !slices.ContainsFunc(health.Notes, isPauseNote) {
			t.Errorf("doctor has the findings %+v and the notes %+v", health.Findings, health.Notes)
		}

		again, err := n.Pause(t.Context(), record.PauseRequest{PauseTarget: target{Event: "order"}, Reason: "another"})
		must.OK(t, err)
		must.Equal(t, "a second pause", again, record.PauseResult{Pause: p})

		resume(t, n, target{Event: "order"})
		settle()
		must.Equal(t, "done", search(t, n, record.Query{States: states{record.OK}}), "after-dry-run delayed new other")
	})
}

func TestAPausedEventStopsItsRunsBeforeTheirNextStep(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w, proceed := &world{}, make(chan struct{})
		slow := &distgear.Action[int, int]{Name: "slow", Do: func(context.Context, int) (int, error) { <-proceed; return 0, nil }}
		ship := w.action("ship", false)
		order := oneChain("order", slow, ship)
		n := start(order, slow, ship)
		f := raise(t, n, order, "o", 0)
		settle()

		pause(t, n, target{Event: "order"})
		settle()
		close(proceed)
		settle()
		must.Equal(t, "calls", w.calls(), "")
		must.Equal(t, "explanation", must.FindRun(t, n, "o").Paused, "event order")

		resume(t, n, target{Event: "order"})
		must.Result(t, f)
		must.Equal(t, "calls", w.calls(), "o/p/ship/do")
	})
}

func TestAPausedActionHoldsBackStepsUndosAndTasks(t *testing.T) {
	for _, limits := range []distgear.Limits{{}, {Concurrency: 1}} {
		testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
			w, fail := &world{}, make(chan struct{})
			reserve, charge := w.action("reserve", true), w.action("charge", true)
			charge.Limits = limits
			ship := &distgear.Action[int, int]{Name: "ship", Do: func(context.Context, int) (int, error) { <-fail; return 0, distgear.Clean(errDown) }}
			order, doomed := oneChain("order", reserve, charge), oneChain("doomed", charge, ship)
			n := start.Handling(order, doomed, reserve, charge, ship)
			jobs := work(t, n, executor.Config{}, reserve, charge)
			raise(t, n, doomed, "d", 0)
			settle()
			must.Equal(t, "calls before the pause", w.calls(), "d/p/charge/do")

			pause(t, n, target{Action: "charge"})
			settle()
			close(fail)
			raise(t, n, order, "o", 0)
			raise(t, n, order, "cancelled", 0)
			submit(t, jobs, charge, "held", 0)
			must.Result(t, submit(t, jobs, reserve, "free", 0))
			testkit.Elapse(time.Minute)

			if calls := w.calls(); strings.Contains(calls, "charge") || strings.Contains(calls, "held") || !strings.Contains(calls, "o/p/reserve/do") {
				t.Errorf("the calls during the pause are %s", calls)
			}
			rec := must.FindRun(t, n, "o")
			must.Equal(t, "the run", fmt.Sprint(rec.State, " for ", rec.Paused), "waiting for action charge")
			must.Equal(t, "the tasks", taskStates(t, n), "free:ok held:ready:action charge")
			must.Equal(t, "waiting", onlyPause(t, n).Waiting, 4)

			// The step was never sent, so a cancellation need not wait for it.
			must.OK(t, n.CancelRun(t.Context(), "cancelled"))
			settle()
			must.Equal(t, "calls of the cancelled run", w.calls(), "cancelled/p/reserve/undo")
			must.Equal(t, "it has ended", must.FindRun(t, n, "cancelled").State.Final(), true)

			resume(t, n, target{Action: "charge"})
			settle()
			must.Equal(t, "the run", must.FindRun(t, n, "o").State, record.OK)
			must.Equal(t, "the run that was undone", must.FindRun(t, n, "d").State, record.RolledBack)
			must.Equal(t, "the tasks", taskStates(t, n), "free:ok held:ok")
		})
	}
}

func TestAPausedKeyHoldsBackOnlyItsOwnWork(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		mail := (&world{}).action("mail", false)
		order := oneChain("order", mail)
		n := start.Handling(order, mail)
		must.Result(t, raise(t, n, order, "first", 0, distgear.Key("ann")))

		// The executor is younger than the pause.
		pause(t, n, target{Key: "ann"})
		jobs := work(t, n, executor.Config{}, mail)
		for _, key := range []string{"ann", "bob"} {
			raise(t, n, order, key, 0, distgear.Key(key))
			submit(t, jobs, mail, key, 0, executor.Key(key))
		}
		settle()
		must.Equal(t, "runs", search(t, n, record.Query{States: states{record.Waiting}}), "ann")
		must.Equal(t, "tasks", taskStates(t, n), "ann:ready:key ann bob:ok")

		// Each pause ends by itself.
		pause(t, n, target{Action: "mail", Key: "ann"})
		resume(t, n, target{Key: "ann"})
		must.Result(t, raise(t, n, order, "bob2", 0, distgear.Key("bob")))
		settle()
		must.Equal(t, "the run", must.FindRun(t, n, "ann").Paused, "action mail with key ann")
		must.Equal(t, "tasks", taskStates(t, n), "ann:ready:action mail with key ann bob:ok")

		resume(t, n, target{Action: "mail", Key: "ann"})
		settle()
		must.Equal(t, "the run", must.FindRun(t, n, "ann").State, record.OK)
		must.Equal(t, "tasks", taskStates(t, n), "ann:ok bob:ok")
	})
}

func TestTheQueueOfAStepRunsOutDuringAPause(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{}
		mail := w.action("mail", false)
		mail.QueueTimeout = time.Minute
		order := oneChain("order", mail)
		n := start(order, mail)

		pause(t, n, target{Action: "mail"})
		_, err := raise(t, n, order, "o", 0).Wait(t.Context())
		if err == nil || !strings.Contains(err.Error(), "action mail is paused") || w.calls() != "" {
			t.Errorf("the run has ended with %v", err)
		}
	})
}

func TestAPauseOfAMisspelledNameIsRefused(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		charge := (&world{}).action("charge", false)
		order, plain := oneChain("order", charge), &event{Name: "plain", On: func(context.Context, *run, int) (int, error) { return 0, nil }}
		n := start(order, plain, charge)
		must.Result(t, raise(t, n, order, "o", 0, distgear.Key("ann")))

		for of, want := range map[target]string{
			{Event: "ordr"}:                    `did you mean "order"`,
			{Event: "order "}:                  `did you mean "order"`,
			{Event: "plain"}:                   `no durable event "plain"`,
			{Event: "charge"}:                  `no durable event "charge"`,
			{Action: "Charge"}:                 `did you mean "charge"`,
			{Action: "order"}:                  `no action "order"`,
			{Key: "anne"}:                      `has the key "anne"`,
			{Event: "order", Key: "anne"}:      `has the key "anne"`,
			{}:                                 "needs an event, an action or a key",
			{Event: "order", Action: "charge"}: "needs an event, an action or a key",
			{Key: strings.Repeat("k", 513)}:    "512 bytes",
		} {
			_, err := n.Pause(t.Context(), record.PauseRequest{PauseTarget: of, Reason: "why"})
			wantInvalid(t, err, want)
		}
		_, err := n.Pause(t.Context(), record.PauseRequest{PauseTarget: target{Event: "order"}})
		wantInvalid(t, err, "Reason")

		_, err = n.Pause(t.Context(), record.PauseRequest{PauseTarget: target{Event: "future"}, Reason: "why", Force: true})
		must.OK(t, err)
		_, err = n.Resume(t.Context(), record.PauseRequest{PauseTarget: target{Event: "futur"}})
		wantInvalid(t, err, `did you mean "event future"`)
		must.Equal(t, "the pause", onlyPause(t, n).Event, "future")
	})
}

func TestAllPausesAreListedUpToTheirLimit(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n := start.Handling()
		var err error
		count := -1
		for ; err == nil; count++ {
			of := target{Event: strings.Repeat("e", 512), Key: fmt.Sprintf("%512d", count)}
			_, err = n.Pause(t.Context(), record.PauseRequest{PauseTarget: of, Reason: "why", Force: true})
		}
		wantInvalid(t, err, "500 pauses")

		all, err := n.Pauses(t.Context())
		must.OK(t, err)
		must.Equal(t, "accepted and listed", [2]int{count, len(all)}, [2]int{500, 500})

		// A new owner gets all of them in one output.
		order := failsIfNegative("order")
		must.OK(t, n.Handle(order))
		must.Result(t, raise(t, n, order, "o", 1))
	})
}

func TestPausesOutlastFailoverAndRestart(t *testing.T) {
	w := &world{}
	mail := w.action("mail", false)
	order, refund, probe := oneChain("order", mail), failsIfNegative("refund"), failsIfNegative("probe")
	hubs := testcluster.Hubs(t, geartest.Hubs{Role: "hubs", Disk: true})
	join := func() *distgear.Node {
		return testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: []distgear.Handler{order, refund, probe, mail}})
	}
	awaitWaiting := func(n *distgear.Node, want int) {
		testkit.Eventually(t, "both pauses hold back their runs", func() bool {
			all, err := n.Pauses(t.Context())
			return err == nil && len(all) == 2 && all[0].Waiting == want && all[1].Waiting == want
		})
	}

	n := join()
	pause(t, n, target{Event: "refund"})
	pause(t, n, target{Action: "mail"})
	raiseAll := func(suffix string) {
		raise(t, n, order, "o"+suffix, 0)
		raise(t, n, refund, "r"+suffix, 0)
		must.Result(t, raise(t, n, probe, "p"+suffix, 0))
	}
	raiseAll("1")
	awaitWaiting(n, 1)

	// Each hub loads the pauses from its disk, and the writer is among them.
	for i := range 3 {
		hubs.Kill(i)
		hubs.Start(i)
	}
	awaitWaiting(n, 1)

	// The owner that joins afterwards has never heard of the pauses.
	_ = n.Leave(t.Context()) // a failover may have ended its session
	n = join()
	raiseAll("2")
	awaitWaiting(n, 2)
	must.Equal(t, "calls", w.calls(), "")

	resume(t, n, target{Event: "refund"})
	resume(t, n, target{Action: "mail"})
	testkit.Eventually(t, "all runs end", func() bool {
		return search(t, n, record.Query{States: states{record.OK}}) == "o1 o2 p1 p2 r1 r2"
	})
}
