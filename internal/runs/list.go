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
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/transport/wire"
	"github.com/distgear/distgear/record"
)

// listClockSkew is how far the clocks of nodes and the hub may differ for a list of several pages.
// Runs that began within it may be listed out of order.
const listClockSkew = time.Second

// List yields the runs that match a query, newest first, without their plans. If the ledger or a live node
// does not answer, List yields the runs of the others, and then a fault.ErrNoNode that says what is missing.
func (f Finder) List(ctx context.Context, q record.Query) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		if err := checkQuery(&q); err != nil {
			yield(record.Run{}, fmt.Errorf("%w: query: %w", fault.ErrInvalid, err))
			return
		}

		l := listing{Finder: f, filter: filter(q), pending: map[record.RunID]listedRun{}, yielded: map[record.RunID]bool{}, inLedger: map[uint64]struct{}{}}
		l.readFirstPages(ctx)

		for {
			if ctx.Err() != nil {
				yield(record.Run{}, context.Cause(ctx))
				return
			}
			for _, rec := range l.takeReady() {
				if !yield(rec, nil) {
					return
				}
			}
			if !l.readNextPages(ctx) {
				break
			}
		}

		if err := l.missing(); err != nil {
			yield(record.Run{}, err)
		}
	}
}

// listing merges the pages of the ledger and of the nodes, each of which lists its newest runs first.
// It reads a further page only when the runs before that page are taken.
//
// The ledger and the owner both list a durable run. So a run stays pending until each source that
// has more pages was read back to the run's start.
type listing struct {
	Finder

	filter  filter
	byState bool // the ledger lists only the runs whose state may match

	pending map[record.RunID]listedRun
	yielded map[record.RunID]bool // the runs that were taken, and that a later page may have again

	inLedger map[uint64]struct{} // the numbers of the runs that the ledger has listed outside its archive

	queries []*ledgerCursor // the queries of the ledger that have further pages
	nodes   []nodeCursor    // the nodes that have further pages

	ledgerErr error    // why a page of the ledger is missing
	silent    []string // the nodes of which a page is missing
	olderNode bool     // a node has not said which of its runs are durable
}

// listedRun is a run as its sources list it. A source that has not listed it leaves the ID empty.
type listedRun struct {
	inLedger, onNode record.Run

	query   *ledgerCursor // that has listed inLedger
	durable bool          // by the word of the node
}

// ledgerCursor is one query of the ledger, and says where it continues.
type ledgerCursor struct {
	event, state string // empty: any

	after string
	since time.Time // the query was read back to this time; zero: it has found no run yet
}

// mayHave reports whether a further page may have a run that began after a time.
func (c *ledgerCursor) mayHave(after time.Time) bool {
	return c.since.IsZero() || !c.since.Before(after)
}

// nodeCursor says where the list of a node continues.
type nodeCursor struct {
	at    membership.Place
	after listCursor
}

// readFirstPages asks the ledger and the nodes at the same time, so that their timeouts do not add up.
func (l *listing) readFirstPages(ctx context.Context) {
	if l.filter.needsNodes() {
		for _, at := range l.Registry.host.LiveNodes() {
			l.nodes = append(l.nodes, nodeCursor{at: at})
		}
	}

	var wg sync.WaitGroup
	var pages []ledgerPage
	wg.Go(func() { pages = l.readFirstOfLedger(ctx, l.filter) })
	l.readNodes(ctx)
	wg.Wait()

	// A node remembers the state that a durable run had there. Unless it says that the run is durable, only
	// the ledger's record shows that this state is out of date.
	if l.olderNode && l.byState && l.ledgerErr == nil {
		pages = l.readFirstOfLedger(ctx, filter{Events: l.filter.Events})
	}
	for _, page := range pages {
		l.addFromLedger(page)
	}
}

// ledgerPage is a page of the answer to a query.
type ledgerPage struct {
	query *ledgerCursor
	tasks []proto.TaskState
}

// readFirstOfLedger begins the queries for a filter. It sets only byState, queries and ledgerErr.
func (l *listing) readFirstOfLedger(ctx context.Context, f filter) (pages []ledgerPage) {
	states := f.ledgerStates()
	if i := slices.Index(states, taskqueue.NotOK); i >= 0 {
		bounded, cancel := context.WithTimeout(ctx, ledgerPatience)
		defer cancel()

		var known bool
		if known, l.ledgerErr = l.Durable.ListsNotOK(bounded); l.ledgerErr != nil {
			return nil
		}
		if !known { // such a ledger has no archive either
			states[i] = "ended"
		}
	}

	l.byState, l.queries = len(f.States) > 0, nil
	for _, event := range f.ledgerEvents() {
		for _, state := range states {
			l.queries = append(l.queries, &ledgerCursor{event: event, state: state})
		}
	}
	for _, q := range slices.Clone(l.queries) {
		if l.ledgerErr == nil {
			pages = append(pages, l.readLedger(ctx, q))
		}
	}
	return pages
}

// readNextPages reads from the sources that hold up the pending runs. It returns false if all pages
// are read.
func (l *listing) readNextPages(ctx context.Context) bool {
	var latest *ledgerCursor
	for _, q := range l.queries {
		if latest == nil || !latest.since.IsZero() && q.mayHave(latest.since) {
			latest = q
		}
	}

	switch {
	case latest != nil && latest.mayHave(l.nodesSince()):
		l.addFromLedger(l.readLedger(ctx, latest))
	case len(l.nodes) > 0:
		l.readNodes(ctx)
	default:
		return false
	}
	return true
}

// readLedger returns the next page of a query. It sets only the query's cursor, queries and ledgerErr.
func (l *listing) readLedger(ctx context.Context, q *ledgerCursor) ledgerPage {
	ctx, cancel := context.WithTimeout(ctx, ledgerPatience)
	defer cancel()

	page, err := l.Durable.List(ctx, q.event, q.state, l.filter.ledgerQuery(), q.after)
	if err == nil && !page.Searched && l.filter.Labels[runlog.ScheduleLabel] != "" {
		// Such a hub has no labels, so its runs rightly match no other search by label.
		err = fmt.Errorf("%w: the hub is of a release that does not tell the runs of a schedule: upgrade it", fault.ErrInvalid)
	}
	if err != nil {
		l.queries, l.ledgerErr = nil, err
		return ledgerPage{query: q}
	}
	if q.after = page.Next; q.after == "" || !page.Searched && len(l.filter.Labels) > 0 {
		l.queries = slices.DeleteFunc(l.queries, func(other *ledgerCursor) bool { return other == q })
	}
	return ledgerPage{q, page.Tasks}
}

func (l *listing) addFromLedger(page ledgerPage) {
	for i := range page.tasks {
		t := &page.tasks[i]
		rec := recordFromTask(t)
		page.query.since = rec.Started

		// A run comes again if it has moved to the archive, or to the state of another query.
		if _, listed := l.inLedger[t.Number]; listed {
			continue
		}
		if t.Archived == "" {
			l.inLedger[t.Number] = struct{}{}
		}

		if !l.yielded[rec.ID] {
			run := l.pending[rec.ID]
			run.inLedger, run.query = rec, page.query
			l.pending[rec.ID] = run
		}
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

		marked := len(page.Durable) == len(page.Runs)
		l.olderNode = l.olderNode || !marked
		for j, rec := range page.Runs {
			if !l.yielded[rec.ID] && l.filter.hasEvent(rec.Event) {
				run := l.pending[rec.ID]
				run.onNode, run.durable = rec, marked && page.Durable[j]
				l.pending[rec.ID] = run
			}
		}
		if page.Next != nil {
			l.nodes = append(l.nodes, nodeCursor{asked[i].at, *page.Next})
		}
	}
}

// nodesSince returns the time back to which all nodes were read, or zero if they were read to the end.
func (l *listing) nodesSince() (since time.Time) {
	for _, n := range l.nodes {
		if at := time.Unix(0, n.after.Started); at.After(since) {
			since = at
		}
	}
	return since
}

// takeReady removes the pending runs that no further page precedes, and returns those that match the
// filter, newest first.
func (l *listing) takeReady() []record.Run {
	var ready []record.Run
	nodesSince := l.nodesSince()
	for id, run := range l.pending {
		rec := run.merged()
		ledgerMayList := !rec.Durable && len(l.queries) > 0
		if rec.Started.Before(nodesSince) || l.ledgerMayPrecede(&run, rec.Started) {
			continue
		}

		// A node knows neither the labels of a durable run nor when it was raised, and may remember an old state.
		leftToLedger := run.durable && !rec.Durable && (l.byState || l.filter.hasTime() || len(l.filter.Labels) > 0) && l.ledgerErr == nil
		if leftToLedger && ledgerMayList {
			continue
		}
		delete(l.pending, id)
		if leftToLedger {
			continue
		}

		if rec.Durable && l.filter.hasTime() {
			rec.Started = run.inLedger.Started
		}
		if record.Query(l.filter).Matches(&rec) {
			ready = append(ready, rec)
		}
		if ledgerMayList || len(l.nodes) > 0 {
			l.yielded[id] = true
		}
	}

	slices.SortFunc(ready, func(a, b record.Run) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID))
	})
	return ready
}

// ledgerMayPrecede reports whether a further page of the ledger may have a run that is newer than a pending
// one, or the ledger's record of that run.
func (l *listing) ledgerMayPrecede(run *listedRun, started time.Time) bool {
	if run.query == nil {
		started = started.Add(-listClockSkew)
	} else {
		started = started.Add(time.Millisecond) // runs of the same millisecond come in any order
	}
	return slices.ContainsFunc(l.queries, func(q *ledgerCursor) bool { return q != run.query && q.mayHave(started) })
}

// merged returns the record of the source that knows more.
func (r *listedRun) merged() record.Run {
	state := r.inLedger.State
	switch {
	case r.inLedger.ID == "":
		return r.onNode
	case r.onNode.ID == "", state.Final() != r.onNode.State.Final(), state == record.Waiting, state == record.Parked, state == record.Stuck:
		return r.inLedger
	case state.Final() && (r.onNode.State != state || r.inLedger.Ended.Sub(r.onNode.Ended) > listClockSkew):
		return r.inLedger // another node has undone or retried the run since
	}

	rec := r.onNode
	rec.Durable, rec.Labels = true, r.inLedger.Labels
	return rec
}

// missing returns an error if a source has not answered.
func (l *listing) missing() error {
	switch err := l.ledgerErr; {
	case errors.Is(err, fault.ErrLeft):
		return fault.ErrLeft
	case errors.Is(err, fault.ErrNoNode), errors.Is(err, fault.ErrInvalid):
		return fmt.Errorf("the list lacks durable runs: %w", err)
	case err != nil: // such as ledgerPatience, which the caller must not take for its own deadline
		return fmt.Errorf("the list lacks durable runs: %w: no hub answers: %s", fault.ErrNoNode, err.Error())
	case len(l.silent) > 0:
		return fmt.Errorf("the list may lack runs: %w: no answer from %s", fault.ErrNoNode, fault.Names(l.silent))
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
			for i := range page.Runs {
				if page.Runs[i].State == record.Stuck { // an older node lists all
					stuck.Add(1)
				}
			}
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
	var into any = &page
	if rep.Outcome == wire.NeverRan && req.listCursor == (listCursor{}) { // an earlier release lacks kindPage
		rep, into = g.askNode(ctx, at, kindList, nil), &page.Runs
	}

	if rep.Outcome == wire.NeverRan {
		return page, true
	}
	answered = rep.Outcome == wire.OK && json.Unmarshal(rep.Payload, into) == nil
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
