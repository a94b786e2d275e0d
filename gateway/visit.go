package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/net/fault"
)

// A visit is the state of one authenticated request. Only the request's goroutine uses it.
type visit struct {
	client

	account *account // nil if the client has no limits
	route   route
	view    *view // nil unless values must be left out for this client

	// For the audit.
	reason  string
	subject string
	status  int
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

// admit serves a request if the client's limits and rights allow it.
func (h *handler) admit(w http.ResponseWriter, r *http.Request, c client, route route) {
	v := &visit{client: c, route: route}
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

	if route.audit == auditedAsChange && (!route.isRoutine || c.table != nil) {
		defer h.finishAudit(w, r, h.beginAudit(r))
	}
	if !c.May(route.right) {
		h.writeProblem(w, r, refusal(http.StatusForbidden, "no-right", explainRefusal(c.Name, route.right)))
		return
	}

	if route.view != nil && !c.May(rights.Look) {
		v.view, r = route.view, r.WithContext(fault.Withholding(ctx))
		w.Header().Set(withheldHeader, "values")
		if p := v.view.checkQuery(r); p != nil {
			h.writeProblem(w, r, p)
			return
		}
	}
	h.auditRead(r)
	h.mux.ServeHTTP(w, r)
}

func explainRefusal(name string, right rights.Right) string {
	action := right.Names()[0]
	switch right {
	case rights.Metrics:
		action = "read metrics"
	case rights.Observe:
		action = "look or observe"
	default:
	}
	return fmt.Sprintf("the rights file does not allow %q to %s", name, action)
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
