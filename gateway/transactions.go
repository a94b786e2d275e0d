package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

// commitTransaction serves POST /v1/transactions.
func (h *handler) commitTransaction(w http.ResponseWriter, r *http.Request) {
	var body []byte
	_, p := parseQuery(r)
	if p == nil {
		body, p = h.readBody(w, r)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	results, err := h.backend.commit(r.Context(), body)
	if err != nil {
		h.writeProblem(w, r, problemOfChange(err))
		return
	}
	h.writeBody(w, r, http.StatusOK, results)
}

// problemOfChange converts the error of a request that changes shared objects.
func problemOfChange(err error) *problem {
	var p *problem
	switch is := func(target error) bool { return errors.Is(err, target) }; {
	case is(errStopping), is(context.Canceled): // if the client cancelled, it does not read the response
		p = &problem{Status: http.StatusServiceUnavailable, slug: "stopping", Detail: err.Error(), Outcome: "unknown"}
	case is(distgear.ErrUnknown):
		p = &problem{Status: http.StatusGatewayTimeout, slug: "outcome-unknown", Title: "It is unknown whether the change was made", Detail: err.Error(), Outcome: "unknown"}
	case is(shared.ErrConflict):
		p = refusal(http.StatusConflict, "conflict", err.Error())
		p.Title = "A step of the transaction does not hold; nothing was changed"
	case is(shared.ErrMismatch):
		p = refusal(http.StatusConflict, "conflict", err.Error())
		p.Title = "The name belongs to another kind of object"
	default:
		p = problemOfObject(err)
	}

	if failed, ok := errors.AsType[*shared.StepError](err); ok {
		p.Step = failed.Step
	}
	return p
}

func (b nodeBackend) commit(ctx context.Context, transaction []byte) (json.RawMessage, error) {
	return shared.CommitJSON(ctx, b.node, transaction)
}
