package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// kindInspect is the kind of command by which nodes ask about each other's FastQueues. The input is
// a NodeRequest and the result an Inspection, both as JSON.
const kindInspect = "_executors"

// NodeRequest is a query about the FastQueues of a node, or an operation on one.
type NodeRequest struct {
	ledger.Query // What is Executors or Tasks

	Do     string `json:"do,omitempty"`     // one of the constants below; empty: only a query
	Reason string `json:"reason,omitempty"` // for DoPause
}

// The operations of a NodeRequest.
const (
	DoCancel = "cancel" // the task Query.ID of Query.Executor
	DoPause  = "pause"  // Query.Executor
	DoResume = "resume"
)

// requestHandler holds the function that answers NodeRequests at this node.
type requestHandler struct {
	f atomic.Pointer[func(*NodeRequest) Inspection]
}

type requestHandlerKey struct{}

func requestHandlerOf(node *nodeapi.Node) *requestHandler {
	return node.Value(requestHandlerKey{}, func() any {
		c := &requestHandler{}
		none := func(*NodeRequest) (in Inspection) { return in }
		c.f.Store(&none)
		return c
	}).(*requestHandler) //nolint:forcetypeassert // it is ours
}

// serveRequests makes f answer the NodeRequests to this node. Its times are ms since 1970.
func serveRequests(node *nodeapi.Node, f func(*NodeRequest) Inspection) {
	requestHandlerOf(node).f.Store(&f)
	node.SetRawHandler(kindInspect, func(in *transport.Inbound) {
		var o NodeRequest
		if err := json.Unmarshal(in.Input, &o); err != nil {
			in.Reply(fault.NeverRan(fmt.Errorf("%w: %w", fault.ErrInvalid, err), 0))
			return
		}

		answer := f(&o)
		if id := in.WithheldKey(); id != "" {
			withholdValues(&answer.Page, id)
		}

		b, err := json.Marshal(answer)
		if err != nil {
			in.Reply(fault.Report(err))
			return
		}
		in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: b})
	})
}

// NodeAnswer is one node's answer to a NodeRequest.
type NodeAnswer struct {
	Node string
	ledger.Inspection
}

// askTimeout is how long AskNodes waits for other nodes.
const askTimeout = 2 * time.Second

// AskNodes sends a request to all live nodes, or to the one that only names. Each answers from its
// own state. The answers are sorted by node, with this node first. Nodes without such queues are
// left out, as are those that do not answer within askTimeout; silent names the latter.
func AskNodes(ctx context.Context, node *nodeapi.Node, only string, req *NodeRequest) (all []NodeAnswer, silent []string, err error) {
	if node.HasLeft() {
		return nil, nil, fault.ErrLeft
	}

	if handle := *requestHandlerOf(node).f.Load(); only == "" || only == node.Name {
		if in := handle(req); len(in.Page.Executors) > 0 || in.Error != "" {
			all = append(all, NodeAnswer{node.Name, in})
		}
	}
	if node.Links == nil {
		return all, nil, nil
	}

	b, err := json.Marshal(req)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var mu sync.Mutex
	var wg sync.WaitGroup
	var others []NodeAnswer
	for _, m := range node.LiveMembers() {
		if id := transport.ID(m.Life); id != node.Links.ID() && (only == "" || only == m.Name) {
			wg.Go(func() {
				in, ok := askNode(ctx, node, id, b)
				mu.Lock()
				defer mu.Unlock()
				if !ok {
					silent = append(silent, m.Name)
				} else if len(in.Page.Executors) > 0 || in.Error != "" {
					others = append(others, NodeAnswer{m.Name, in})
				}
			})
		}
	}
	wg.Wait()

	slices.SortFunc(others, func(a, b NodeAnswer) int { return cmp.Compare(a.Node, b.Node) })
	slices.Sort(silent)
	return append(all, others...), silent, nil
}

// askNode sends an encoded request to one node, and again if it is lost on the way. It reports
// whether the node has answered or is gone.
func askNode(ctx context.Context, node *nodeapi.Node, id transport.ID, b []byte) (in ledger.Inspection, ok bool) {
	for {
		rep, err := node.Links.Do(ctx, id, &wire.Command{Kind: kindInspect, Input: b}, askTimeout)
		switch {
		case err != nil:
			return in, errors.Is(err, transport.ErrOver)
		case transport.WasLost(&rep):
		case rep.Outcome == wire.OK:
			ok = json.Unmarshal(rep.Payload, &in) == nil
			return in, ok
		default: // a node without executors refuses the request
			return in, rep.Outcome == wire.NeverRan || rep.Outcome == wire.Unknown && rep.Over
		}
	}
}

type (
	// Query is a question to hubs and nodes.
	Query = ledger.Query
	// Inspection is what they answer.
	Inspection = ledger.Inspection
	// ExecutorState is one executor in an Inspection.
	ExecutorState = proto.ExecutorState
	// TaskState is one task in an Inspection.
	TaskState = proto.TaskState
	// ScheduleState is one schedule in an Inspection.
	ScheduleState = proto.ScheduleState
)

// What a Query may ask for.
const (
	Executors = proto.QueryExecutors
	Tasks     = proto.QueryTasks
	Schedules = proto.QuerySchedules
)

// InspectLedger asks the hub page by page. Each page is consistent in itself, and no task is in two of
// them. See also BoundSearch.
func InspectLedger(ctx context.Context, node *nodeapi.Node, q Query) iter.Seq2[Inspection, error] {
	return func(yield func(Inspection, error) bool) {
		listed := map[uint64]struct{}{} // the tasks before the archive, which they may enter meanwhile
		for q := q; ; {
			in, err := node.Inspect(ctx, q)
			if err != nil {
				yield(in, err)
				return
			}

			in.Page.Tasks = dropListed(in.Page.Tasks, listed)
			if q.Executor != proto.RunsExecutor { // the records of runs have their values
				openTasks(node.Keys, in.Page.Tasks)
			}
			if !yield(in, nil) || in.Page.Next == "" {
				return
			}

			place, inArchive := strings.CutPrefix(in.Page.Next, proto.ArchiveCursor)
			if inArchive && (q.Prefix != "" || q.Key != "") && ctx.Value(boundSearchKey{}) != nil {
				yield(Inspection{}, &SearchBoundError{Place: place})
				return
			}
			q.After = in.Page.Next
		}
	}
}

// dropListed returns the tasks of a page that are not in listed, and adds those that are not archived to it.
func dropListed(page []TaskState, listed map[uint64]struct{}) []TaskState {
	return slices.DeleteFunc(page, func(t TaskState) bool {
		_, again := listed[t.Number]
		if t.Archived == "" {
			listed[t.Number] = struct{}{}
		}
		return again
	})
}

// CursorAt returns the Query.After for the tasks that follow a place, which is the number of a task or its
// TaskState.Archived. It reports false if place is neither.
func CursorAt(place string) (after string, ok bool) {
	first, second, archived := strings.Cut(place, ".")
	n, err := strconv.ParseUint(first, 10, 64)
	if !archived {
		return place, err == nil && n > 0
	}

	_, secondErr := strconv.ParseUint(second, 10, 31)
	return proto.ArchiveCursor + place, err == nil && secondErr == nil
}

type boundSearchKey struct{}

// BoundSearch returns a context under which a list of tasks by prefix or key ends with a SearchBoundError after
// one page of the archive. The archive has no index for these, so the whole list may read millions of tasks.
func BoundSearch(ctx context.Context) context.Context {
	return context.WithValue(ctx, boundSearchKey{}, true)
}

// SearchBoundError says where a list has stopped because of BoundSearch.
type SearchBoundError struct {
	Place string // for CursorAt
}

func (e *SearchBoundError) Error() string {
	return "the search has stopped in the archive at " + e.Place
}

// ExecutorInfo is the state of one executor, in the ledger or in the memory of a node.
type ExecutorInfo struct {
	ExecutorState

	Node string // empty: the ledger
	Zero int64  // ms since 1970 of its time 0
	Now  int64  // of an executor in the ledger: its time, in ms
}

// ErrSilent means that a list is incomplete, because a live node has not answered.
var ErrSilent = fmt.Errorf("%w: not all nodes have answered", fault.ErrNoNode)

// ListExecutors returns the executors whose names begin with prefix: first those in the ledger, then
// those of each node, sorted by name. It fails if the hub does not answer. If a node does not, it
// returns the other executors and ErrSilent.
func ListExecutors(ctx context.Context, node *nodeapi.Node, prefix string) (all []ExecutorInfo, err error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}

	q := Query{What: Executors, Prefix: prefix}
	if !node.Ledger.Alone() {
		if all, err = LedgerExecutors(ctx, node, prefix); err != nil {
			return nil, err
		}
	}

	nodes, silent, err := AskNodes(ctx, node, "", &NodeRequest{Query: q})
	if len(silent) > 0 {
		err = fmt.Errorf("%w: the queues in the memory of %s are missing", ErrSilent, fault.Names(silent))
	}
	for _, at := range nodes {
		for _, e := range at.Page.Executors {
			all = append(all, ExecutorInfo{ExecutorState: e, Node: at.Node})
		}
	}
	return all, err
}

// LedgerExecutors returns the executors in the ledger whose names begin with prefix. An event that a live
// member handles is not among their Unserved.
func LedgerExecutors(ctx context.Context, node *nodeapi.Node, prefix string) (all []ExecutorInfo, err error) {
	for p, err := range InspectLedger(ctx, node, Query{What: Executors, Prefix: prefix}) {
		if err != nil {
			return nil, err
		}
		for _, e := range p.Page.Executors {
			if e.Name == proto.RunsExecutor {
				e.Unserved = slices.DeleteFunc(e.Unserved, node.HandlesDurably)
			}
			all = append(all, ExecutorInfo{ExecutorState: e, Zero: p.Zero, Now: p.Page.Now})
		}
	}
	return all, nil
}

// Backlog is the ready tasks of one kind.
type Backlog = taskqueue.Backlog

// Trouble names a task that hangs, or has failed for good.
type Trouble = taskqueue.Trouble

// MaxTroubles is how many failed tasks an ExecutorState names.
const MaxTroubles = taskqueue.MaxTroubles

// Standstill returns for how long no task of a backlog was leased, without the time that the executor's pause or
// rates explain. now is the executor's time, in ms.
func Standstill(e *ExecutorState, b *Backlog, now int64) time.Duration {
	if e.Paused != "" {
		return 0
	}

	moved := b.Moved
	if e.Limits.Rate > 0 { // all kinds share the rate, so others may use it up
		if e.Rate > 0 {
			return 0
		}
		for _, other := range e.Backlogs {
			moved = max(moved, other.Moved)
		}
	}

	var interval int64 // ms between two attempts
	for _, perThousandSeconds := range []int64{e.Limits.Rate, e.Limits.KeyRate} {
		if perThousandSeconds > 0 {
			interval = max(interval, 1_000_000/perThousandSeconds)
		}
	}
	return time.Duration(max(now-moved-interval, 0)) * time.Millisecond
}
