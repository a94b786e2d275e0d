package membership

import (
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/net/membership/members"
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

	set       *Watchers
	pending   []*members.Member // guarded by set.mu
	compacted int               // the length of pending after compactLocked; guarded by set.mu
}

// Add returns a watcher that starts with the members that current returns, and misses no later change.
// It takes over the slice.
func (ws *Watchers) Add(current func() []*members.Member) *Watcher {
	w := &Watcher{More: make(chan struct{}, 1), set: ws}
	ws.mu.Lock()
	defer ws.mu.Unlock()

	if ws.all == nil {
		ws.all = map[*Watcher]bool{}
	}
	ws.all[w] = true

	w.pending = current()
	w.compacted = len(w.pending)
	signal(w.More)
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
	if len(w.pending) >= maxPending+2*w.compacted {
		w.compactLocked()
	}
	if w.pending = append(w.pending, m); len(w.pending) == 1 {
		signal(w.More)
	}
}

// compactLocked keeps only the latest queued state of each name.
func (w *Watcher) compactLocked() {
	latest := make(map[string]*members.Member, len(w.pending))
	for _, m := range w.pending {
		latest[m.Name] = m
	}
	w.pending = slices.DeleteFunc(w.pending, func(m *members.Member) bool { return latest[m.Name] != m })
	w.compacted = len(w.pending)
}

// Take removes and returns the queued changes, oldest first.
func (w *Watcher) Take() []*members.Member {
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	ms := w.pending
	w.pending, w.compacted = nil, 0
	return ms
}
