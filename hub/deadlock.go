package hub

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
)

// The hub finds deadlocks from the nodes' reports of which goroutine waits for which lock, and
// which locks it holds meanwhile. A wait holds the same locks from its beginning to its end. So
// waits that form a cycle last for ever (or until a context ends) if they all existed at one
// moment. That is proven when each appears again in a report made after the last of them was first
// reported. Reports are ordered by the numbers in the hub's replies, not by clocks, so there are no
// false alarms.

const (
	forgetWaits = 5 * time.Second // after a node's last report; it reports every half second while it has any
	maxWaits    = 256             // per node; the oldest are kept
	maxCycles   = 16              // that are reported
)

// waitGraph holds the waits that nodes have reported. The authority's loop owns it.
type waitGraph struct {
	number uint64 // of the last report
	nodes  map[uint64]*nodeWaits
	warned map[string]time.Time // by the key of a cycle: when it was last seen
}

// nodeWaits is the latest report of one node.
type nodeWaits struct {
	name string
	at   time.Time
	seen uint64 // the last number that the node knew when it made the report
	all  map[uint64]*reportedWait
}

// reportedWait is a wait with the number of the first report that had it.
type reportedWait struct {
	ledger.LockWait
	first uint64
}

// handleWaits records a node's report and logs new cycles.
func (a *authority) handleWaits(now time.Time, life uint64, r ledger.WaitsReport) ledger.WaitsReply {
	m, ok := a.machine.Member(life)
	if ok {
		if r.Hub != a.term.number {
			r.Seen = 0
		}
		a.waits.record(now, life, m.Name, r)
		a.logNewCycles(now)
	}
	return ledger.WaitsReply{Hub: a.term.number, Number: a.waits.number}
}

// record replaces a node's waits by those of its report.
func (w *waitGraph) record(now time.Time, life uint64, name string, r ledger.WaitsReport) {
	w.number++
	if w.nodes == nil {
		w.nodes = map[uint64]*nodeWaits{}
	}

	old := w.nodes[life]
	n := &nodeWaits{name: name, at: now, seen: r.Seen, all: map[uint64]*reportedWait{}}
	if old != nil && r.Seen < old.seen {
		return // a later report has overtaken this one
	}

	for _, x := range r.Waits[:min(len(r.Waits), maxWaits)] {
		f := &reportedWait{x, w.number}
		if old != nil && old.all[x.ID] != nil {
			f.first = old.all[x.ID].first
		}
		n.all[x.ID] = f
	}
	w.nodes[life] = n
}

// cycles drops stale reports and returns the deadlocks among the rest.
func (w *waitGraph) cycles(now time.Time) (cycles []ledger.Cycle) {
	for life, n := range w.nodes {
		if len(n.all) == 0 || now.Sub(n.at) > forgetWaits {
			delete(w.nodes, life)
		}
	}

	type vertex struct {
		life  uint64
		first uint64
		ledger.CycleWait
	}
	var vs []vertex
	for life, n := range w.nodes {
		for _, x := range n.all {
			vs = append(vs, vertex{life, x.first, ledger.CycleWait{Node: n.name, LockWait: x.LockWait}})
		}
	}
	slices.SortFunc(vs, func(a, b vertex) int { return cmp.Or(cmp.Compare(a.life, b.life), cmp.Compare(a.ID, b.ID)) })
	all := make([]ledger.CycleWait, len(vs))
	for i := range vs {
		all[i] = vs[i].CycleWait
	}

	together := func(path []int) bool { // all of them waited at one moment
		var last uint64
		for _, i := range path {
			last = max(last, vs[i].first)
		}
		return !slices.ContainsFunc(path, func(i int) bool { return w.nodes[vs[i].life].seen < last })
	}
	for _, path := range ledger.FindCycles(all, maxCycles, together) {
		l := make(ledger.Cycle, len(path))
		for i, j := range path {
			l[i] = all[j]
		}
		cycles = append(cycles, l)
	}
	return cycles
}

// logNewCycles logs each cycle once, when it is first found.
func (a *authority) logNewCycles(now time.Time) {
	w := &a.waits
	if w.warned == nil {
		w.warned = map[string]time.Time{}
	}

	for _, l := range w.cycles(now) {
		var key strings.Builder
		for _, x := range l {
			fmt.Fprintf(&key, "%s/%d ", x.Node, x.ID)
		}
		if _, known := w.warned[key.String()]; !known {
			a.log.Warn("goroutines wait for each other's locks, until a context ends", "cycle", l.String())
		}
		w.warned[key.String()] = now
	}

	for key, at := range w.warned {
		if now.Sub(at) > time.Minute {
			delete(w.warned, key)
		}
	}
}
