package gateway

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/http"
	"strconv"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/shared"
)

// listQuery selects the items of a list.
type listQuery struct {
	prefix string
	skip   int // items to pass over
	limit  int
}

// Subjects of backend.inspect. Each is the last element of a route's path.
const (
	inspectLocks    = "locks"
	inspectObjects  = "objects"
	inspectQueues   = "queues"
	inspectSpaces   = "spaces"
	inspectSessions = "sessions"
	inspectDoctor   = "doctor"

	inspectExecutors = "executors"
	inspectSchedules = "schedules"
	inspectPrograms  = "programs"
	inspectStates    = "states"
)

type lockList struct {
	Locks  []shared.LockInfo `json:"locks"`
	Cycles []shared.Cycle    `json:"cycles"`
	More   bool              `json:"more,omitempty"`
}

type objectList struct {
	Objects []shared.ObjectInfo `json:"objects"`
	More    bool                `json:"more,omitempty"`
}

type queueList struct {
	Queues []shared.QueueInfo `json:"queues"`
	More   bool               `json:"more,omitempty"`
}

type executorList struct {
	Executors []executor.Info `json:"executors"`
	More      bool            `json:"more,omitempty"`
}

type sessionList struct {
	Sessions []shared.SessionInfo `json:"sessions"`
	More     bool                 `json:"more,omitempty"`
}

// inspect queries the node's hub and returns the response document.
func (b nodeBackend) inspect(ctx context.Context, what string, q listQuery) (v any, err error) {
	switch what {
	case inspectLocks:
		var l lockList
		if l.Locks, l.More, err = collectPage(shared.Locks(ctx, b.node, q.prefix), q); err == nil {
			l.Cycles, err = shared.Cycles(ctx, b.node)
		}
		return l, err
	case inspectObjects:
		var l objectList
		l.Objects, l.More, err = collectPage(shared.Objects(ctx, b.node, q.prefix), q)
		return l, err
	case inspectQueues:
		var l queueList
		l.Queues, l.More, err = collectPage(shared.Queues(ctx, b.node, q.prefix), q)
		return l, err
	case inspectSpaces:
		return b.listSpaces(ctx, q)
	case inspectSessions:
		var l sessionList
		l.Sessions, l.More, err = collectPage(shared.Sessions(ctx, b.node), q)
		return l, err
	case inspectPrograms:
		return b.listPrograms(ctx, ledger.Query{Prefix: q.prefix, Limit: q.limit})
	case inspectStates:
		answer, err := b.askAboutState(ctx, status.StateRequest{Verb: status.ListStates, Name: q.prefix, Limit: q.limit})
		return answer.List, err
	case inspectDoctor:
		return b.doctor(ctx)
	case inspectExecutors:
		var l executorList
		l.Executors, l.More, err = collectPage(executor.Operate(b.node).List(ctx, q.prefix), q)
		return l, err
	case inspectSchedules:
		var l scheduleList
		l.Schedules, l.More, err = collectPage(schedules.List(ctx, b.node, q.prefix), q)
		return l, err
	}
	return nil, fmt.Errorf("%w: no %s", distgear.ErrInvalid, what)
}

// collectPage is collectUpTo for the values after the first q.skip. These lists are merged from several sources, so
// they have no cursor.
func collectPage[T any](seq iter.Seq2[T, error], q listQuery) (page []T, more bool, err error) {
	return collectUpTo(func(yield func(T, error) bool) {
		for v, err := range seq {
			if q.skip--; (q.skip < 0 || err != nil) && !yield(v, err) {
				return
			}
		}
	}, q.limit)
}

// collectUpTo returns the first limit values of seq, and reports whether there are more.
func collectUpTo[T any](seq iter.Seq2[T, error], limit int) (all []T, more bool, err error) {
	all = []T{}
	for v, err := range seq {
		switch {
		case err != nil:
			return all, false, err
		case len(all) == limit:
			return all, true, nil
		}
		all = append(all, v)
	}
	return all, false, nil
}

// inspect returns the handler of GET /v1/WHAT.
func (h *handler) inspect(what string) http.HandlerFunc {
	names := []string{"prefix", "limit"}
	switch what {
	case inspectDoctor:
		names = nil
	case inspectSessions:
		names = names[1:]
	case inspectLocks, inspectObjects, inspectSchedules:
		names = append(names, "skip")
	}

	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Accept")
		q, p := parseQuery(r, names...)
		if p != nil {
			h.writeProblem(w, r, p)
			return
		}
		limit, p := limitParam(q)
		if p != nil {
			h.writeProblem(w, r, p)
			return
		}

		skip, err := strconv.Atoi(cmp.Or(q.Get("skip"), "0"))
		if err != nil || skip < 0 {
			h.writeProblem(w, r, badRequest(fmt.Sprintf("skip=%.40s is not a number of items", q.Get("skip"))))
			return
		}

		filter := listQuery{prefix: q.Get("prefix"), skip: skip, limit: limit}
		if wantsStream(r) {
			h.poll(w, r, what, problemOfQuery, func(ctx context.Context) (any, error) { return h.backend.inspect(ctx, what, filter) })
			return
		}

		v, err := h.backend.inspect(r.Context(), what, filter)
		if err != nil {
			h.writeProblem(w, r, problemOfQuery(err))
			return
		}
		h.writeJSON(w, r, http.StatusOK, v)
	}
}
