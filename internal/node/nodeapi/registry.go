package nodeapi

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/net/transport"
)

// A Listener is notified of changes to the node. Its methods must not block.
type Listener interface {
	Changed() // the members, or the kinds that they offer, have changed
	Leaving() // the node takes no new work from now on
	Left()    // the node has left; unfinished work is abandoned
}

// The states of a node, as listeners see them.
const (
	stateRunning = iota
	stateLeaving
	stateLeft
)

// registry holds what other packages have registered with a node. The zero value is empty.
type registry struct {
	rawHandlers atomic.Pointer[map[string]func(*transport.Inbound)] // replaced as a whole, under mu
	left        atomic.Bool

	mu        sync.Mutex
	kinds     map[string]int // the number of offers of each kind
	listeners []Listener
	stops     [stageCount][]StopFunc
	state     int // only increases
}

// RawHandler returns the raw handler of a kind, or nil. If the kind has none of its own, the
// handler of its prefix before the first colon is returned.
func (n *Node) RawHandler(kind string) func(*transport.Inbound) {
	m := n.registry.rawHandlers.Load()
	if m == nil {
		return nil
	}

	f := (*m)[kind]
	if f == nil {
		first, _, _ := strings.Cut(kind, ":")
		f = (*m)[first]
	}
	return f
}

// SetRawHandler sets the raw handler of a kind, or removes it if f is nil. The kind must begin with
// an underscore. f gets the commands as they arrive; it must reply to each, and must not block.
func (n *Node) SetRawHandler(kind string, f func(*transport.Inbound)) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()

	m := map[string]func(*transport.Inbound){}
	if old := g.rawHandlers.Load(); old != nil {
		m = maps.Clone(*old)
	}
	if f == nil {
		delete(m, kind)
	} else {
		m[kind] = f
	}
	g.rawHandlers.Store(&m)
}

// SoleSubmitterPrefix and an executor's name form the kind by which a node claims that executor's limits. Unlike
// other kinds it stays while the node drains, because its tasks still run.
const SoleSubmitterPrefix = "_sole:"

// OfferedKinds returns the kinds added by Offer, which the node announces besides those of its
// handlers.
func (n *Node) OfferedKinds() []string {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Keys(g.kinds))
}

// AddOffer adds one offer of a kind. It reports whether OfferedKinds has changed, in which case the
// caller must call AnnounceKinds.
func (n *Node) AddOffer(kind string) (changed bool) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.kinds == nil {
		g.kinds = map[string]int{}
	}
	g.kinds[kind]++
	return g.kinds[kind] == 1
}

// RemoveOffer takes back one call of AddOffer, and reports the same.
func (n *Node) RemoveOffer(kind string) (changed bool) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.kinds[kind]--; g.kinds[kind] > 0 {
		return false
	}
	delete(g.kinds, kind)
	return true
}

// AddListener adds a listener. If the node is leaving or has left, the listener is notified at
// once.
func (n *Node) AddListener(x Listener) {
	g := &n.registry
	g.mu.Lock()
	g.listeners = append(g.listeners, x)
	state := g.state
	g.mu.Unlock()

	if state >= stateLeaving {
		x.Leaving()
	}
	if state >= stateLeft {
		x.Left()
	}
}

// NotifyChanged calls Changed on all listeners. Only the node calls it.
func (n *Node) NotifyChanged() { n.registry.notify(stateRunning, Listener.Changed) }

// NotifyLeaving calls Leaving on all listeners. Only the node calls it.
func (n *Node) NotifyLeaving() { n.registry.notify(stateLeaving, Listener.Leaving) }

// NotifyLeft calls Left on all listeners. Only the node calls it.
func (n *Node) NotifyLeft() {
	n.registry.left.Store(true)
	n.registry.notify(stateLeft, Listener.Left)
}

// IsLeaving reports whether the node has begun to leave, or has left.
func (n *Node) IsLeaving() bool {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state >= stateLeaving
}

// HasLeft reports whether the node has left. Its session with the ledger lasts a little longer, until the
// holders of locks have stopped.
func (n *Node) HasLeft() bool { return n.registry.left.Load() }

// notify advances the state, and calls method on each listener without holding mu.
func (g *registry) notify(state int, method func(Listener)) {
	g.mu.Lock()
	g.state = max(g.state, state)
	all := g.listeners
	g.mu.Unlock()

	for _, x := range all {
		method(x)
	}
}
