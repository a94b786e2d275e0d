package membership

import (
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/membership/members"
)

// maxPending is how many changes a slow watcher may be behind before older
// states of a member give way to newer ones.
const maxPending = 1024

// Watchers passes each change of the view to a set of watchers, in order. The zero value is an empty
// set; it is safe for concurrent use.
type Watchers struct {
	mu  sync.Mutex
	all map[*Watcher]bool
}

// Watcher queues changes for one reader.
type Watcher struct {
	More chan struct{} // signals that Take has changes; buffer of 1: signals coalesce

	set     *Watchers
	pending []*members.Member // guarded by set.mu
}

// Add returns a watcher that starts with the members that current returns, and misses no later change.
func (ws *Watchers) Add(current func() []*members.Member) *Watcher {
	w := &Watcher{More: make(chan struct{}, 1), set: ws}
	ws.mu.Lock()
	defer ws.mu.Unlock()

	if ws.all == nil {
		ws.all = map[*Watcher]bool{}
	}
	ws.all[w] = true

	for _, m := range current() {
		w.enqueueLocked(m)
	}
	return w
}

// Remove ends a watcher.
func (ws *Watchers) Remove(w *Watcher) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.all, w)
}

// Notify queues a change for every watcher.
func (ws *Watchers) Notify(m *members.Member) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.all {
		w.enqueueLocked(m)
	}
}

func (w *Watcher) enqueueLocked(m *members.Member) {
	if len(w.pending) >= maxPending {
		w.pending = slices.DeleteFunc(w.pending, func(o *members.Member) bool { return o.Name == m.Name })
	}
	w.pending = append(w.pending, m)
	signal(w.More)
}

// Take removes and returns the queued changes, oldest first.
func (w *Watcher) Take() []*members.Member {
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	ms := w.pending
	w.pending = nil
	return ms
}
