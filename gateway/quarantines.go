package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/distgear/distgear/shared"
)

// quarantineBackend is the part of a backend for the hub's quarantines.
type quarantineBackend interface {
	quarantines(ctx context.Context, limit int) (quarantineList, error)
	liftQuarantine(ctx context.Context, id uint64) error
}

type quarantineList struct {
	Quarantines []shared.QuarantineInfo `json:"quarantines"`
	More        bool                    `json:"more,omitempty"`
}

// listQuarantines serves GET /v1/quarantines.
func (h *handler) listQuarantines(w http.ResponseWriter, r *http.Request) {
	q, p := parseQuery(r, "limit")
	var limit int
	if p == nil {
		limit, p = limitParam(q)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	list, err := h.backend.quarantines(r.Context(), limit)
	if err != nil {
		h.writeProblem(w, r, problemOfQuery(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, list)
}

// liftQuarantine serves POST /v1/quarantines/{id}/lift.
func (h *handler) liftQuarantine(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, false); p != nil {
		h.writeProblem(w, r, p)
		return
	}
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		h.writeProblem(w, r, refusal(http.StatusBadRequest, "bad-request", fmt.Sprintf("the ID of a quarantine is a number, not %.100q", r.PathValue("id"))))
		return
	}

	switch err := h.backend.liftQuarantine(r.Context(), id); {
	case errors.Is(err, shared.ErrNoQuarantine):
		h.writeProblem(w, r, refusal(http.StatusNotFound, "not-found", fmt.Sprintf("there is no quarantine %d; `distgear quarantine` lists them", id)))
	case err != nil:
		h.writeProblem(w, r, &problem{
			Status: http.StatusGatewayTimeout, slug: "outcome-unknown", Title: "It is unknown whether the quarantine was lifted", Detail: err.Error(), Outcome: "unknown",
		})
	default:
		h.writeJSON(w, r, http.StatusOK, map[string]uint64{"lifted": id})
	}
}

func (b nodeBackend) quarantines(ctx context.Context, limit int) (list quarantineList, err error) {
	list.Quarantines, list.More, err = collectUpTo(shared.Quarantines(ctx, b.node), limit)
	return list, err
}

func (b nodeBackend) liftQuarantine(ctx context.Context, id uint64) error {
	return shared.LiftQuarantine(ctx, b.node, id)
}
