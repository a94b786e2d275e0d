package blackboard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/shared"
)

// During a rollout, some nodes of a board have more sources than others. Only a node that has a source can
// rate its offers, so the node with the most sources must be the controller:
//
//  1. Each node stores its sourceSet in Board.sources, under its fingerprint. The fingerprint is the node's
//     value in the election, and the end of its workers' IDs.
//  2. A controller resigns while a worker with more sources is alive. So does each successor, until the turn
//     of that worker's node has come.
//  3. Before the first controller resigns, it notes that worker's sources in progress.Sources. So they get the
//     events that follow the worker's message in the inbox, whichever node handles these. A controller that
//     is behind notes them even if the worker has gone meanwhile.
//  4. A controller that lacks some of those sources makes their offers all the same, for absencePatience. Their
//     nodes may only be restarting.

const (
	// absencePatience is how long a board that is served without a break keeps a source that no node has.
	absencePatience = 5 * time.Minute

	recheckPause  = time.Second // see awaitResignation
	probePatience = time.Second // see anyStaysAlive
)

// A sourceSet has the triggers of sources by their names, sorted and without repetitions.
type sourceSet map[string][]Trigger

func (c *Config) sourceSet() sourceSet {
	set := sourceSet{}
	for _, s := range c.Sources {
		set[s.Name] = slices.Compact(slices.SortedFunc(slices.Values(s.On), func(a, b Trigger) int {
			if a.Level != b.Level {
				return strings.Compare(a.Level, b.Level)
			}
			return strings.Compare(string(a.Kind), string(b.Kind))
		}))
	}
	return set
}

// extends reports whether s has all sources of other, with the same triggers, and further ones.
func (s sourceSet) extends(other sourceSet) bool {
	for name, triggers := range other {
		if !slices.Equal(s[name], triggers) {
			return false
		}
	}
	return len(s) > len(other)
}

// newWorkerID returns an ID that ends with the fingerprint. A field of worker would not do: a controller of an
// earlier version of this package drops the fields that it does not know.
func newWorkerID(cfg *Config) string { return rand.Text() + "-" + cfg.fingerprint() }

// fingerprint returns that of the worker's sources, or "" if its version of this package does not state it.
func (w *worker) fingerprint() string {
	_, fingerprint, _ := strings.Cut(w.ID, "-")
	return fingerprint
}

// declareSources stores the sources of this node, unless the board has them.
func (b *Board) declareSources(ctx context.Context, cfg *Config) error {
	fingerprint := cfg.fingerprint()
	if _, ok, err := b.sources.Load(ctx, fingerprint); ok || err != nil {
		return err
	}
	return b.sources.Store(ctx, fingerprint, cfg.sourceSet())
}

// checkController returns ErrMismatch if this node cannot work under the controller that has a fingerprint.
// An empty one means that there is no controller. It also reports whether this node has more sources.
func (b *Board) checkController(ctx context.Context, cfg *Config, fingerprint string) (mustResign bool, err error) {
	if fingerprint == "" || fingerprint == cfg.fingerprint() {
		return false, nil
	}

	// A node of an earlier version would not resign, and fails under a controller with other sources.
	errEarlier := fmt.Errorf("%w: board %q is run with other sources, on a node whose version of DistGear cannot share it with this one: end that node first", shared.ErrMismatch, b.name)
	theirs, declared, err := b.sources.Load(ctx, fingerprint)
	if err != nil {
		return false, err
	}
	if !declared {
		return false, errEarlier
	}

	own := cfg.sourceSet()
	if !own.extends(theirs) && !theirs.extends(own) {
		return false, fmt.Errorf("%w: board %q is run with other sources or triggers: a release may add sources or remove some, but not both, and keeps the triggers of the others; or end the other nodes first", shared.ErrMismatch, b.name)
	}

	workers, err := b.loadWorkers(ctx)
	if err != nil {
		return false, err
	}
	alive, err := b.anyStaysAlive(ctx, slices.DeleteFunc(workers, func(w worker) bool { return w.fingerprint() != "" })...)
	if alive {
		return false, errEarlier
	}
	return own.extends(theirs), err
}

// awaitResignation repeats checkController as long as the controller has fewer sources than this node. One check
// would not do: a controller of an earlier version is known as such only when it has stored its own worker.
func (b *Board) awaitResignation(ctx context.Context, cfg *Config, fingerprint string) error {
	for {
		if mustResign, err := b.checkController(ctx, cfg, fingerprint); err != nil || !mustResign {
			return err
		}

		select {
		case <-time.After(recheckPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		leader, err := b.election.Leader(ctx)
		if err != nil {
			return err
		}
		fingerprint = leader.Value
	}
}

func (b *Board) loadWorkers(ctx context.Context) (workers []worker, err error) {
	for e, err := range b.workers.All(ctx) {
		if err != nil {
			return nil, err
		}
		workers = append(workers, e.Value)
	}
	return workers, nil
}

// anyAlive reports whether one of the workers holds its mutex. A controller asks before it watches a worker,
// because the watch takes the mutex too.
func (b *Board) anyAlive(ctx context.Context, workers ...worker) (bool, error) {
	for _, w := range workers {
		lease, free, err := b.presence(w.ID).TryLock(ctx)
		switch {
		case errors.Is(err, shared.ErrDestroyed): // a controller has seen it go
		case err != nil:
			return false, err
		case free:
			_ = lease.Unlock() // a lease that was lost is released too
		default:
			return true, nil
		}
	}
	return false, nil
}

// anyStaysAlive is anyAlive for workers that other nodes may probe or watch at the same time. Those hold the
// mutex only for a moment, so it waits for the mutex, and then probes again.
func (b *Board) anyStaysAlive(ctx context.Context, workers ...worker) (bool, error) {
	for _, w := range workers {
		waiting, cancel := context.WithTimeout(ctx, probePatience)
		err := b.presence(w.ID).Do(waiting, func(context.Context, shared.Token) error { return nil })
		cancel()
		if err == nil || errors.Is(err, shared.ErrDestroyed) {
			continue
		}

		if alive, err := b.anyAlive(ctx, w); alive || err != nil {
			return alive, err
		}
	}
	return false, nil
}

// outranks reports whether a worker is alive and has more sources than the controller. If it has more, alive or
// not, outranks also returns them.
func (c *controller) outranks(ctx context.Context, w worker) (theirs sourceSet, ok bool, err error) {
	fingerprint := w.fingerprint()
	if fingerprint == "" || fingerprint == c.cfg.fingerprint() {
		return nil, false, nil
	}

	theirs, _, err = c.board.sources.Load(ctx, fingerprint)
	if err != nil || !theirs.extends(c.cfg.sourceSet()) {
		return nil, false, err
	}
	ok, err = c.board.anyAlive(ctx, w)
	return theirs, ok, err
}

// handleJoined adds a worker that has joined at a time, and reports whether the controller must resign for it.
func (c *controller) handleJoined(ctx context.Context, w worker, at time.Time) (resign bool, err error) {
	theirs, resign, err := c.outranks(ctx, w)
	if err != nil {
		return false, err
	}

	switch {
	case theirs == nil || c.sources.extends(theirs):
	case resign:
		c.Sources, c.SourcesUntil = w.fingerprint(), time.Time{}
	default:
		if err := c.noteSourcesOfGone(ctx, w, theirs, at); err != nil {
			return false, err
		}
	}

	c.addWorker(ctx, w)
	c.write(w, func(stx *shared.Tx) { c.board.workers.In(stx).Store(w.ID, w) })
	return resign, nil
}

// noteSourcesOfGone notes the sources of a worker that has gone before the controller has reached its message.
// Its node may only be restarting. The patience counts from the time at which the worker has joined.
func (c *controller) noteSourcesOfGone(ctx context.Context, w worker, theirs sourceSet, joined time.Time) error {
	left := absencePatience - max(time.Since(joined), 0) // the worker's clock may be ahead
	if left <= 0 {
		return nil
	}

	// If no earlier worker is left, all nodes had ended: each Run on a board that rests leaves such a message.
	if !c.servedBefore && c.SourcesUntil.IsZero() {
		var earlier []worker
		for _, other := range c.workers {
			earlier = append(earlier, other.worker)
		}
		if alive, err := c.board.anyStaysAlive(ctx, earlier...); !alive {
			return err
		}
	}

	c.Sources = w.fingerprint()
	if until := time.Now().Add(left).UTC(); until.After(c.SourcesUntil) {
		c.SourcesUntil = until
	}
	c.keepAbsentSources(ctx, theirs)
	return nil
}

// adoptSources decides, when the controller takes over, for which sources it makes offers. It returns errDeposed
// if one of the stored workers outranks it.
func (c *controller) adoptSources(ctx context.Context, workers []worker) error {
	for _, w := range workers {
		if _, resign, err := c.outranks(ctx, w); err != nil {
			return err
		} else if resign {
			return errDeposed
		}
	}

	stored, err := c.awaitedSources(ctx, workers)
	if err != nil {
		return err
	}
	if stored == nil {
		c.Sources, c.SourcesUntil = c.cfg.fingerprint(), time.Time{}
		return nil
	}

	if c.SourcesUntil.IsZero() {
		c.SourcesUntil = time.Now().Add(absencePatience).UTC()
	}
	c.keepAbsentSources(ctx, stored)
	return nil
}

// keepAbsentSources has the controller make offers for a set that extends its own, until progress.SourcesUntil.
func (c *controller) keepAbsentSources(ctx context.Context, set sourceSet) {
	c.setSources(set)

	// The next controller drops the offers of the absent sources.
	patience := time.NewTimer(time.Until(c.SourcesUntil))
	c.watching.Go(func() {
		defer patience.Stop()
		select {
		case <-patience.C:
			c.abort(errDeposed)
		case <-ctx.Done():
		}
	})
}

// awaitedSources returns the sources of progress.Sources if the controller lacks some of them, and their nodes
// may return. Otherwise it returns nil.
func (c *controller) awaitedSources(ctx context.Context, workers []worker) (sourceSet, error) {
	if c.Sources == "" || c.Sources == c.cfg.fingerprint() || !c.SourcesUntil.IsZero() && !time.Now().Before(c.SourcesUntil) {
		return nil, nil
	}
	stored, _, err := c.board.sources.Load(ctx, c.Sources)
	if err != nil || !stored.extends(c.sources) {
		return nil, err
	}

	// If all nodes had ended, this is no rollout: the board is simply run with fewer sources now.
	if !c.servedBefore {
		if alive, err := c.board.anyAlive(ctx, workers...); !alive {
			return nil, err
		}
	}
	return stored, nil
}

// setSources sets the sources for which the controller makes offers: its own in their order, and then the
// absent ones.
func (c *controller) setSources(set sourceSet) {
	var names, absent []string
	for _, s := range c.cfg.Sources {
		names = append(names, s.Name)
	}
	for name := range set {
		if !slices.Contains(names, name) {
			absent = append(absent, name)
		}
	}
	slices.Sort(absent)

	c.sources, c.triggered = set, map[Trigger][]string{}
	for _, name := range append(names, absent...) {
		for _, t := range set[name] {
			c.triggered[t] = append(c.triggered[t], name)
		}
	}
}
