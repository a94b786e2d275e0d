package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/rights"
)

// A visit is the state of one authenticated request. Only the request's goroutine uses it.
type visit struct {
	client

	account *account // nil if the client has no limits

	// For the audit.
	reason string
	status int
}

type visitKey struct{}

// visitOf returns the visit of a request, which is blank before admit.
func visitOf(r *http.Request) *visit {
	if v, ok := r.Context().Value(visitKey{}).(*visit); ok {
		return v
	}
	return new(visit)
}

// listedName returns the client's name if it is from the rights file, and "" otherwise.
func (v *visit) listedName() string {
	if v.table == nil {
		return ""
	}
	return v.Name
}

// rightFor returns the right that a route needs, and reports whether programs use the route for
// their daily work. A signal needs Operate because it can stand for an approval, and a task
// because it can run any action.
func rightFor(pattern string) (right rights.Right, routine bool) {
	switch pattern {
	case "GET /v1/whoami", "GET /v1/openapi.json", "GET /healthz", "GET /readyz":
		return 0, true
	case "POST /v1/tickets":
		return rights.Look, true
	case "POST /{$}", "POST /v1/events/{name}":
		return rights.Raise, true
	case "POST /v1/runs/{id}/signal", "POST /v1/executors/{name}/tasks",
		"POST /v1/transactions", "POST /v1/spaces/{name}/entries", "POST /v1/spaces/{name}/take":
		return rights.Operate, true
	}

	if strings.HasPrefix(pattern, "GET ") {
		return rights.Look, true
	}
	return rights.Operate, false
}

// admit serves a request if the client's limits and rights allow it.
func (h *handler) admit(w http.ResponseWriter, r *http.Request, c client, pattern string) {
	v := &visit{client: c}
	ctx := context.WithValue(r.Context(), visitKey{}, v)
	if who := cmp.Or(v.listedName(), r.Header.Get("Distgear-By")); who != "" {
		ctx = audit.By(ctx, who)
	}
	r = r.WithContext(ctx)

	if c.table != nil {
		var p *problem
		size := h.bodyBound(r)
		if v.account, p = h.accounts.enter(c, size); p != nil {
			h.writeProblem(w, r, p)
			return
		}
		defer v.account.leave(size)
	}

	right, routine := rightFor(pattern)
	if changes := right > rights.Look; changes && (!routine || c.table != nil) {
		defer h.finishAudit(w, r, h.beginAudit(r))
	}
	if !c.May(right) {
		h.writeProblem(w, r, refusal(http.StatusForbidden, "no-right", fmt.Sprintf("the rights file does not allow %q to %s", c.Name, right.Names()[0])))
		return
	}
	h.mux.ServeHTTP(w, r)
}

// bodyBound returns the most bytes that readBody can return for a request.
func (h *handler) bodyBound(r *http.Request) int64 {
	if r.ContentLength < 0 || len(r.Header.Values("Content-Encoding")) > 0 {
		return h.cfg.MaxBody
	}
	return min(r.ContentLength, h.cfg.MaxBody)
}

// whoAmI serves GET /v1/whoami.
func (h *handler) whoAmI(w http.ResponseWriter, r *http.Request) {
	v := visitOf(r)
	h.writeJSON(w, r, http.StatusOK, map[string]any{"name": v.Name, "may": v.Rights.Names()})
}
