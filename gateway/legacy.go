package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"
)

// raiseLegacy serves POST /, the protocol of the original DistGear. The status is always 200;
// the body says "success" or "fail".
func (h *handler) raiseLegacy(w http.ResponseWriter, r *http.Request) {
	body, p := h.readBody(w, r)
	if p == nil && !(json.Valid(body) && utf8.Valid(body)) { // valid JSON is passed on unchanged
		body, p = requiredJSON(body)
	}
	if p != nil {
		h.writeLegacyFailure(w, r, p.Detail)
		return
	}

	// Decode into a map to match names exactly: a struct would also accept "EVENT".
	var call map[string]json.RawMessage
	if err := json.Unmarshal(body, &call); err != nil || call == nil {
		h.writeLegacyFailure(w, r, `the body is not an object {"event": NAME, "parameters": ANY}`)
		return
	}
	var name string
	if err := json.Unmarshal(call["event"], &name); err != nil || name == "" {
		h.writeLegacyFailure(w, r, `"event" is not the name of an event`)
		return
	}
	in := call["parameters"]
	if in == nil {
		in = json.RawMessage("null")
	}

	f, err := h.raiseDetached(r, name, in, raiseOptions{strictness: refuseNone}) // the original checks no fields
	if err != nil {
		h.writeLegacyFailure(w, r, err.Error())
		return
	}
	w.Header().Set("Distgear-Run", headerValue(string(f.ID())))

	out, err := await(r.Context(), f, -1)
	switch {
	case errors.Is(err, errClientGone):
	case errors.Is(err, errStopping):
		h.writeLegacyFailure(w, r, fmt.Sprintf("%v; run %s continues", err, f.ID()))
	case err != nil:
		h.writeLegacyFailure(w, r, err.Error())
	default:
		h.writeJSON(w, r, http.StatusOK, legacyResponse{"success", out})
	}
}

type legacyResponse struct {
	Status string `json:"status"`
	Result any    `json:"result"`
}

func (h *handler) writeLegacyFailure(w http.ResponseWriter, r *http.Request, why string) {
	h.writeJSON(w, r, http.StatusOK, legacyResponse{"fail", why})
}
