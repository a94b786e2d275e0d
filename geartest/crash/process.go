package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/internal/static"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// owner is the holder of one lease of the run. It implements journal.Journal.
type owner struct {
	world    *world
	process  *process
	ctx      *runner.Context
	returned chan struct{} // closed when the handler has returned
	released bool          // the owner has appended its last entry
	summary  []byte        // of that entry
	dead     atomic.Bool
}

func (o *owner) isDead() bool { return o.dead.Load() }

// die cancels the owner's handler. From now on its entries are neither stored nor acknowledged.
func (o *owner) die() {
	o.dead.Store(true)
	o.ctx.Cancel(context.Canceled)
}

// Append implements journal.Journal.
func (o *owner) Append(e journal.Entry, then func(error)) {
	var summary []byte
	if e.Release != nil && e.Release.Summary != nil {
		summary = e.Release.Summary()
	}

	o.world.enqueue("", func() {
		o.released, o.summary = o.released || e.Release != nil, summary
		o.world.handleAppend(o, e, then)
	})
}

// process is a simulated process: a node and the steps that it runs.
type process struct {
	world  *world
	node   *distgear.Node
	ctx    context.Context // of the steps
	cancel context.CancelFunc
	gone   chan struct{} // closed when it has died
	busy   sync.WaitGroup

	mu   sync.Mutex
	dead bool
}

// startProcess starts a process with a new node.
func (w *world) startProcess() *process {
	p := &process{world: w, gone: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.WithoutCancel(w.t.Context()))
	n, err := distgear.Join(nodeapi.ForTest(p.ctx), distgear.Config{
		Name: cmp.Or(w.spec.name, "node-1"), Labels: w.spec.labels, Logger: slog.New(slog.NewTextHandler(w.t.Output(), nil)), Wrap: p.wrap,
		Handlers: append([]distgear.Handler{w.spec.event}, w.spec.steps...),
	})
	if err != nil {
		w.t.Fatalf("crash: %v", err)
	}

	if n.HubURL() != "" {
		_ = n.Leave(p.ctx)
		w.t.Fatal("crash: the node must be alone: unset DISTGEAR_HUB and DISTGEAR_SERVE")
	}
	static.Check(w.t, nodeapi.Of(n))
	p.node = n
	return p
}

// die marks the process as dead, so that no step begins in it. world.reap does the rest.
func (p *process) die() {
	p.mu.Lock()
	p.dead = true
	p.mu.Unlock()
}

func (p *process) isDead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dead
}

// beginStep counts a step as running. It returns false if the process has died.
func (p *process) beginStep() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dead {
		p.busy.Add(1)
	}
	return !p.dead
}

// wrap wraps every handler but the event's in a stepHandler.
func (p *process) wrap(h distgear.Handler) distgear.Handler {
	if h == p.world.spec.event {
		return h
	}
	return &stepHandler{h, p}
}

// stepHandler passes a point before and after each attempt of a step or undo.
type stepHandler struct {
	distgear.Handler

	process *process
}

var errDead = errors.New("crash: the process has died")

// Serve implements distgear.Handler.
func (s *stepHandler) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	p := s.process
	if !p.beginStep() {
		return nil, errDead
	}
	defer p.busy.Done()

	what := fmt.Sprintf("%s, attempt %d", strings.TrimPrefix(c.Key, runID+"/"), c.Attempt)
	if !p.awaitPoint("before " + what) {
		return nil, errDead
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	out, err := s.Handler.Serve(ctx, c)

	if !p.awaitPoint("after " + what) {
		return nil, errDead
	}
	return out, err
}

// awaitPoint waits until the world has passed the named point. It returns false if the process died
// there or earlier.
func (p *process) awaitPoint(name string) bool {
	passed := make(chan struct{})
	p.world.enqueue(name, func() {
		if p.isDead() {
			return
		}
		if p.world.passPoint(name); !p.isDead() {
			close(passed)
		}
	})

	select {
	case <-passed:
		return true
	case <-p.gone:
		return false
	}
}
