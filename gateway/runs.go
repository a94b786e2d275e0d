package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

const (
	defaultLimit = 100   // items in a list if the request sets no limit
	maxLimit     = 10000 // the largest limit that a request may set

	// maxSearched is how many runs a search looks at. The hub may have millions, it cannot search them for
	// words, and the console repeats its search every few seconds.
	maxSearched = 20000
)

type runList struct {
	Runs    []record.Run `json:"runs"`
	More    bool         `json:"more,omitempty"`
	Partial bool         `json:"partial,omitempty"` // the search has not looked at all runs
	Next    string       `json:"next,omitempty"`    // the "after" parameter for the next page
}

// listRuns serves GET /v1/runs.
func (h *handler) listRuns(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	query, q, p := parseRunQuery(r, "search", "after", "limit")
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	limit, p := limitParam(q)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	fetch := func(ctx context.Context) (any, error) {
		return h.selectRuns(ctx, query, q.Get("search"), q.Get("after"), limit, seesValues(r))
	}

	if wantsStream(r) {
		h.poll(w, r, "runs", problemOfSearch, fetch)
		return
	}

	list, err := fetch(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfSearch(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, list)
}

// selectRuns returns the newest runs after a cursor that match a query and have the words of search.
func (h *handler) selectRuns(ctx context.Context, query record.Query, search, after string, limit int, inErrors bool) (runList, error) {
	list, searched := runList{Runs: []record.Run{}}, 0
	add := func(rec record.Run) {
		rec.Input, rec.Result, rec.Plans, rec.Untaken = nil, nil, nil, nil // too large for a list of up to maxLimit runs
		list.Runs = append(list.Runs, rec)
	}

	var passed func() string // returns the cursor after the runs that this page has dealt with
	err := h.backend.runs(ctx, query, after, func(rec record.Run, next func() string) bool {
		searched++
		wanted := mentions(&rec, search, inErrors)
		list.Partial = searched > maxSearched
		list.More = !list.Partial && wanted && len(list.Runs) == limit
		if list.Partial || list.More {
			list.Next = passed()
			return false
		}

		if passed = next; wanted {
			add(rec)
		}
		return true
	})
	if err != nil {
		return list, err
	}

	// Durable runs come in the order of their raises, and a record may have a later start.
	slices.SortStableFunc(list.Runs, func(a, b record.Run) int { return b.Started.Compare(a.Started) })

	// The first page finds a whole ID however old its run is.
	id := record.RunID(strings.TrimSpace(search))
	if !list.Partial || after != "" || len(list.Runs) == limit || slices.ContainsFunc(list.Runs, func(rec record.Run) bool { return rec.ID == id }) {
		return list, nil
	}
	rec, err := h.backend.find(ctx, id)
	if err == nil && query.Matches(&rec) {
		add(rec)
	}
	return list, nil
}

// mentions reports whether each word of search is in the ID, event or node of a run, or with inError
// in its error, ignoring case.
func mentions(rec *record.Run, search string, inError bool) bool {
	if search == "" {
		return true
	}

	text := strings.ToLower(string(rec.ID) + " " + rec.Event + " " + string(rec.Node))
	if inError {
		text += " " + strings.ToLower(rec.Error)
	}
	for word := range strings.FieldsSeq(strings.ToLower(search)) {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

// findRun serves GET /v1/runs/{id}.
func (h *handler) findRun(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	if wantsStream(r) {
		h.watchRun(w, r)
		return
	}
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	rec, err := h.lookupRun(r.Context(), id)
	if err != nil {
		h.writeProblem(w, r, problemOfRun(err, id))
		return
	}
	h.writeJSON(w, r, http.StatusOK, rec)
}

// cancelRun serves POST /v1/runs/{id}/cancel.
func (h *handler) cancelRun(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}
	if _, p := h.readBody(w, r); p != nil { // the body is ignored, but some clients send {}
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	if rec, err := h.lookupRun(r.Context(), id); err == nil && rec.State.Final() {
		p := refusal(http.StatusConflict, "conflict", fmt.Sprintf("run %s has ended already: it is %s", id, rec.State))
		p.Run = id
		h.writeProblem(w, r, p)
		return
	}

	h.writeRunOpResult(w, r, id, h.backend.cancel(r.Context(), id))
}

// writeRunOpResult responds to an operation on a run: with 202 if err is nil, and with a
// problem otherwise.
func (h *handler) writeRunOpResult(w http.ResponseWriter, r *http.Request, id record.RunID, err error) {
	if err == nil {
		h.writeRunAccepted(w, r, id)
		return
	}

	p := problemOfRun(err, id)
	if errors.Is(err, distgear.ErrNoRun) && h.waitList.get(id) != nil {
		p = refusal(http.StatusConflict, "conflict", "the run has not begun, so no node can be notified")
		p.Run = id
	}
	h.writeProblem(w, r, p)
}

// resolveUndo serves POST /v1/runs/{id}/undo/{step}.
func (h *handler) resolveUndo(w http.ResponseWriter, r *http.Request) {
	how, reason, p := h.readUndoDecision(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	if err := h.backend.resolve(r.Context(), id, r.PathValue("step"), how, reason); err != nil {
		h.writeProblem(w, r, problemOfRun(err, id))
		return
	}
	h.writeRunAccepted(w, r, id)
}

// readUndoDecision reads an operator's decision about a stuck undo from the request body.
func (h *handler) readUndoDecision(w http.ResponseWriter, r *http.Request) (how record.Resolution, reason string, p *problem) {
	var word string
	if p := h.readArguments(w, r, `{"how": …, "reason": …}`, map[string]any{"how": &word, "reason": &reason}); p != nil {
		return how, "", p
	}

	switch word {
	case "retry":
		return record.Retry, reason, nil
	case "skip":
		how = record.Skip
	case "done":
		how = record.MarkDone
	default:
		return how, "", badRequest(fmt.Sprintf(`how is %q, and not "retry", "skip" or "done"`, word))
	}

	if reason == "" {
		return how, "", badRequest(word + " needs a reason, which the run's record keeps")
	}
	return how, reason, nil
}

// watchRun serves GET /v1/runs/{id}/events.
func (h *handler) watchRun(w http.ResponseWriter, r *http.Request) {
	if h.requireStream(w, r) {
		return
	}
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	last := r.Header.Get("Last-Event-ID")
	if last == endEventID {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	seen, err := strconv.ParseUint(last, 10, 64)
	resumed := err == nil

	s := stream{h: h, w: w, r: r, run: id}
	var state record.RunState
	pump(&s, h.followRun, func(rec record.Run) {
		state = rec.State
		if !resumed || rec.Version > seen {
			s.sendEvent("run", strconv.FormatUint(rec.Version, 10), rec)
		} else {
			s.open() // the client has seen this version: send only the header
		}
	})

	if s.completed() {
		s.sendEvent("end", endEventID, struct {
			ID    record.RunID    `json:"id"`
			State record.RunState `json:"state"`
		}{id, state})
	}
}
