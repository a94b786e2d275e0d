package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/membership"
)

// editTimeout outlasts the hub's attempts to pause the copies.
const editTimeout = 25 * time.Second

// setInState serves POST /v1/states/{name}/set.
func (h *handler) setInState(w http.ResponseWriter, r *http.Request) {
	h.editState(w, r, status.SetValue)
}

// deleteInState serves POST /v1/states/{name}/delete.
func (h *handler) deleteInState(w http.ResponseWriter, r *http.Request) {
	h.editState(w, r, status.DeleteValue)
}

func (h *handler) editState(w http.ResponseWriter, r *http.Request, verb string) {
	var edited *status.EditedValue
	q, p := h.readEdit(w, r, verb)
	if p == nil {
		edited, p = h.rehearseAndEdit(r, q)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	h.writeJSON(w, r, http.StatusOK, edited)
}

func (h *handler) readEdit(w http.ResponseWriter, r *http.Request, verb string) (status.StateRequest, *problem) {
	var value, condition json.RawMessage
	q := status.StateRequest{Verb: verb, Name: r.PathValue("name"), Edit: new(status.StateEdit)}
	fields := map[string]any{"path": &q.Path, "if": &condition, "dry_run": &q.Edit.DryRun, "despite": &q.Edit.Despite, "reason": new(string)}
	shape := `{"path": PATH}`
	if verb == status.SetValue {
		fields["value"], shape = &value, `{"path": PATH, "value": VALUE}`
	}

	p := h.readArguments(w, r, shape, fields)
	switch q.Edit.Value, q.Edit.If = value, condition; {
	case p != nil:
	case q.Path == "" || verb == status.SetValue && len(value) == 0:
		p = badRequest("the body is not an object " + shape)
	case max(len(value), len(condition)) > status.LongestEditValue:
		p = badRequest(fmt.Sprintf("the value has more than %d KiB; set it in parts", status.LongestEditValue>>10))
	}
	return q, p
}

func (h *handler) rehearseAndEdit(r *http.Request, q status.StateRequest) (*status.EditedValue, *problem) {
	answer, err := h.backend.askAboutState(r.Context(), q)
	if err != nil {
		return nil, problemOfState(err, status.ShowState) // the rehearsal only reads
	}

	// The audit gets no value, and only a path that the hub has followed: any other might lead into a hidden field.
	if visitOf(r).subject = answer.Edited.Path; q.Edit.DryRun {
		visitOf(r).subject = "dry run: " + answer.Edited.Path
		return answer.Edited, nil
	}
	if q.Edit.Ticket = answer.Ticket; q.Edit.Ticket == "" {
		return nil, problemOfState(errors.New("the hub has given no ticket"), status.ShowState)
	}

	if answer, err = h.backend.askAboutState(membership.WithPatience(r.Context(), editTimeout), q); err != nil {
		return nil, problemOfState(err, q.Verb)
	}
	return answer.Edited, nil
}
