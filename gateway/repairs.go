package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/record"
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

// repairRuns serves POST /v1/repairs/{action}. The repair stops when its client disconnects, or loses its right.
func (h *handler) repairRuns(w http.ResponseWriter, r *http.Request) {
	repair, p := h.readRepair(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	v := visitOf(r)
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	quality, named := acceptQuality(r.Header, eventStream)
	s, streams := stream{h: h, w: w, r: r}, named && quality > 0

	var report repairReport
	sum, err := h.backend.repair(ctx, repair, func(run record.Repaired, sum record.RepairSummary) {
		switch {
		case !h.stillMay(r, v, rights.Operate):
			cancel(errRightWithdrawn)
		case !streams:
			if len(report.Runs) < maxRepairsListed && (repair.DryRun || run.Result != record.RepairDone) {
				report.Runs = append(report.Runs, run)
			}
		case s.aborted:
			cancel(nil)
		default:
			s.sendEvent("run", "", repairProgress{sum, run})
		}
	})

	v.reason = describeRepair(r, &repair, sum)
	if err != nil && sum.Matched == 0 {
		p := problemOfSearch(err)
		p.Outcome = "never ran"
		h.writeProblem(w, r, p)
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

// readRepair reads a repair: its query from the parameters, as for a list, and the rest from the body.
func (h *handler) readRepair(w http.ResponseWriter, r *http.Request) (repair record.Repair, p *problem) {
	repair.Action = record.RepairAction(r.PathValue("action"))
	if repair.Query, _, p = parseRunQuery(r); p != nil {
		return repair, p
	}
	p = h.readObject(w, r, `{"reason": WHY, "dry_run": BOOLEAN, …}`, map[string]any{
		"reason": &repair.Reason, "ids": &repair.IDs, "all": &repair.All, "how": &repair.How, "step": &repair.Step,
		"force": &repair.Force, "dry_run": &repair.DryRun,
	})
	return repair, p
}

// describeRepair returns the reason of a repair for the audit, with what its path does not say. The counts come
// first, because the audit cuts a long text.
func describeRepair(r *http.Request, repair *record.Repair, sum record.RepairSummary) string {
	text := fmt.Sprintf("%d of %d done, %d failed", sum.Done, sum.Matched, sum.Failed)
	if repair.DryRun {
		text = fmt.Sprintf("dry run, %d match", sum.Matched)
	}
	if repair.Force {
		text += ", forced"
	}
	if repair.How != "" {
		text += ", " + string(repair.How)
	}

	which, _ := url.QueryUnescape(r.URL.RawQuery) // parseRunQuery has read it
	switch {
	case len(repair.IDs) > 0:
		which = fmt.Sprint(repair.IDs[:min(len(repair.IDs), 20)])
	case repair.All:
		which = "all runs"
	}
	return fmt.Sprintf("%.200s (%s: %s)", repair.Reason, text, which)
}

func (b nodeBackend) repair(ctx context.Context, r record.Repair, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	return b.node.RepairRuns(ctx, r, progress)
}
