package timing_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/schedule"
)

type event = distgear.Event[string, string]

// A diary notes what happens, with the seconds since the test began.
type diary struct {
	began time.Time

	mu      sync.Mutex
	entries []string
}

func (d *diary) note(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries = append(d.entries, fmt.Sprintf("%s@%.0f", what, time.Since(d.began).Seconds()))
}

// at waits until so many seconds after the test began. It is called in a bubble.
func (d *diary) at(seconds float64) {
	<-time.NewTimer(time.Until(d.began.Add(time.Duration(seconds * float64(time.Second))))).C
}

func (d *diary) want(t *testing.T, entries string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	must.Equal(t, "what has happened", strings.Join(d.entries, " "), entries)
}

// A world is a node and a durable event, whose runs note their input and return it.
type world struct {
	diary

	n        *distgear.Node
	event    *event
	handlers []distgear.Handler
}

// newWorld returns a world whose runs take so long, and note a cancellation.
func newWorld(takes time.Duration) *world {
	w := &world{}
	work := &distgear.Action[string, string]{Name: "work", Timeout: time.Hour, Do: func(ctx context.Context, in string) (string, error) { return w.work(ctx, in, takes) }}
	w.event = &event{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Name: "job"}
		work.Step(&p, distgear.Any(), in)
		return in, r.Do(ctx, &p)
	}}
	w.handlers = []distgear.Handler{work, w.event}
	return w
}

func (d *diary) work(ctx context.Context, in string, takes time.Duration) (string, error) {
	d.note(in[:min(len(in), 8)])
	timer := time.NewTimer(takes)
	defer timer.Stop()
	select {
	case <-timer.C:
		return in, nil
	case <-ctx.Done():
	}

	<-time.NewTimer(2 * time.Second).C // the next one must wait for this
	d.note("cancelled")
	return "", ctx.Err()
}

func (w *world) nodes() geartest.Nodes {
	return testcluster.Handling(w.handlers...)
}

// start makes the world's time begin at a whole minute.
func (w *world) start(n *distgear.Node) *world {
	w.n, w.began = n, time.Now().Truncate(time.Minute).Add(time.Minute)
	w.at(0.1)
	return w
}

// alone runs body in fake time, on a node that is alone.
func alone(t *testing.T, takes time.Duration, body func(t *testing.T, w *world)) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		w := newWorld(takes)
		body(t, w.start(start(w.nodes())))

		// A node that is alone waits for its runs when it leaves, and geartest gives it less time than they take.
		_ = schedule.Remove(t.Context(), w.n, "s") // if there is one
		w.at(time.Since(w.began).Seconds() + takes.Seconds())
	})
}

// clustered runs body in fake time, in a cluster.
func clustered(t *testing.T, takes time.Duration, body func(t *testing.T, w *world)) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		w := newWorld(takes)
		body(t, w.start(start(w.nodes())))
	})
}

func everywhere(t *testing.T, takes time.Duration, body func(t *testing.T, w *world)) {
	t.Run("alone", func(t *testing.T) { alone(t, takes, body) })
	t.Run("cluster", func(t *testing.T) { clustered(t, takes, body) })
}
