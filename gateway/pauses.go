package gateway

import (
	"context"
	"fmt"
	"net/http"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/record"
)

// pauseBackend is the part of a backend for pauses.
type pauseBackend interface {
	pauses(ctx context.Context) ([]record.Pause, error)
	changePause(ctx context.Context, verb string, r record.PauseRequest) (record.PauseResult, error)
}

// viewOfPauses leaves out keys and reasons.
func viewOfPauses() *view { return &view{members: "pauses detail event action by since waiting"} }

// listPauses serves GET /v1/pauses.
func (h *handler) listPauses(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	pauses, err := h.backend.pauses(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfQuery(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string]any{"pauses": append([]record.Pause{}, pauses...)})
}

// changePause returns the handler of POST /v1/pauses for verbPause, and of POST /v1/pauses/resume for verbResume.
func (h *handler) changePause(verb string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req record.PauseRequest
		_, p := parseQuery(r)
		if p == nil {
			p = h.readObject(w, r, `{"event": NAME, "action": NAME, "key": KEY, "reason": WHY, …}`, map[string]any{
				"event": &req.Event, "action": &req.Action, "key": &req.Key, "reason": &req.Reason, "force": &req.Force, "dry_run": &req.DryRun,
			})
		}
		if p != nil {
			h.writeProblem(w, r, p)
			return
		}

		details := runlog.PauseTarget(req.PauseTarget).String()
		if req.Force {
			details = "forced: " + details
		}
		if req.DryRun {
			details = "dry run: " + details
		}
		visitOf(r).reason = fmt.Sprintf("%.200s (%s)", req.Reason, details)

		result, err := h.backend.changePause(r.Context(), verb, req)
		if err != nil {
			h.writeProblem(w, r, problemOfVerb(err, problemOfTask))
			return
		}
		h.writeJSON(w, r, http.StatusOK, result)
	}
}

func (b nodeBackend) pauses(ctx context.Context) ([]record.Pause, error) { return b.node.Pauses(ctx) }

func (b nodeBackend) changePause(ctx context.Context, verb string, r record.PauseRequest) (record.PauseResult, error) {
	if verb == verbPause {
		return b.node.Pause(ctx, r)
	}
	return b.node.Resume(ctx, r)
}
