package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// getRecording serves GET /v1/runs/{id}/recording.
func (h *handler) getRecording(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	recording, err := h.backend.recordJournal(r.Context(), id)
	if errors.Is(err, distgear.ErrNoRun) {
		if rec, e := h.backend.find(r.Context(), id); e == nil && !rec.Durable {
			err = errNotDurable
		}
	}
	if err != nil {
		h.writeProblem(w, r, problemOfRun(err, id))
		return
	}
	h.writeJSON(w, r, http.StatusOK, recording)
}

func (b nodeBackend) recordJournal(ctx context.Context, id record.RunID) (*durable.Recording, error) {
	return durable.ClientOf(nodeapi.Of(b.node)).Record(ctx, id)
}
