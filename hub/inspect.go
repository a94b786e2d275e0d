package hub

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/hub/programhub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// inspectTimeout is how long a query of the ledger may take.
const inspectTimeout = programhub.QueryTimeout

// inspect answers a query. It reads the loop's state at once, and the ledger on another goroutine.
func (a *authority) inspect(q ledger.Query, reply func(any)) {
	var nodes []ledger.NodeStatus
	var cycles []ledger.Cycle
	switch q.What {
	case ledger.Status:
		nodes = a.nodeStatuses()
	case ledger.Cycles:
		cycles = a.waits.cycles(time.Now())
	}

	a.background.Go(func() {
		ctx, cancel := context.WithTimeout(a.ctx, inspectTimeout)
		defer cancel()
		r := a.inspectLedger(ctx, q)
		r.Cycles = cycles
		if r.Hub != nil {
			r.Hub.Nodes = nodes
		}
		reply(r)
	})
}

// nodeStatuses returns the members with their clock skews. For each name it lists the current or
// last holder. Refused nodes and commands are left out.
func (a *authority) nodeStatuses() []ledger.NodeStatus {
	ms := slices.DeleteFunc(a.roster.Members(), func(m members.Member) bool { return m.Refused() || m.IsCommand() })
	last := make(map[string]uint64, len(ms)) // by name: the highest incarnation
	for _, m := range ms {
		last[m.Name] = max(last[m.Name], m.Incarnation)
	}

	all := make([]ledger.NodeStatus, 0, len(ms))
	for _, m := range ms {
		if m.State.Over() && m.Incarnation < last[m.Name] {
			continue
		}
		n := ledger.NodeStatus{Name: m.Name, State: m.State.String(), Version: m.Version}
		if report, ok := a.reports[m.Life]; ok && m.State.Live() {
			n.Skew, n.Level, n.Certificate = &report.skew, proto.Level(report.level), report.certificate
		}
		all = append(all, n)
	}

	slices.SortFunc(all, func(x, y ledger.NodeStatus) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// inspectLedger answers a query about the ledger. Queries run one at a time, each followed by a
// rest: see endInspection.
func (h *instance) inspectLedger(ctx context.Context, q ledger.Query) (r ledger.Inspection) {
	h.mu.Lock()
	srv := h.ledgerServer
	h.mu.Unlock()

	if q.What == ledger.Status {
		r.Hub = h.status(ctx, srv)
		return r
	}
	if q.What == ledger.Cycles {
		return r
	}
	if q.What == ledger.Programs {
		r.Programs = h.programs.InspectPrograms(ctx, q)
		return r
	}
	if q.What == ledger.StateHealth {
		return h.programs.InspectStates(ctx)
	}
	if srv == nil {
		return ledger.Inspection{Error: "the hub has no ledger, or it is not open yet"}
	}

	if !h.beginInspection(ctx) {
		return ledger.Inspection{Error: "too many concurrent queries of the ledger: " + context.Cause(ctx).Error()}
	}

	r, ok, took, err := srv.pageInSlices(ctx, q)
	if err != nil {
		<-h.inspecting
		return ledger.Inspection{Error: "the ledger: " + err.Error()}
	}

	h.endInspection(took)
	if !ok {
		return ledger.Inspection{Error: "there are no " + q.What}
	}
	if q.What == proto.QueryObjects || q.What == proto.QuerySummary {
		h.programs.AddPrograms(&r.Page, q)
	}
	return r
}

// beginInspection waits for a query's turn. It reports false if ctx has ended first.
func (h *instance) beginInspection(ctx context.Context) bool {
	select {
	case h.inspecting <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// endInspection lets the next query begin after a rest, so that queries take about a tenth of the ledger's time.
func (h *instance) endInspection(took time.Duration) {
	// took includes the time in which the process stood still. Without the bound, a stall of a third of a second
	// would make the next query miss its deadline.
	time.AfterFunc(min(9*took, inspectTimeout/2), func() { <-h.inspecting })
}

// pageInSlices answers a query on the state's goroutine, with rounds between its slices. It reports
// whether the query is known, and how long that goroutine was busy with it.
func (srv *ledgerServer) pageInSlices(ctx context.Context, q ledger.Query) (r ledger.Inspection, known bool, took time.Duration, err error) {
	// The coroutine runs only within next. After stop it touches the state no more.
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		r.Page, known = srv.state.PageInSlices(q, func() bool { return yield(struct{}{}) })
	})
	defer stop()

	for paused := true; paused && err == nil; {
		err = srv.ledger.Do(ctx, func() {
			now := time.Now()
			if _, paused = next(); !paused {
				r.Page.Now += max(now.Sub(srv.lastCut).Milliseconds(), 0)
				if zero := now.UnixMilli() - r.Page.Now; max(zero-srv.clockZero, srv.clockZero-zero) > 50 {
					srv.clockZero = zero // smaller jitter is ignored, so that unchanged times look unchanged
				}
				r.Zero = srv.clockZero
			}
			took += time.Since(now)
		})
	}
	return r, known, took, err
}

// sampleLoop lets the state measure how many entries per second its maps read from disk.
func (srv *ledgerServer) sampleLoop() {
	ctx, cancel := context.WithCancel(context.Background())
	srv.wg.Go(func() { <-srv.quit; cancel() })
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			_ = srv.ledger.Do(ctx, func() { srv.state.SampleReads(time.Now()) }) // fails only at the end
		case <-ctx.Done():
			return
		}
	}
}
