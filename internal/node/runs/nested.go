package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// A nested run that is not durable stays in its node's Registry after its end, so that its parent can undo
// it. The parent releases it when it ends itself. A parent that was lost or terminated cannot, so a registry
// with many such runs looks for their parents.

const (
	// auditNestedAt is the number of nested runs from which on the registry looks for their parents.
	auditNestedAt = 10_000
	// auditNestedEvery is the pause between two such searches.
	auditNestedEvery = time.Minute
	// orphanRetention is how long a nested run is kept at least if its parent is not found. The parent may be
	// in another cluster.
	orphanRetention = 24 * time.Hour
	// maxNested is the number of nested runs at which the registry refuses further ones.
	maxNested = 250_000
)

// FindFunc is the type of Finder.Find.
type FindFunc func(context.Context, record.RunID) (record.Run, error)

// admitNested returns an error if there is no room for another nested run. It is called with mu held.
func (g *Registry) admitNested() error {
	if len(g.nested) >= bounds.Of(auditNestedAt, 4) && g.Audit != nil && !g.auditing && time.Since(g.audited) >= auditNestedEvery {
		g.auditing = true
		g.Audit(g.auditNested)
	}

	if len(g.nested) < bounds.Of(maxNested, 16) {
		return nil
	}
	err := fmt.Errorf("%w: this node keeps %d nested runs that their parents may still undo: make the event durable", fault.ErrOverloaded, len(g.nested))
	return fault.Marked(err, fault.Mark{NeverRan: true})
}

// auditNested releases the nested runs whose outermost run has ended, or is gone.
func (g *Registry) auditNested(ctx context.Context, find FindFunc) {
	byRoot := map[string][]string{}
	g.mu.Lock()
	for key := range g.nested {
		root, _, _ := strings.Cut(key, "/")
		byRoot[root] = append(byRoot[root], key)
	}
	g.mu.Unlock()

	for root, keys := range byRoot {
		rec, err := find(ctx, record.RunID(root))
		gone := errors.Is(err, fault.ErrNoRun)
		if ctx.Err() != nil {
			break
		}
		if !gone && (err != nil || !rec.State.Final()) {
			continue
		}

		g.mu.Lock()
		for _, key := range keys {
			if r := g.nested[key]; r != nil && (!gone || time.Since(time.Unix(0, r.started)) > orphanRetention) {
				delete(g.nested, key)
				g.evictedNested = g.evictedNested || gone
			}
		}
		g.mu.Unlock()
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.auditing, g.audited = false, time.Now()
}

// Unwind rolls a finished nested run back, its last plan first (S16). key and input are those of the undo command. The
// registry keeps the run until its parent releases it, so that a repeated undo gets the same result.
func (g *Registry) Unwind(ctx context.Context, key string, input []byte) (kept []byte, err error) {
	key = wire.DoKey(key)
	g.mu.Lock()
	r, evicted := g.nested[key], g.evictedNested
	g.mu.Unlock()
	if r != nil {
		return r.Unwind(ctx)
	}

	// The end of the parent has released the run, and the parent was retried or forked since.
	if u, err := wire.ParseUndo(input); evicted || err == nil && u.Outcome == wire.OK {
		return nil, fault.CleanPermanent(fmt.Errorf(
			"%w: run %s is not remembered any more: undo its steps by hand, and add `Durable: true` to its event", fault.ErrNoRun, key))
	}
	return nil, nil // it never began here, or failed and was rolled back: nothing to undo
}

// serveRelease forgets a nested run, and releases what is nested in it.
func (g *Registry) serveRelease(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	g.mu.Lock()
	r := g.nested[c.Key]
	delete(g.nested, c.Key)
	g.mu.Unlock()
	if r != nil {
		r.ReleaseNested()
	}
	return nil, nil
}
