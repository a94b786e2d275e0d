package gateway

import (
	"context"
	"errors"
	"iter"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// listValues serves GET /v1/objects/{name}/values.
func (h *handler) listValues(w http.ResponseWriter, r *http.Request) {
	q, p := parseQuery(r, "search", "after", "limit")
	limit := 0
	if p == nil {
		limit, p = limitParam(q)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	page, err := h.backend.values(r.Context(), r.PathValue("name"), q.Get("search"), q.Get("after"), limit)
	if err != nil {
		h.writeProblem(w, r, problemOfObject(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, page)
}

// watchMessages serves GET /v1/objects/{name}/messages.
func (h *handler) watchMessages(w http.ResponseWriter, r *http.Request) {
	if h.requireStream(w, r) {
		return
	}
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	s := stream{h: h, w: w, r: r, toProblem: problemOfObject}
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[shared.ValueInfo, error] {
		return h.backend.watchMessages(ctx, r.PathValue("name"))
	}
	pump(&s, watch, func(m shared.ValueInfo) {
		if m.Number == 0 { // the subscription is active
			s.open()
		} else {
			s.sendEvent("message", "", m)
		}
	})
}

// problemOfObject converts the error of a query about one shared object.
func problemOfObject(err error) *problem {
	switch {
	case errors.Is(err, shared.ErrNoObject), errors.Is(err, shared.ErrDestroyed):
		return refusal(http.StatusNotFound, "not-found", err.Error())
	case errors.Is(err, shared.ErrSlow), errors.Is(err, shared.ErrSessionLost):
		return refusal(http.StatusServiceUnavailable, "unavailable", err.Error())
	case errors.Is(err, distgear.ErrInvalid):
		return badRequest(err.Error())
	}
	return problemOfQuery(err)
}

func (b nodeBackend) values(ctx context.Context, object, search, after string, limit int) (shared.ValuePage, error) {
	return shared.SearchKeys(ctx, b.node, object, search, after, limit)
}

func (b nodeBackend) watchMessages(ctx context.Context, topic string) iter.Seq2[shared.ValueInfo, error] {
	return shared.Messages(ctx, b.node, topic)
}
