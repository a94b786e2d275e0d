package limits_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

type (
	action = distgear.Action[string, string]
	event  = distgear.Event[string, string]
)

// world is a cluster, or one node that is alone, in a bubble.
type world struct {
	t       *testing.T
	network *testcluster.Network
	front   *distgear.Node // handles nothing in a cluster, and hosts its hub
	alone   bool
}

func inClusterBubble(t *testing.T, body func(t *testing.T, w *world)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		front := network.StartHub("front", 3*time.Second)
		body(t, &world{t: t, network: network, front: front})
	})
}

// everyBubble runs body alone and in a cluster.
func everyBubble(t *testing.T, body func(t *testing.T, w *world)) {
	t.Run("alone", func(t *testing.T) {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			body(t, &world{t: t, network: network, front: network.StartAlone(), alone: true})
		})
	})
	t.Run("cluster", func(t *testing.T) { inClusterBubble(t, body) })
}

func (w *world) join(name cluster.NodeName, handlers ...distgear.Handler) *distgear.Node {
	return w.network.JoinHub(w.front, name, handlers...)
}

// handle has two nodes handle the handlers, or the one that is alone.
func (w *world) handle(handlers ...distgear.Handler) {
	if w.alone {
		must.OK(w.t, w.front.Handle(handlers...))
		return
	}
	w.join("a", handlers...)
	w.join("b", handlers...)
}

// raise raises the durable event with a name as a caller that knows nothing else of it. The input is the ID.
func (w *world) raise(name, id string, opts ...distgear.RaiseOption) *distgear.Future[string] {
	w.t.Helper()
	return must.Raise(w.t, w.front, &event{Name: name, Durable: true}, id, append(opts, distgear.ID(id))...)
}

func (w *world) await(futures ...*distgear.Future[string]) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Minute)
	defer cancel()
	for _, f := range futures {
		_, err := f.Wait(ctx)
		must.OK(w.t, err)
	}
}

func (w *world) find(id record.RunID) record.Run {
	w.t.Helper()
	return must.FindRun(w.t, w.front, id)
}

// meter records when pieces of work begin and end.
type meter struct {
	mu            sync.Mutex
	order         []string
	starts        []time.Time
	running, most int
}

// begin records the first start of a piece of work.
func (m *meter) begin(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.order, id) {
		m.order, m.starts, m.running = append(m.order, id), append(m.starts, time.Now()), m.running+1
		m.most = max(m.most, m.running)
	}
}

func (m *meter) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running--
}

// work returns a Do that takes some time.
func (m *meter) work(d time.Duration) func(context.Context, string) (string, error) {
	return func(ctx context.Context, id string) (string, error) {
		m.begin(id)
		defer m.end()
		select {
		case <-time.After(d):
			return id, nil
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}

// sleep returns an On that sleeps.
func (m *meter) sleep(d time.Duration) func(context.Context, *distgear.Run, string) (string, error) {
	return func(ctx context.Context, r *distgear.Run, id string) (string, error) {
		m.begin(id)
		if err := r.Sleep(ctx, d); err != nil {
			return "", err
		}
		m.end()
		return id, nil
	}
}

func (m *meter) begun() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.order)
}

func (m *meter) mostAtOnce() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.most
}

// busiest returns the most starts within a window, and the time from the first start to the last.
func (m *meter) busiest(window time.Duration) (most int, span time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	first := 0
	for i, at := range m.starts {
		for at.Sub(m.starts[first]) > window {
			first++
		}
		most, span = max(most, i-first+1), at.Sub(m.starts[0])
	}
	return most, span
}

// stepOf returns an event whose only step is the action with a name.
func stepOf(name string, durable bool) *event {
	return &event{Name: "job", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		var p distgear.Plan
		s := (&action{Name: name, Idempotent: true, Timeout: 2 * time.Second}).Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return s.Result()
	}}
}
