package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/record"
)

type scheduleList struct {
	Schedules []schedules.Info `json:"schedules"`
	More      bool             `json:"more,omitempty"`
}

type changedSchedule struct {
	Executor string `json:"executor,omitempty"`
	Schedule string `json:"schedule"`
	State    string `json:"state"` // "paused", "on" or "removed"
}

func scheduleName(r *http.Request) schedules.Name {
	return schedules.Name{Executor: r.PathValue("name"), Schedule: r.PathValue("schedule")}
}

// findSchedule serves GET /v1/schedules/{schedule} and its counterpart under
// /v1/executors/{name}.
func (h *handler) findSchedule(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	s, err := h.backend.findSchedule(r.Context(), scheduleName(r))
	if err != nil {
		h.writeProblem(w, r, problemOfTask(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, s)
}

// changeSchedule returns the handler that applies verb to a schedule: DELETE on the schedule's
// path for Remove, and POST to PATH/VERB for the other verbs.
func (h *handler) changeSchedule(verb schedules.Verb) http.HandlerFunc {
	state := map[schedules.Verb]string{schedules.Pause: "paused", schedules.Resume: "on", schedules.Remove: "removed"}[verb]
	return func(w http.ResponseWriter, r *http.Request) {
		if _, p := h.readReason(w, r, false); p != nil {
			h.writeProblem(w, r, p)
			return
		}

		name := scheduleName(r)
		id, err := h.backend.changeSchedule(r.Context(), verb, name)
		switch {
		case errors.Is(err, distgear.ErrConflict):
			p := problemOfTask(err)
			p.Title = "The schedule is blocked"
			h.writeProblem(w, r, p)
		case err != nil:
			h.writeProblem(w, r, problemOfTask(err))
		case verb != schedules.Run:
			h.writeJSON(w, r, http.StatusOK, changedSchedule{name.Executor, name.Schedule, state})
		case name.Executor == "":
			h.writeRunAccepted(w, r, record.RunID(id))
		default:
			h.writeTaskAccepted(w, r, name.Executor, executor.TaskID(id))
		}
	}
}

func (b nodeBackend) findSchedule(ctx context.Context, name schedules.Name) (schedules.Info, error) {
	return schedules.Find(ctx, b.node, name)
}

func (b nodeBackend) changeSchedule(ctx context.Context, verb schedules.Verb, name schedules.Name) (id string, err error) {
	return schedules.Do(ctx, b.node, verb, name)
}
