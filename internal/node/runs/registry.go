package runs

import (
	"context"
	"maps"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

const (
	maxFinished      = 1000     // finished runs a node remembers
	maxFinishedBytes = 32 << 20 // and about how many bytes of them
)

// Registry holds the runs that a node handles or has handled, and answers queries about them. It is
// safe for concurrent use.
//
// It remembers the latest finished runs, up to maxFinished and maxFinishedBytes, except durable
// runs that ended OK: the ledger has those. A finished nested run is also kept in nested, so that
// it can be undone, until its parent releases it: see nested.go.
//
// mu is never held while a run is locked.
type Registry struct {
	// Outcomes holds the outcomes of the commands that this node served for durable runs.
	Outcomes OutcomeTable

	// Audit calls a function on another goroutine, with a context that ends when the node has left. It may
	// be nil, and is set before the registry is used.
	Audit func(func(context.Context, FindFunc))

	host     *Host
	idPrefix string
	lastID   atomic.Uint64

	forgetQueues forgetQueues

	mu            sync.Mutex
	runs          map[record.RunID]*Run // those that are not durable
	leased        map[record.RunID]*Run // the durable ones, which may have the same IDs: see ambiguity.go
	reserved      map[record.RunID]*Reservation
	finished      []finishedRun // oldest first, from head on
	head          int
	bytes         int             // total size of finished
	nested        map[string]*Run // by the parent command's key
	auditing      bool            // auditNested runs
	audited       time.Time       // when it ended last
	evictedNested bool            // a nested run was forgotten without being released
}

// finishedRun is a finished run and its estimated size in bytes.
type finishedRun struct {
	run  *Run
	size int
}

// NewRegistry returns an empty registry and sets the functions of h that are the registry's methods.
func NewRegistry(h *Host) *Registry {
	g := &Registry{
		host: h, idPrefix: strconv.FormatUint(uint64(h.Here.Life), 36) + "-",
		runs: map[record.RunID]*Run{}, leased: map[record.RunID]*Run{},
		reserved: map[record.RunID]*Reservation{}, nested: map[string]*Run{},
	}
	h.ForgetOutcomes, h.NestedHasUndo = g.ForgetOutcomes, g.nestedHasUndo
	return g
}

// NewID returns a new run ID, made of the node's life and a counter (S19).
func (g *Registry) NewID() record.RunID {
	var b [40]byte
	return record.RunID(strconv.AppendUint(append(b[:0], g.idPrefix...), g.lastID.Add(1), 36))
}

// tableOf returns the map in which a run belongs. It is called with mu held.
func (g *Registry) tableOf(r *Run) map[record.RunID]*Run {
	if r.durable != nil {
		return g.leased
	}
	return g.runs
}

// remove forgets a run, unless another has replaced it. It is called with mu held.
func (g *Registry) remove(r *Run) {
	if table := g.tableOf(r); table[r.ID()] == r {
		delete(table, r.ID())
	}
}

// Begin initializes r as the run of an invocation and registers it. If neither it nor a known run with the same ID is
// durable, Begin returns that run instead, or a conflict if its event, key or input differs. A durable run
// replaces the run of an earlier lease; if it cannot be resumed here, the error is
// fault.ErrSuspended.
func (g *Registry) Begin(r *Run, inv Invocation) (existing *Run, err error) {
	id := record.RunID(inv.Key)
	if id == "" {
		id = g.NewID()
	}
	if inv.Nested && inv.Attempt > 1 && inv.Lease == nil {
		id += record.RunID("#" + strconv.Itoa(inv.Attempt))
	}
	if err := r.Begin(g.host, id, &inv); err != nil {
		return nil, err
	}

	g.mu.Lock()
	if inv.Lease == nil {
		g.endReservation(id)
	}
	old := g.tableOf(r)[id]
	if old != nil && inv.Lease == nil {
		defer g.mu.Unlock()
		if !old.SameInvocation(&inv) {
			return nil, fault.Conflict(string(id))
		}
		return old, nil
	}
	if inv.Nested && inv.Lease == nil {
		if err := g.admitNested(); err != nil {
			g.mu.Unlock()
			return nil, err
		}
		g.nested[inv.Key] = r
	}
	g.tableOf(r)[id] = r
	g.mu.Unlock()

	if old != nil { // the run of an earlier lease
		old.Supersede()
	}
	if inv.Lease != nil && inv.Lease.OnBegun != nil {
		inv.Lease.OnBegun()
	}
	return nil, nil
}

// End ends a run and returns the result for its caller. The end of a durable run is stored by then,
// or else the error is fault.ErrSuspended and the run continues elsewhere.
func (g *Registry) End(r *Run, out []byte, err error) ([]byte, error) {
	e := r.End(out, err)
	if e.Elsewhere {
		g.drop(r)
		return nil, e.Err
	}
	if e.Recorded {
		g.drop(r)
		return out, e.Err
	}

	g.mu.Lock()
	if r.Nested() && e.Outcome == wire.Clean {
		delete(g.nested, r.CommandKey())
	}
	if g.tableOf(r)[r.ID()] == r { // a deletion may have dropped it meanwhile
		g.rememberFinished(r, e.Size)
	}
	g.mu.Unlock()
	return out, e.Err
}

// HandlerPanicked is called instead of End when the handler has panicked; text describes the panic.
// A durable run releases its lease, any other run fails with the stack of the calling goroutine.
func (g *Registry) HandlerPanicked(r *Run, text string) {
	if r.HandlerPanicked(text) {
		g.drop(r)
		return
	}
	_, _ = g.End(r, nil, fault.Recovered(text, debug.Stack()))
}

// drop forgets a run that goes on elsewhere, or that the ledger remembers.
func (g *Registry) drop(r *Run) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.remove(r)
}

// DeliverSignal passes a signal to a run that this node owns.
func (g *Registry) DeliverSignal(id record.RunID, s journal.Signal) {
	g.withRun(id, func(r *Run) { r.DeliverSignal(s) })
}

// rememberFinished adds a finished run and evicts the oldest ones beyond the limits. It is called
// with mu held.
func (g *Registry) rememberFinished(r *Run, size int) {
	g.finished = append(g.finished, finishedRun{r, size})
	g.bytes += size
	for len(g.finished)-g.head > bounds.Of(maxFinished, 4) || g.bytes > maxFinishedBytes && len(g.finished)-g.head > 1 {
		old := &g.finished[g.head]
		g.remove(old.run)
		g.bytes -= old.size
		old.run = nil
		if g.head++; g.head >= maxFinished {
			g.finished = g.finished[:copy(g.finished, g.finished[g.head:])]
			clear(g.finished[len(g.finished):cap(g.finished)])
			g.head = 0
		}
	}
}

// CancelAll abandons the runs that have not ended: see Run.Abandon.
func (g *Registry) CancelAll() {
	for _, r := range g.localRuns() {
		r.Abandon()
	}
}

// Handlers returns the contexts of the handlers that run, and for each whether it waits for a plan.
func (g *Registry) Handlers() map[*runner.Context]bool {
	inPlan := map[*runner.Context]bool{}
	for _, r := range g.localRuns() {
		r.mu.Lock()
		if r.ctx != nil {
			inPlan[r.ctx] = slices.ContainsFunc(r.plans, func(x runPlan) bool { return x.drive != nil && !x.drive.returned })
		}
		r.mu.Unlock()
	}
	return inPlan
}

func (g *Registry) localRuns() []*Run {
	g.mu.Lock()
	defer g.mu.Unlock()
	rs := make([]*Run, 0, len(g.runs)+len(g.leased))
	return slices.AppendSeq(slices.AppendSeq(rs, maps.Values(g.runs)), maps.Values(g.leased))
}

// CancelRun cancels a durable run if this node has it.
func (g *Registry) CancelRun(id record.RunID) { g.withRun(id, (*Run).Cancel) }

// Supersede stops this node's work on a durable run.
func (g *Registry) Supersede(id record.RunID) { g.withRun(id, (*Run).Supersede) }

// HandOver releases the lease of a durable run, so that another node resumes it.
func (g *Registry) HandOver(id record.RunID) { g.withRun(id, (*Run).Abandon) }

func (g *Registry) withRun(id record.RunID, do func(*Run)) {
	g.mu.Lock()
	r := g.leased[id]
	g.mu.Unlock()
	if r != nil {
		do(r)
	}
}
