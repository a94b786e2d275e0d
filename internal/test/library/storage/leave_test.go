package storage_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

var (
	// endless ends only when it is cancelled.
	endless = &distgear.Action[string, string]{Name: "endless", Timeout: time.Hour, Do: func(ctx context.Context, _ string) (string, error) {
		<-ctx.Done()
		return "", context.Cause(ctx)
	}}

	book = &distgear.Action[string, string]{
		Name: "book",
		Do:   func(context.Context, string) (string, error) { return "", errors.New("half done") },
		Undo: func(context.Context, distgear.Did[string, string]) error {
			return distgear.Permanent(errors.New("no way back"))
		},
	}

	trip = &distgear.Event[string, string]{Name: "trip", On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Rollback: true}
		book.Step(&p, distgear.Any(), in)
		return "", r.Do(ctx, &p)
	}}
)

func TestLeave_ReportsWhatItDrops(t *testing.T) {
	const tasks = `tasks of executor "work": 1`
	brief := executor.Config{Grace: time.Second}

	for name, c := range map[string]struct {
		accept func(ctx context.Context, n *distgear.Node) error
		want   string
	}{
		"work that has ended": {accept: func(ctx context.Context, n *distgear.Node) error {
			return errors.Join(errOf(executor.Submit(ctx, brief.New(n, "work"), echo, "")), errOf(order.Raise(ctx, n, "desk")), echo.Send(ctx, n, distgear.Any(), ""))
		}},
		"a task that the program has cancelled": {accept: func(ctx context.Context, n *distgear.Node) error {
			f, err := executor.Submit(ctx, brief.New(n, "work"), endless, "")
			if err == nil {
				f.Cancel()
			}
			return err
		}},
		"a waiting task": {want: tasks, accept: func(ctx context.Context, n *distgear.Node) error {
			return errOf(executor.Submit(ctx, brief.New(n, "work"), echo, "", executor.Delay(time.Hour)))
		}},
		"a running task": {want: tasks, accept: func(ctx context.Context, n *distgear.Node) error {
			ex := brief.New(n, "work")
			go func() { _ = ex.Work(ctx, 1, endless) }()
			synctest.Wait()
			return errOf(executor.Submit(ctx, ex, endless, ""))
		}},
		"a nested task": {want: tasks, accept: func(ctx context.Context, n *distgear.Node) error {
			parent := &distgear.Action[string, string]{Name: "parent", Do: func(ctx context.Context, _ string) (string, error) {
				return "", errOf(executor.Submit(ctx, brief.New(n, "work"), echo, "", executor.Delay(time.Hour)))
			}}
			return errOf(executor.Submit(ctx, brief.New(n, "work"), parent, ""))
		}},
		"a delayed raise": {want: "raises of events that are not durable: 1", accept: func(ctx context.Context, n *distgear.Node) error {
			return errOf(checkout.Raise(ctx, n, "desk", distgear.Delay(time.Hour)))
		}},
		"a stuck rollback": {want: "stuck runs that are not durable: 1", accept: func(ctx context.Context, n *distgear.Node) error {
			return errOf(trip.Raise(ctx, n, ""))
		}},
		"a durable run in memory": {want: "open durable runs in memory: 1", accept: func(ctx context.Context, n *distgear.Node) error {
			return errOf(order.Raise(ctx, n, "unpaid"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := join(t.Context(), t, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{book, trip}})
				must.OK(t, c.accept(t.Context(), n))
				time.Sleep(time.Minute)

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := n.Leave(ctx); c.want == "" {
					must.OK(t, err)
				} else {
					must.Fail(t, err, distgear.ErrDropped, c.want)
				}
			})
		})
	}
}

func TestLeave_ReportsATaskThatRunsElsewhere(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", 0)
		go func() { _ = executor.New(hub, "work").Work(t.Context(), 1, endless) }()
		n := network.JoinHub(hub, "n")
		must.OK(t, errOf(executor.Submit(t.Context(), executor.New(n, "work"), endless, "")))
		time.Sleep(time.Second)

		must.Fail(t, n.Leave(t.Context()), distgear.ErrDropped, `tasks of executor "work": 1`)
	})
}

func TestLeave_ReportsSends(t *testing.T) {
	t.Run("that cannot leave the node", func(t *testing.T) {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			n := network.JoinHub(network.StartHub("hub", 0, echo), "n")
			network.Cut("n")
			must.OK(t, echo.Send(t.Context(), n, distgear.On("hub"), ""))
			must.Fail(t, n.Leave(t.Context()), distgear.ErrDropped, "sends may not have arrived")
		})
	})

	t.Run("but not those that have left it", func(t *testing.T) {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			n := network.JoinHub(network.StartHub("hub", 0, echo), "n")
			must.OK(t, echo.Send(t.Context(), n, distgear.On("hub"), ""))
			time.Sleep(time.Minute)
			network.Cut("n")
			must.OK(t, n.Leave(t.Context()))
		})
	})

	t.Run("that arrive too late", func(t *testing.T) {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			hub := network.StartHub("hub", 0)
			n := network.JoinHub(hub, "n", echo)
			network.Delay("n", 50*time.Millisecond)
			must.OK(t, echo.Send(t.Context(), hub, distgear.On("n"), ""))
			must.Fail(t, n.Leave(t.Context()), distgear.ErrDropped, "sends to this node: 1")
		})
	})
}
