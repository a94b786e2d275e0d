package gateway

// This file has the routes with which operators browse a state, and the list of all copies.

import (
	"cmp"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/ledger/status"
)

// These views are empty but for the parameters, because the hub leaves out keys and values.
func viewOfTrees() *view { return &view{parameters: "path limit after"} }
func viewOfSizes() *view { return &view{parameters: "path limit after exact"} }

// showStateTree serves GET /v1/states/{name}/tree.
func (h *handler) showStateTree(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.ShowTree, "limit", "path", "after")
	q.OnlyShape = !seesValues(r)
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Tree)
	}
}

// searchState serves GET /v1/states/{name}/search.
func (h *handler) searchState(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.SearchState, "limit", "path", "after", "text")
	if q.Text = r.URL.Query().Get("text"); p == nil && !isSearchable(q.Text) {
		p = badRequest("a search needs a text in UTF-8 of 1 to " + strconv.Itoa(status.LongestSearch) + " bytes")
	}
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Matches)
	}
}

// isSearchable refuses what is not UTF-8, which JSON would change on its way to the hub.
func isSearchable(text string) bool {
	return text != "" && len(text) <= status.LongestSearch && utf8.ValidString(text)
}

// showStateSizes serves GET /v1/states/{name}/sizes.
func (h *handler) showStateSizes(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.SampleSizes, "limit", "path", "after", "exact")
	q.OnlyShape = !seesValues(r)

	switch isExact, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("exact"), "false")); {
	case err != nil:
		p = cmp.Or(p, badRequest("exact is neither true nor false"))
	case isExact:
		q.Verb = status.CountSizes
	case q.After != "":
		p = cmp.Or(p, badRequest("only a request with exact=true has a cursor"))
	}
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.Sizes)
	}
}

// listAllCopies serves GET /v1/copies.
func (h *handler) listAllCopies(w http.ResponseWriter, r *http.Request) {
	q, p := parseStateRequest(r, status.ListAllCopies, "limit", "prefix")
	q.Name = r.URL.Query().Get("prefix")
	if answer, ok := h.askAboutState(w, r, q, p); ok {
		h.writeJSON(w, r, http.StatusOK, answer.AllCopies)
	}
}
