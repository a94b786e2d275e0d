package nodeapi

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/membership/members"
	"github.com/distgear/distgear/internal/runner"
	"github.com/distgear/distgear/internal/transport"
	"github.com/distgear/distgear/internal/transport/wire"
)

// Execution is what those who run tasks need of a node besides. A handler is a
// distgear.Handler.
type Execution struct {
	Pool    *runner.Pool
	Links   *transport.Endpoint // nil: the node is alone
	Labels  map[string]string
	Wrapped bool // handlers are wrapped: values must not pass by them
	Encoded bool // values are encoded, and measured, also where they stay in this process
	// CheckHandler finds what is wrong with a handler as an action.
	CheckHandler func(h any) error
	// Serve runs a command by a handler, wrapped as the node's are. ctx is what the
	// handler gets, and c what is below it.
	Serve func(ctx context.Context, c *runner.Context, h any, w *wire.Command, from string) wire.Report
	// FailureReport is the report of what ran under c and ended with err.
	FailureReport func(c *runner.Context, err error) wire.Report
	// ReportError is the error that a report stands for, at who asked.
	ReportError func(r wire.Report, node, kind string) error
	// MembersHandling are the live members that offer a kind.
	MembersHandling func(kind string) []*members.Member
	// LiveMembers are all live members, and this node.
	LiveMembers func() []*members.Member
	// LeaseValid tells whether the node may run what is others' (S9).
	LeaseValid func() bool
	// Hold counts something that leaving waits for, until Free; false: the node has
	// left.
	Hold    func() bool
	Release func()
	// AnnounceKinds tells the hub that Kinds has changed; it may take seconds.
	AnnounceKinds func()
}

// Listener is told what happens to the node. Its methods must not block.
type Listener interface {
	Changed() // who is a member, or what a member offers
	Leaving() // the node takes no new work from now on
	Left()    // what is unfinished stays so
}

// registry are those who stand on a node. The zero value is none.
type registry struct {
	raw  atomic.Pointer[map[string]func(*transport.Inbound)] // replaced as a whole, under mu
	left atomic.Bool

	mu    sync.Mutex
	kinds map[string]int
	all   []Listener
	state int // 1: leaving; 2: left
}

// RawHandler is what serves commands of a kind as they come, if there is such: it must
// reply to each, and not block. A kind that has none is served by what there is for
// its beginning up to the first colon.
func (n *Node) RawHandler(kind string) func(*transport.Inbound) {
	m := n.registry.raw.Load()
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

// SetRawHandler says what Raw answers; f nil: nothing. A kind begins with _.
func (n *Node) SetRawHandler(kind string, f func(*transport.Inbound)) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	m := map[string]func(*transport.Inbound){}
	if old := g.raw.Load(); old != nil {
		m = maps.Clone(*old)
	}
	if f == nil {
		delete(m, kind)
	} else {
		m[kind] = f
	}
	g.raw.Store(&m)
}

// OfferedKinds is what the node offers besides what it handles.
func (n *Node) OfferedKinds() []string {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Keys(g.kinds))
}

// Offer adds a kind that the node offers, or takes one such away. The caller calls
// Told if it says so.
func (n *Node) Offer(kind string, more bool) (changed bool) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.kinds == nil {
		g.kinds = map[string]int{}
	}
	if more {
		g.kinds[kind]++
		return g.kinds[kind] == 1
	}
	if g.kinds[kind]--; g.kinds[kind] > 0 {
		return false
	}
	delete(g.kinds, kind)
	return true
}

// AddListener adds a guest. One that comes late is told at once.
func (n *Node) AddListener(x Listener) {
	g := &n.registry
	g.mu.Lock()
	g.all = append(g.all, x)
	state := g.state
	g.mu.Unlock()
	if state > 0 {
		x.Leaving()
	}
	if state > 1 {
		x.Left()
	}
}

// RemoveListener removes a guest.
func (n *Node) RemoveListener(x Listener) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all = slices.DeleteFunc(slices.Clone(g.all), func(y Listener) bool { return y == x })
}

// NotifyChanged tells all guests so; the node calls it.
func (n *Node) NotifyChanged() { n.registry.each(0, Listener.Changed) }

// NotifyLeaving tells all guests so; the node calls it.
func (n *Node) NotifyLeaving() { n.registry.each(1, Listener.Leaving) }

// NotifyLeft tells all guests so; the node calls it.
func (n *Node) NotifyLeft() {
	n.registry.left.Store(true)
	n.registry.each(2, Listener.Left)
}

// HasLeft reports whether the node has left.
func (n *Node) HasLeft() bool { return n.registry.left.Load() }

func (g *registry) each(state int, tell func(Listener)) {
	g.mu.Lock()
	g.state = max(g.state, state)
	all := g.all
	g.mu.Unlock()
	for _, x := range all {
		tell(x)
	}
}
