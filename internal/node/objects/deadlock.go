package objects

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// Deadlocks are found among nested waits: goroutines that hold a lock and wait for another one. Each node
// reports its nested waits to the hub, which looks for cycles. A process that is alone looks for them itself.

// Times of the reports. The hub finds a cycle with the second report that has all of its waits, since only
// then they waited at the same time.
const (
	firstReport    = 250 * time.Millisecond // after a wait has begun
	reportInterval = 500 * time.Millisecond // while there are waits
	maxReported    = 256                    // waits in a report
)

// nestedWaits are the nested waits of a node. Its timer runs while there are any, and once more after the
// last one has ended, to report that there are none.
//
// list locks the mutexes of locks, so it must not be called with mu held.
type nestedWaits struct {
	node *nodeapi.Node

	mu     sync.Mutex
	waits  map[uint64]*nestedWait // by ID
	lastID uint64
	timer  *time.Timer
	warned map[uint64]bool // alone: waits that were in a warning

	// The reports to the hub.
	cancelReport context.CancelFunc // of the report in progress, or nil
	lastReply    ledger.WaitsReply
	hubHasWaits  bool // the last report had waits
}

type nestedWait struct {
	ledger.LockWait
	holds []*lockedContext
}

type nestedWaitsKey struct{}

func nestedWaitsOf(r *nodeapi.Node) *nestedWaits {
	return r.Value(nestedWaitsKey{}, func() any {
		return &nestedWaits{node: r, waits: map[uint64]*nestedWait{}, warned: map[uint64]bool{}}
	}).(*nestedWaits)
}

// Cycles returns the deadlocks among the goroutines of one node. In a process that is alone, these are all.
func Cycles(r *nodeapi.Node) []ledger.Cycle { return nestedWaitsOf(r).cycles() }

// reportNestedWait reports the wait of w if its goroutine holds another lock. The caller calls end when the
// wait is over, unless end is nil.
func (l *Lock) reportNestedWait(ctx context.Context, w *lockWaiter) (end func()) {
	inner := innermostLock(ctx)
	waits := !w.Try && len(w.notified) == 0
	if inner == nil || !waits {
		return nil
	}

	// The context may come from another goroutine, which holds the outer locks. Only as many of them belong
	// to this goroutine as RunAndRelease is on its stack.
	function, depth := inspectStack()
	var holds []*lockedContext
	for c := inner; c != nil && depth > 0; c = c.outer() {
		if c.lock.Node == l.Node {
			holds = append(holds, c)
		}
		depth--
	}
	if len(holds) == 0 {
		return nil
	}

	wait := &nestedWait{holds: holds, LockWait: ledger.LockWait{
		Lock: l.Name, Write: w.Mode == lockcache.Write, Func: function, Since: time.Now().UnixMilli(),
	}}
	all := nestedWaitsOf(l.Node)
	all.add(wait)
	return func() { all.remove(wait) }
}

// inspectStack returns the user's function that called into package shared, and how many calls of
// Lock.RunAndRelease are on the stack of this goroutine.
func inspectStack() (function string, depth int) {
	const (
		module     = "github.com/distgear/distgear/"
		runsLocked = module + "internal/node/objects.(*Lock).RunAndRelease"
	)

	pcs := make([]uintptr, 256) // if the stack is deeper, the outer locks are not found
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs)])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()

		ours := strings.HasPrefix(f.Function, module+"shared.") || strings.HasPrefix(f.Function, module+"internal/node/objects.")
		if function == "" && !ours {
			function = f.Function
		}
		if f.Function == runsLocked {
			depth++
		}
	}
	return function, depth
}

func (n *nestedWaits) add(w *nestedWait) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.lastID++
	w.ID = n.lastID
	n.waits[w.ID] = w

	switch {
	case len(n.waits) > 1: // the timer runs
	case n.timer == nil:
		n.timer = time.AfterFunc(firstReport, n.report)
	default:
		n.timer.Reset(firstReport)
	}
}

func (n *nestedWaits) remove(w *nestedWait) {
	n.mu.Lock()
	defer n.mu.Unlock()

	delete(n.waits, w.ID)
	delete(n.warned, w.ID)
	if len(n.waits) > 0 {
		return
	}

	n.timer.Stop()
	if n.cancelReport != nil {
		n.cancelReport() // when the report has ended, it sets the timer
	} else if n.hubHasWaits {
		n.timer.Reset(0)
	}
}

// list returns the waits, the oldest first, with the locks that their goroutines hold.
func (n *nestedWaits) list() []ledger.CycleWait {
	n.mu.Lock()
	waits := make([]*nestedWait, 0, len(n.waits))
	for _, w := range n.waits {
		waits = append(waits, w)
	}
	n.mu.Unlock()

	slices.SortFunc(waits, func(a, b *nestedWait) int { return int(int64(a.ID) - int64(b.ID)) })
	waits = waits[:min(len(waits), maxReported)]

	all := make([]ledger.CycleWait, 0, len(waits))
	for _, w := range waits {
		wait := ledger.CycleWait{Node: n.node.Name, LockWait: w.LockWait}
		for _, c := range w.holds {
			if mode := c.lock.modeOf(c.token); mode != 0 {
				wait.Holds = append(wait.Holds, ledger.HeldLock{Lock: c.lock.Name, Write: mode == lockcache.Write})
			}
		}
		all = append(all, wait)
	}
	return all
}

// cycles returns the deadlocks among the waits of this node.
func (n *nestedWaits) cycles() (cycles []ledger.Cycle) {
	all := n.list()

	n.mu.Lock()
	defer n.mu.Unlock()

	// If all waits of a path still exist, all of them existed when the list was made.
	stillWaiting := func(path []int) bool {
		return !slices.ContainsFunc(path, func(i int) bool { return n.waits[all[i].ID] == nil })
	}

	for _, path := range ledger.FindCycles(all, maxReported, stillWaiting) {
		cycle := make(ledger.Cycle, len(path))
		for i, j := range path {
			cycle[i] = all[j]
		}
		cycles = append(cycles, cycle)
	}
	return cycles
}

// report sends the waits to the hub, or looks for cycles itself if the process is alone. The timer calls it.
func (n *nestedWaits) report() {
	if n.node.Ledger.Alone() {
		n.warn()
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	n.mu.Lock()
	inProgress := n.cancelReport != nil
	nothingNew := len(n.waits) == 0 && !n.hubHasWaits
	if inProgress || nothingNew {
		n.mu.Unlock()
		return
	}
	n.cancelReport, n.hubHasWaits = cancel, len(n.waits) > 0
	r := ledger.WaitsReport{Hub: n.lastReply.Hub, Seen: n.lastReply.Number}
	n.mu.Unlock()

	for _, w := range n.list() {
		r.Waits = append(r.Waits, w.LockWait)
	}
	var reply ledger.WaitsReply
	err := n.node.AskHub(ctx, ledger.KindWaits, r, &reply)

	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		n.lastReply = reply
	}
	n.cancelReport = nil
	switch {
	case len(n.waits) > 0:
		n.timer.Reset(reportInterval)
	case n.hubHasWaits:
		n.timer.Reset(0)
	}
}

// warn logs the deadlocks of a process that is alone, each once.
func (n *nestedWaits) warn() {
	cycles := n.cycles()

	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range cycles {
		if !n.warned[c[0].ID] {
			n.node.Logger.Warn("goroutines wait for each other's locks, until a context ends", "cycle", c.String())
		}
		for _, w := range c {
			n.warned[w.ID] = true
		}
	}

	if len(n.waits) > 0 {
		n.timer.Reset(reportInterval)
	}
}
