package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/transport/wire"
	"github.com/distgear/distgear/record"
)

// listClockSkew is how far the clocks of nodes and the hub may differ for a list of several pages.
// Runs that began within it may be listed out of order.
const listClockSkew = time.Second

// All yields all runs, newest first, without their plans. If the ledger or a live node does not
// answer, All yields the runs of the others, and then a fault.ErrNoNode that says what is missing.
func (f Finder) All(ctx context.Context) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		l := listing{Finder: f, pending: map[record.RunID]listedRun{}, yielded: map[record.RunID]bool{}, inLedger: map[uint64]struct{}{}}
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

	pending map[record.RunID]listedRun
	yielded map[record.RunID]bool // the runs that were taken, and that a later page may have again

	inLedger       map[uint64]struct{} // the numbers of the runs before the ledger's archive, which may have them again
	reachedArchive bool

	ledgerAfter string       // the cursor of the ledger's next page; empty: there is none
	ledgerSince time.Time    // the ledger was read back to this time
	nodes       []nodeCursor // the nodes that have further pages

	ledgerErr error    // why a page of the ledger is missing
	silent    []string // the nodes of which a page is missing
}

// listedRun is a run as its sources list it. A source that has not listed it leaves the ID empty.
type listedRun struct{ inLedger, onNode record.Run }

// nodeCursor says where the list of a node continues.
type nodeCursor struct {
	at    membership.Place
	after listCursor
}

// readFirstPages asks the ledger and the nodes at the same time, so that their timeouts do not add up.
func (l *listing) readFirstPages(ctx context.Context) {
	for _, at := range l.Registry.host.LiveNodes() {
		l.nodes = append(l.nodes, nodeCursor{at: at})
	}

	var wg sync.WaitGroup
	var page []proto.TaskState
	wg.Go(func() { page = l.readLedger(ctx) })
	l.readNodes(ctx)
	wg.Wait()
	l.addFromLedger(page)
}

// readNextPages reads from the sources that hold up the pending runs. It returns false if all pages
// are read.
func (l *listing) readNextPages(ctx context.Context) bool {
	switch {
	case len(l.nodes) > 0 && (l.ledgerAfter == "" || l.nodesSince().After(l.ledgerSince)):
		l.readNodes(ctx)
	case l.ledgerAfter != "":
		l.addFromLedger(l.readLedger(ctx))
	default:
		return false
	}
	return true
}

// readLedger returns the ledger's next page. It sets only ledgerAfter and ledgerErr.
func (l *listing) readLedger(ctx context.Context) []proto.TaskState {
	ctx, cancel := context.WithTimeout(ctx, ledgerPatience)
	defer cancel()

	page, next, err := l.Durable.List(ctx, l.ledgerAfter)
	if err != nil {
		l.ledgerAfter, l.ledgerErr = "", err
		return nil
	}
	l.ledgerAfter = next
	return page
}

func (l *listing) addFromLedger(page []proto.TaskState) {
	for i := range page {
		if _, listed := l.inLedger[page[i].Number]; listed {
			continue
		}
		if !l.reachedArchive {
			l.inLedger[page[i].Number] = struct{}{}
		}

		rec := recordFromTask(&page[i])
		l.ledgerSince = rec.Started
		if !l.yielded[rec.ID] {
			l.pending[rec.ID] = listedRun{inLedger: rec, onNode: l.pending[rec.ID].onNode}
		}
	}
	l.reachedArchive = strings.HasPrefix(l.ledgerAfter, proto.ArchiveCursor)
}

// readNodes reads the next page of each node that has one.
func (l *listing) readNodes(ctx context.Context) {
	asked := l.nodes
	pages, answered := make([]runsPage, len(asked)), make([]bool, len(asked))
	var wg sync.WaitGroup
	for i, n := range asked {
		wg.Go(func() { pages[i], answered[i] = l.Registry.askForPage(ctx, n.at, n.after) })
	}
	wg.Wait()

	l.nodes = nil
	for i, page := range pages {
		if !answered[i] {
			l.silent = append(l.silent, string(asked[i].at.Node))
			continue
		}

		for _, rec := range page.Runs {
			if !l.yielded[rec.ID] {
				l.pending[rec.ID] = listedRun{inLedger: l.pending[rec.ID].inLedger, onNode: rec}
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

// takeReady removes the pending runs that no further page precedes, and returns them newest first.
func (l *listing) takeReady() []record.Run {
	var ready []record.Run
	nodesSince := l.nodesSince()
	for id, run := range l.pending {
		rec := run.merged()
		ledgerMayList := !rec.Durable && l.ledgerAfter != ""
		if rec.Started.Before(nodesSince) || ledgerMayList && !rec.Started.After(l.ledgerSince.Add(listClockSkew)) {
			continue
		}

		ready = append(ready, rec)
		delete(l.pending, id)
		if ledgerMayList || len(l.nodes) > 0 {
			l.yielded[id] = true
		}
	}

	slices.SortFunc(ready, func(a, b record.Run) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID))
	})
	return ready
}

// merged returns the record of the source that knows more.
func (r *listedRun) merged() record.Run {
	state := r.inLedger.State
	switch {
	case r.inLedger.ID == "":
		return r.onNode
	case r.onNode.ID == "", state.Final() != r.onNode.State.Final(), state == record.Waiting, state == record.Parked:
		return r.inLedger
	}

	rec := r.onNode
	rec.Durable = true
	return rec
}

// missing returns an error if a source has not answered.
func (l *listing) missing() error {
	switch err := l.ledgerErr; {
	case errors.Is(err, fault.ErrLeft):
		return fault.ErrLeft
	case errors.Is(err, fault.ErrNoNode):
		return fmt.Errorf("the list lacks durable runs: %w", err)
	case err != nil: // such as ledgerPatience, which the caller must not take for its own deadline
		return fmt.Errorf("the list lacks durable runs: %w: no hub answers: %s", fault.ErrNoNode, err.Error())
	case len(l.silent) > 0:
		return fmt.Errorf("the list may lack runs: %w: no answer from %s", fault.ErrNoNode, fault.Names(l.silent))
	}
	return nil
}

// askForPage returns a page of a node's runs, and reports whether the node has answered. A node that
// is gone has no runs.
func (g *Registry) askForPage(ctx context.Context, at membership.Place, after listCursor) (page runsPage, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()

	in, _ := json.Marshal(after) // a number and a string
	rep := g.askNode(ctx, at, kindPage, in)
	var into any = &page
	if rep.Outcome == wire.NeverRan && after == (listCursor{}) { // an earlier release lacks kindPage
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
