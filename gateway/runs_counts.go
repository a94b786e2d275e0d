package gateway

import (
	"context"
	"net/http"

	"github.com/distgear/distgear/internal/node/nodeapi"
)

// countRuns serves GET /v1/run-counts.
func (h *handler) countRuns(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	counts, err := h.backend.countRuns(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfSearch(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, counts)
}

func (b nodeBackend) countRuns(ctx context.Context) (nodeapi.RunCounts, error) {
	return nodeapi.Of(b.node).CountRuns(ctx)
}
