package long_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

type action = distgear.Action[int, int]

var errDown = distgear.Clean(errors.New("the partner is down"))

// world is a hub with nodes, or one node that is alone, in a bubble.
type world struct {
	network *testcluster.Network
	hub     *distgear.Node // nil if the node is alone
}

// inClusterBubble runs body in a bubble that has a hub.
func inClusterBubble(t *testing.T, body func(t *testing.T, w *world)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		body(t, &world{network, network.StartHub("first", 3*time.Second)})
	})
}

// join adds a node to the cluster.
func (w *world) join(name cluster.NodeName, handlers ...distgear.Handler) *distgear.Node {
	return w.network.JoinHub(w.hub, name, handlers...)
}

// A way is one of the ways to have an action run.
type way struct {
	name    string
	task    bool
	durable bool
}

var ways = []way{{name: "call"}, {name: "step"}, {name: "durable step", durable: true}, {name: "task", task: true}, {name: "durable task", task: true, durable: true}}

// stepOf returns an event whose only step is a, with a computed input.
func stepOf(a *action, durable bool) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: "job", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		s := a.StepFunc(&p, distgear.Any(), func() (int, error) { return in, nil })
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return s.Result()
	}}
}

// offer lets a node run an action.
func (how way) offer(t *testing.T, n *distgear.Node, a *action) {
	if how.task {
		go executor.Config{Durable: how.durable, Grace: time.Second}.New(n, "jobs").Work(context.Background(), 1, a) //nolint:errcheck // it ends with the node
	} else if err := n.Handle(a); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// start has a node start the action with the input 7. A run or a task has the ID "it".
func (how way) start(t *testing.T, n *distgear.Node, a *action) (wait func() (int, error)) {
	ctx := t.Context()
	var f interface {
		Wait(context.Context) (int, error)
	}
	var err error

	switch {
	case how.task:
		f, err = executor.Submit(ctx, executor.Config{Durable: how.durable, Grace: time.Second}.New(n, "jobs"), a, 7, executor.ID("it"))
	case how.name == "call":
		var out int
		done := make(chan struct{})
		go func() {
			defer close(done)
			out, err = a.Call(ctx, n, distgear.Any(), 7)
		}()
		return func() (int, error) { <-done; return out, err }
	default:
		job := stepOf(a, how.durable)
		if err = n.Handle(job); err == nil {
			f, err = job.Raise(ctx, n, 7, distgear.ID("it"))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() (int, error) { return f.Wait(ctx) }
}

// everyWayInBubble calls body for each way, alone and in a cluster. body passes its action to run.
func everyWayInBubble(t *testing.T, body func(t *testing.T, run func(a *action) (int, error))) {
	for _, how := range ways {
		t.Run(how.name+", alone", func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				n := network.StartAlone()
				body(t, func(a *action) (int, error) {
					how.offer(t, n, a)
					return how.start(t, n, a)()
				})
			})
		})
		t.Run(how.name, func(t *testing.T) {
			inClusterBubble(t, func(t *testing.T, w *world) {
				body(t, func(a *action) (int, error) {
					how.offer(t, w.join("worker"), a)
					return how.start(t, w.hub, a)()
				})
			})
		})
	}
}

// notes is a list to which attempts append.
type notes[T any] struct {
	mu  sync.Mutex
	all []T
}

// add returns the length of the list with v.
func (l *notes[T]) add(v T) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, v)
	return len(l.all)
}

func (l *notes[T]) get() []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

// firstStep returns the record of the first step of the run "it".
func firstStep(t *testing.T, n *distgear.Node) record.Step {
	t.Helper()
	rec, err := n.FindRun(t.Context(), "it")
	if err != nil || len(rec.Plans) == 0 {
		t.Fatalf("the run: %+v, %v", rec, err)
	}
	return rec.Plans[0].Steps[0]
}
