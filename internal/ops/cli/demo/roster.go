package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
)

// roster tracks the members in the hub's view. follow runs on its own goroutine; wait may be
// called from any other.
type roster struct {
	done   chan struct{} // closed when follow has returned
	screen screen

	mu      sync.Mutex
	members map[cluster.NodeName]cluster.Member
	changed chan struct{} // closed and replaced at every change
}

func newRoster(s screen) *roster {
	return &roster{screen: s, done: make(chan struct{}), members: map[cluster.NodeName]cluster.Member{}, changed: make(chan struct{})}
}

// follow records and displays changes of membership until ctx ends.
func (r *roster) follow(ctx context.Context, n *distgear.Node) {
	defer close(r.done)
	for m, err := range n.Watch(ctx) {
		if err != nil {
			return // waiters end with ctx
		}

		r.mu.Lock()
		old := r.members[m.Name]
		r.members[m.Name] = m
		close(r.changed)
		r.changed = make(chan struct{})
		r.mu.Unlock()

		if m.Name != n.Name() && (old.State != m.State || old.Incarnation != m.Incarnation) {
			r.screen.member(m)
		}
	}
}

// wait waits until the named member satisfies cond.
func (r *roster) wait(ctx context.Context, name cluster.NodeName, cond func(cluster.Member) bool) (cluster.Member, error) {
	for {
		r.mu.Lock()
		m, changed := r.members[name], r.changed
		r.mu.Unlock()
		if cond(m) {
			return m, nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			was, _ := json.Marshal(m) // only for the error message
			return m, fmt.Errorf("waiting for %s, which is %s: %w", name, was, context.Cause(ctx))
		}
	}
}
