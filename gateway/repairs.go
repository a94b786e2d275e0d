package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// maxRepairsListed is how many runs the response to a repair names. A stream names all.
const maxRepairsListed = 1000

var errRightWithdrawn = errors.New("the rights have changed since the repair began: it needs the right to operate")

// repairReport is the response to a repair.
type repairReport struct {
	record.RepairSummary

	Error string            `json:"error,omitempty"` // why the repair is not complete
	Runs  []record.Repaired `json:"runs,omitempty"`  // those that were skipped or have failed; all in a dry run
}

// repairProgress is an event in the stream of a repair.
type repairProgress struct {
	record.RepairSummary

	Run record.Repaired `json:"run"`
}

// repairBackend is the part of a backend for the repairs of tasks and queues.
type repairBackend interface {
	repairTasks(ctx context.Context, of string, r executor.Repair, progress progressFunc) (record.RepairSummary, error)
	purgeQueue(ctx context.Context, name string, p shared.Purge, progress progressFunc) (record.RepairSummary, error)
}

type progressFunc = func(record.Repaired, record.RepairSummary)

// A repairJob is a request for a repair of runs, of tasks or of a queue.
type repairJob struct {
	reason  string
	dryRun  bool
	options string // for the audit, each after a comma
	which   string // for the audit, unless the query says what is selected

	run       func(context.Context, progressFunc) (record.RepairSummary, error)
	problemOf func(error) *problem // for a repair that has changed nothing
}

// repairRuns serves POST /v1/repairs/{action}. Its query is that of a list.
func (h *handler) repairRuns(w http.ResponseWriter, r *http.Request) {
	var p *problem
	spec := record.Repair{Action: record.RepairAction(r.PathValue("action"))}
	if spec.Query, _, p = parseRunQuery(r); p == nil {
		p = h.readObject(w, r, repairShape, map[string]any{
			"reason": &spec.Reason, "ids": &spec.IDs, "all": &spec.All, "how": &spec.How, "step": &spec.Step,
			"force": &spec.Force, "dry_run": &spec.DryRun,
		})
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	job := repairJob{reason: spec.Reason, dryRun: spec.DryRun, which: describeSelection(spec.IDs, spec.All, "all runs"), problemOf: problemOfSearch}
	if spec.Force {
		job.options += ", forced"
	}
	if spec.How != "" {
		job.options += ", " + string(spec.How)
	}
	job.run = func(ctx context.Context, progress progressFunc) (record.RepairSummary, error) {
		return h.backend.repair(ctx, spec, func(run record.Repaired, sum record.RepairSummary) {
			if spec.Action == record.RepairDelete && !spec.DryRun && run.Result == record.RepairDone {
				h.waitList.remove(run.ID)
			}
			progress(run, sum)
		})
	}
	h.serveRepair(w, r, &job)
}

const repairShape = `{"reason": WHY, "dry_run": BOOLEAN, …}`

// repairTasks serves POST /v1/executors/{name}/repairs/{action}.
func (h *handler) repairTasks(w http.ResponseWriter, r *http.Request) {
	spec, p := parseTaskRepair(r)
	if p == nil {
		p = h.readObject(w, r, repairShape, map[string]any{"reason": &spec.Reason, "ids": &spec.IDs, "all": &spec.All, "dry_run": &spec.DryRun})
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.serveRepair(w, r, &repairJob{
		reason: spec.Reason, dryRun: spec.DryRun, which: describeSelection(spec.IDs, spec.All, "all tasks"), problemOf: problemOfTask,
		run: func(ctx context.Context, progress progressFunc) (record.RepairSummary, error) {
			return h.backend.repairTasks(ctx, r.PathValue("name"), spec, progress)
		},
	})
}

// parseTaskRepair parses the path and the query of a repair of tasks.
func parseTaskRepair(r *http.Request) (spec executor.Repair, p *problem) {
	q, p := parseQuery(r, "state", "action", "key", "prefix", "since", "until")
	if p != nil {
		return spec, p
	}

	// Ignoring a value would select other tasks than the client means.
	for name, values := range q {
		if len(values) > 1 || values[0] == "" {
			return spec, badRequest(fmt.Sprintf("the parameter %s is empty, or is given twice", name))
		}
	}

	spec.Action = record.RepairAction(r.PathValue("action"))
	spec.Filter = executor.TaskFilter{State: q.Get("state"), Action: q.Get("action"), Key: q.Get("key"), Prefix: q.Get("prefix")}
	if spec.Since, p = momentParam(q, "since"); p == nil {
		spec.Until, p = momentParam(q, "until")
	}
	return spec, p
}

// purgeQueue serves POST /v1/queues/{name}/purge.
func (h *handler) purgeQueue(w http.ResponseWriter, r *http.Request) {
	var spec shared.Purge
	_, p := parseQuery(r)
	if p == nil {
		p = h.readObject(w, r, repairShape, map[string]any{"reason": &spec.Reason, "dry_run": &spec.DryRun})
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.serveRepair(w, r, &repairJob{
		reason: spec.Reason, dryRun: spec.DryRun, which: "all items", problemOf: problemOfSearch,
		run: func(ctx context.Context, progress progressFunc) (record.RepairSummary, error) {
			return h.backend.purgeQueue(ctx, r.PathValue("name"), spec, progress)
		},
	})
}

// serveRepair runs a repair, and responds with its report or a stream. The repair stops when its client disconnects,
// or loses its right.
func (h *handler) serveRepair(w http.ResponseWriter, r *http.Request, job *repairJob) {
	v := visitOf(r)
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	quality, named := acceptQuality(r.Header, eventStream)
	s, streams := stream{h: h, w: w, r: r}, named && quality > 0

	var report repairReport
	var mu sync.Mutex // guards s while the job runs

	// The search for what matches can be silent for longer than clients and proxies wait.
	stopBeating := func() {}
	if streams {
		stopBeating = s.startHeartbeat(&mu)
	}
	sum, err := job.run(ctx, func(run record.Repaired, sum record.RepairSummary) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case !h.stillMay(r, v, rights.Operate):
			cancel(errRightWithdrawn)
		case !streams:
			if len(report.Runs) < maxRepairsListed && (job.dryRun || run.Result != record.RepairDone) {
				report.Runs = append(report.Runs, run)
			}
		case s.aborted:
			cancel(nil)
		default:
			s.sendEvent("run", "", repairProgress{sum, run})
		}
	})
	stopBeating()

	v.reason = job.describe(r, sum)
	if err != nil && sum.Matched == 0 {
		p := problemOfVerb(err, job.problemOf)
		p.Outcome = "never ran"
		s.refuse(p)
		return
	}

	if report.RepairSummary = sum; err != nil {
		report.Error = err.Error()
	}
	if !streams {
		h.writeJSON(w, r, http.StatusOK, report)
		return
	}
	v.status = http.StatusOK
	s.sendEvent("end", "", report)
}

// describe returns the reason of a repair for the audit, with what its path does not say. The counts come
// first, because the audit cuts a long text.
func (job *repairJob) describe(r *http.Request, sum record.RepairSummary) string {
	text := fmt.Sprintf("%d of %d done, %d failed", sum.Done, sum.Matched, sum.Failed)
	if job.dryRun {
		text = fmt.Sprintf("dry run, %d match", sum.Matched)
	}

	query, _ := url.QueryUnescape(r.URL.RawQuery) // parseQuery has read it
	return fmt.Sprintf("%.200s (%s%s: %s)", job.reason, text, job.options, cmp.Or(job.which, query))
}

// describeSelection returns repairJob.which.
func describeSelection[ID ~string](ids []ID, all bool, ofAll string) string {
	switch {
	case len(ids) > 0:
		return fmt.Sprint(ids[:min(len(ids), 20)])
	case all:
		return ofAll
	}
	return ""
}

// problemOfVerb converts the error of an operator's request, which may name something that the cluster does not know.
func problemOfVerb(err error, otherwise func(error) *problem) *problem {
	if _, unknown := errors.AsType[repair.UnknownError](err); unknown {
		return refusal(http.StatusNotFound, "not-found", err.Error())
	}
	return otherwise(err)
}

func (b nodeBackend) repair(ctx context.Context, r record.Repair, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	return b.node.RepairRuns(ctx, r, progress)
}

func (b nodeBackend) repairTasks(ctx context.Context, of string, r executor.Repair, progress progressFunc) (record.RepairSummary, error) {
	return executor.Operate(b.node).Repair(ctx, of, r, progress)
}

func (b nodeBackend) purgeQueue(ctx context.Context, name string, p shared.Purge, progress progressFunc) (record.RepairSummary, error) {
	return shared.PurgeQueue(ctx, b.node, name, p, progress)
}
