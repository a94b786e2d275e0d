package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// stateBackend is the part of a backend for the states of copies.
type stateBackend interface {
	askAboutState(ctx context.Context, q status.StateRequest) (status.StateAnswer, error)
}

// showState serves GET /v1/states/{name}.
func (h *handler) showState(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.ShowState, "limit", "path", "depth", "after", "names")
	if !seesValues(r) {
		q.Verb = status.ShowShape
	}
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Value)
	}
}

// listStateLocks serves GET /v1/states/{name}/locks.
func (h *handler) listStateLocks(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.StateLocks, "limit")
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Locks)
	}
}

// listStateCopies serves GET /v1/states/{name}/copies.
func (h *handler) listStateCopies(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.ListCopies)
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Copies)
	}
}

// dropState serves POST /v1/states/{name}/drop.
func (h *handler) dropState(w http.ResponseWriter, r *http.Request) {
	_, p := h.readReason(w, r, true)
	if answer, ok := h.askAboutState(w, r, status.StateRequest{Verb: status.DropState, Name: r.PathValue("name")}, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Dropped)
	}
}

// handOverState serves POST /v1/states/{name}/handover.
func (h *handler) handOverState(w http.ResponseWriter, r *http.Request) {
	_, p := h.readReason(w, r, true)
	if answer, ok := h.askAboutState(w, r, status.StateRequest{Verb: status.HandOver, Name: r.PathValue("name")}, p); ok {
		h.writeJSON(w, r, http.StatusAccepted, answer.HandsOver)
	}
}

func parseStateRequest(r *http.Request, verb string, parameters ...string) (q status.StateRequest, p *problem) {
	values, p := parseQuery(r, parameters...)
	if p != nil {
		return q, p
	}

	depth, err := strconv.Atoi(cmp.Or(values.Get("depth"), "0"))
	if err != nil || depth < 0 {
		return q, badRequest("depth=" + values.Get("depth") + " is not a number of levels")
	}
	q = status.StateRequest{Verb: verb, Name: r.PathValue("name"), Path: values.Get("path"), After: values.Get("after"), Depth: depth}
	names := cmp.Or(values.Get("names"), "stored")
	if q.NewNames = names == "new"; !q.NewNames && names != "stored" {
		return q, badRequest("names is neither stored nor new")
	}
	q.Limit, p = limitParam(values)
	return q, p
}

// askAboutState returns the hub's answer. It responds itself, and reports false, if the request has the problem p or fails.
func (h *handler) askAboutState(w http.ResponseWriter, r *http.Request, q status.StateRequest, p *problem) (answer status.StateAnswer, ok bool) {
	if p == nil {
		var err error
		if answer, err = h.backend.askAboutState(r.Context(), q); err == nil {
			return answer, true
		}
		p = problemOfState(err, q.Verb)
	}
	h.writeProblem(w, r, p)
	return answer, false
}

func problemOfState(err error, verb string) *problem {
	if failure, ok := errors.AsType[*status.StateError](err); ok {
		switch failure.Cause {
		case status.BadRequest:
			return badRequest(failure.Text)
		case status.Forbidden:
			return refusal(http.StatusForbidden, "no-right", failure.Text)
		case status.NotFound:
			return refusal(http.StatusNotFound, "not-found", failure.Text)
		case status.Conflict:
			return refusal(http.StatusConflict, "conflict", failure.Text)
		case status.Unavailable:
			return refusal(http.StatusServiceUnavailable, "unavailable", failure.Text)
		}
	}

	var title string
	switch verb {
	case status.DropState:
		title = "It is unknown whether the state was dropped"
	case status.SetValue, status.DeleteValue:
		title = "It is unknown whether the value was changed"
	case status.HandOver:
		title = "It is unknown whether the role was handed over"
	default:
		return problemOfQuery(err)
	}
	return &problem{Status: http.StatusGatewayTimeout, slug: "outcome-unknown", Title: title, Detail: err.Error(), Outcome: "unknown"}
}

func (b nodeBackend) askAboutState(ctx context.Context, q status.StateRequest) (answer status.StateAnswer, err error) {
	node := nodeapi.Of(b.node)
	if node.Ledger.Alone() {
		return answerWithoutStates(q, "the gateway's node has no hub, and so no states")
	}

	if err = node.AskHub(ctx, ledger.KindState, q, &answer); answer.Error != nil {
		return answer, answer.Error
	}
	return answer, err
}

func answerWithoutStates(q status.StateRequest, why string) (status.StateAnswer, error) {
	if q.Verb == status.ListStates {
		return status.StateAnswer{List: &status.StateList{States: []status.State{}}}, nil
	}
	if q.Verb == status.ListAllCopies {
		return status.StateAnswer{AllCopies: &status.AllCopies{States: []status.StateCopies{}}}, nil
	}
	return status.StateAnswer{}, &status.StateError{Cause: status.NotFound, Text: why}
}
