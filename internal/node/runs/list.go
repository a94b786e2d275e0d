package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// List yields the runs that match a query, newest first, without their plans. If the ledger or a live node
// does not answer, List yields the runs of the others, and then a fault.ErrNoNode that says what is missing.
func (f Finder) List(ctx context.Context, q record.Query) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		l, err := f.beginListing(ctx, q, "")
		if err != nil {
			yield(record.Run{}, err)
			return
		}

		for ready := range l.parts(ctx) {
			// The ledger orders runs by their raises, and a record may have a later start.
			slices.SortFunc(ready, func(a, b placedRun) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID)) })
			for i := range ready {
				if !yield(ready[i].Run, nil) {
					return
				}
			}
		}
		if err := cmp.Or(context.Cause(ctx), l.missing()); err != nil {
			yield(record.Run{}, err)
		}
	}
}

// ListAfter calls visit with the runs that match a query and follow a cursor, until visit returns false. The empty
// cursor is the beginning, and next returns the one that follows the run. Durable runs come in the order of
// their raises.
//
// A run that does not change is visited once by all calls together, or twice if it moves to the archive between
// them. The errors are those of List. If a source has not answered, next returns a cursor that is refused, because
// it might lead past the runs of that source.
func (f Finder) ListAfter(ctx context.Context, q record.Query, cursor string, visit func(rec record.Run, next func() string) bool) error {
	l, err := f.beginListing(ctx, q, cursor)
	if err != nil {
		return err
	}

	filterSum := l.filter.checksum()
	for ready := range l.parts(ctx) {
		hasGap := l.missing() != nil
		for i := range ready {
			ready[i].next.hasGap = hasGap
			if !visit(ready[i].Run, func() string { return ready[i].next.cursor(filterSum) }) {
				return nil
			}
		}
	}
	return cmp.Or(context.Cause(ctx), l.missing())
}

// beginListing checks a query and a cursor, and reads the first pages.
func (f Finder) beginListing(ctx context.Context, q record.Query, cursor string) (*listing, error) {
	if err := checkQuery(&q); err != nil {
		return nil, fmt.Errorf("%w: query: %w", fault.ErrInvalid, err)
	}

	l := &listing{
		Finder: f, filter: filter(q), began: time.Now(), resumed: cursor != "",
		inLedger: map[uint64]struct{}{}, onNodes: map[record.RunID]*nodeRun{}, taken: map[record.RunID]bool{},
	}
	var err error
	if l.at, err = parseCursor(cursor, l.filter.checksum()); err != nil {
		return nil, fmt.Errorf("%w: after=%.40q %w", fault.ErrInvalid, cursor, err)
	}

	l.readFirstPages(ctx)
	return l, nil
}

// parts yields the runs that are ready and reads a further page, until the list is complete or ctx has ended.
func (l *listing) parts(ctx context.Context) iter.Seq[[]placedRun] {
	return func(yield func([]placedRun) bool) {
		for ctx.Err() == nil {
			ready, missing := l.takeReady()
			switch {
			case !yield(ready):
				return
			case missing.query != nil:
				l.readLedger(ctx, missing.query)
			case missing.nodes:
				l.readNodes(ctx)
			default:
				return
			}
		}
	}
}

// readFirstPages asks the ledger and the nodes at the same time, so that their timeouts do not add up.
func (l *listing) readFirstPages(ctx context.Context) {
	if l.filter.needsNodes() {
		l.beginNodes(l.at.nodes)
	}

	var wg sync.WaitGroup
	wg.Go(func() { l.readFirstOfLedger(ctx) })
	l.readNodes(ctx)
	wg.Wait()
}

// readFirstOfLedger begins the queries. It sets only states, byState, queries, offered and ledgerErr.
func (l *listing) readFirstOfLedger(ctx context.Context) {
	if l.at.ledger.part == pastLedger {
		return
	}

	l.states, l.byState = l.filter.ledgerStates(), len(l.filter.States) > 0
	for _, event := range l.filter.ledgerEvents() {
		l.queries = append(l.queries, &ledgerCursor{event: event, after: l.at.ledger.after()})
	}
	for _, q := range l.queries {
		if l.ledgerErr == nil {
			l.readLedger(ctx, q)
		}
	}
}

// readLedger reads the next page of a query. It sets only the queries, offered, replaced and ledgerErr.
func (l *listing) readLedger(ctx context.Context, q *ledgerCursor) {
	ctx, cancel := context.WithTimeout(ctx, ledgerPatience)
	defer cancel()

	state, runs := l.states[0], l.filter.ledgerQuery()
	runs.Stored = l.replaced != nil
	if len(l.states) > 1 {
		state, runs.States = "", l.states
	}

	page, err := l.Durable.List(ctx, q.event, state, runs, q.after)
	if err != nil {
		l.ledgerErr = err
		for _, other := range l.queries {
			other.done = true
		}
		return
	}

	for i := range page.Tasks {
		if t := &page.Tasks[i]; t.Replaced {
			if rec := recordFromTask(t); record.Query(l.filter).Matches(&rec) {
				l.replaced[rec.ID] = true
			}
		}
	}
	page.Tasks = slices.DeleteFunc(page.Tasks, func(t proto.TaskState) bool { return t.Replaced })

	q.tasks, q.after = append(q.tasks, page.Tasks...), page.Next
	q.done = q.after == ""
}

// beginNodes makes the live nodes' next pages those after a place.
func (l *listing) beginNodes(after listCursor) {
	l.nodes, l.skippedNodes = nil, after != listCursor{}
	for _, at := range l.Registry.host.LiveNodes() {
		l.nodes = append(l.nodes, nodeCursor{at, after})
	}
}

// readNodes reads the next page of each node that has one.
func (l *listing) readNodes(ctx context.Context) {
	asked := l.nodes
	pages, answered := make([]runsPage, len(asked)), make([]bool, len(asked))
	var wg sync.WaitGroup
	for i, n := range asked {
		wg.Go(func() { pages[i], answered[i] = l.Registry.askForPage(ctx, n.at, pageRequest{listCursor: n.after}) })
	}
	wg.Wait()

	l.nodes = nil
	for i, page := range pages {
		if !answered[i] {
			l.silent = append(l.silent, string(asked[i].at.Node))
			continue
		}

		for j, rec := range page.Runs {
			if l.filter.hasEvent(rec.Event) {
				l.addFromNode(&nodeRun{Run: rec, durable: page.Durable[j]})
			}
		}
		if page.Next != nil {
			l.nodes = append(l.nodes, nodeCursor{asked[i].at, *page.Next})
		}
	}
	slices.SortFunc(l.fromNodes, func(a, b *nodeRun) int { return a.place().compare(b.place()) })
}

func (l *listing) addFromNode(n *nodeRun) {
	// Earlier owners of a durable run may remember it too.
	if known := l.onNodes[n.key()]; known == nil || !known.Started.After(n.Started) {
		l.onNodes[n.key()] = n
	}
	if l.at.nodes == (listCursor{}) || n.place().compare(l.at.nodes) > 0 {
		l.fromNodes = append(l.fromNodes, n)
	}
}

// missing returns an error if a source has not answered.
func (l *listing) missing() error {
	switch err := l.ledgerErr; {
	case errors.Is(err, fault.ErrLeft):
		return fault.ErrLeft
	case errors.Is(err, fault.ErrNoNode), errors.Is(err, fault.ErrInvalid):
		return fmt.Errorf("the list lacks durable runs: %w", err)
	case err != nil: // such as ledgerPatience, which the caller must not take for its own deadline
		return fmt.Errorf("the list lacks durable runs: %w: no hub responds: %s", fault.ErrNoNode, err.Error())
	case len(l.silent) > 0:
		return fmt.Errorf("the list may lack runs: %w: no response from %s", fault.ErrNoNode, fault.Names(l.silent))
	}
	return nil
}

// CountStuck returns how many runs are stuck on the live nodes that answer before ctx ends, up to a page for
// each node. It leaves out the durable runs without an owner, which the ledger counts.
func (f Finder) CountStuck(ctx context.Context) int {
	var wg sync.WaitGroup
	var stuck atomic.Int64
	for _, at := range f.Registry.host.LiveNodes() {
		wg.Go(func() {
			page, _ := f.Registry.askForPage(ctx, at, pageRequest{Only: record.Stuck})
			stuck.Add(int64(len(page.Runs)))
		})
	}
	wg.Wait()
	return int(stuck.Load())
}

// askForPage returns a page of a node's runs, and reports whether the node has answered. A node that
// is gone has no runs.
func (g *Registry) askForPage(ctx context.Context, at membership.Place, req pageRequest) (page runsPage, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()

	in, _ := json.Marshal(req) // a number and strings
	rep := g.askNode(ctx, at, kindPage, in)

	if rep.Outcome == wire.NeverRan {
		return page, true
	}
	answered = rep.Outcome == wire.OK && json.Unmarshal(rep.Payload, &page) == nil && len(page.Durable) == len(page.Runs)
	return page, answered
}

// recordFromTask returns the record, without plans, of a run in the ledger's list.
func recordFromTask(t *proto.TaskState) record.Run {
	rec := record.Run{
		Durable: true,
		ID:      record.RunID(t.ID),
		Event:   t.Kind,
		Node:    cluster.NodeName(t.Node),
		Started: time.UnixMilli(t.Submitted),
		Error:   t.Reason,
		Key:     t.Key,
		Limit:   t.Limit,
		Paused:  t.Paused,
		Labels:  runlog.ParseLabels(t.RunLabels),
	}
	states := map[string]taskqueue.State{
		"delayed": taskqueue.Delayed,
		"waiting": taskqueue.Delayed,
		"ready":   taskqueue.Ready,
		"parked":  taskqueue.Parked,
		"leased":  taskqueue.Leased,
		"running": taskqueue.Leased,
	}
	s, ok := states[t.State]
	if !ok {
		s, rec.Ended = taskqueue.Ended, time.UnixMilli(t.Since)
	}
	rec.State = stateFromLedger(s, t.Outcome, t.Cause == taskqueue.CauseReported, "")
	addWaits(&rec, t.Waits)
	if s == taskqueue.Parked {
		rec.Error = runlog.ParkedReason(t.Reason)
	}
	if t.Stuck {
		rec.State = record.Stuck
	}
	if s != taskqueue.Ended || rec.Error != "" {
		return rec
	}

	reported := record.RunState(t.Message)
	switch {
	case reported == record.RolledBack, reported == record.Cancelled: // by the run's owner
		rec.State = reported
	case t.Outcome != taskqueue.OK: // else the message is why it was parked once
		rec.Error = t.Message
	}
	return rec
}
