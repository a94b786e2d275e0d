package gateway

import (
	"context"
	"iter"
	"net/http"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/record"
)

// listMembers serves GET /v1/members.
func (h *handler) listMembers(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	if wantsStream(r) {
		h.watchMembers(w, r)
		return
	}

	list := struct {
		Members []cluster.Member `json:"members"`
	}{[]cluster.Member{}}
	for m, err := range h.backend.members(r.Context()) {
		if err != nil {
			h.writeProblem(w, r, problemOfRun(err, ""))
			return
		}
		list.Members = append(list.Members, m)
	}
	h.writeJSON(w, r, http.StatusOK, list)
}

// watchMembers serves GET /v1/members as a stream.
func (h *handler) watchMembers(w http.ResponseWriter, r *http.Request) {
	s := stream{h: h, w: w, r: r}
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[cluster.Member, error] {
		return h.backend.watchMembers(ctx)
	}
	pump(&s, watch, func(m cluster.Member) { s.sendEvent("member", "", m) })
}
