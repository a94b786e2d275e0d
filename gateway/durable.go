package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/record"
)

// journalResponse is the journal of a durable run, as sent to clients.
type journalResponse struct {
	Run     record.RunID    `json:"run"`
	State   record.RunState `json:"state"`
	Entries []record.Entry  `json:"entries"`
}

// getJournal serves GET /v1/runs/{id}/journal.
func (h *handler) getJournal(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	if wantsStream(r) {
		h.watchJournal(w, r, id)
		return
	}

	rec, err := h.lookupRun(r.Context(), id)
	if err == nil && !rec.Durable {
		err = errNotDurable
	}
	if err != nil {
		h.writeProblem(w, r, problemOfRun(err, id))
		return
	}

	j := journalResponse{id, rec.State, rec.Journal}
	if j.Entries == nil {
		j.Entries = []record.Entry{}
	}
	h.writeJSON(w, r, http.StatusOK, j)
}

// errNotDurable refuses a request that needs a durable run, such as for its journal or a signal.
var errNotDurable = fmt.Errorf("%w: the run's event is not durable (Event.Durable), so nothing is kept of the run but its record", distgear.ErrInvalid)

// watchJournal streams the journal of a run. It sends each entry once.
func (h *handler) watchJournal(w http.ResponseWriter, r *http.Request, id record.RunID) {
	if r.Header.Get("Last-Event-ID") == endEventID {
		w.WriteHeader(http.StatusNoContent)
		return
	}

	watch := func(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
		return func(yield func(record.Run, error) bool) {
			for rec, err := range h.followRun(ctx, id) {
				if err == nil && !rec.Durable && rec.State != record.Waiting { // unknown until the run begins
					err = errNotDurable
				}
				if !yield(rec, err) || err != nil {
					return
				}
			}
		}
	}

	s := stream{h: h, w: w, r: r, run: id}
	var state record.RunState
	var t journalTail
	var last statusEvent
	pump(&s, watch, func(rec record.Run) {
		state = rec.State
		s.open()
		if rec.Round != last.Round {
			t = journalTail{}
		}
		if rec.Round != last.Round || !bytes.Equal(rec.Status, last.Status) {
			last = statusEvent{rec.Round, rec.Status}
			s.sendEvent("status", "", last)
		}
		for _, e := range t.newEntries(rec.Journal) {
			s.sendEvent("entry", "", e)
		}
	})

	if s.completed() {
		s.sendEvent("end", endEventID, struct {
			ID    record.RunID    `json:"id"`
			State record.RunState `json:"state"`
		}{id, state})
	}
}

// writeDurableOpResult is writeRunOpResult for operations that only durable runs support. It
// distinguishes a run that is not durable from one that does not exist.
func (h *handler) writeDurableOpResult(w http.ResponseWriter, r *http.Request, id record.RunID, err error) {
	if errors.Is(err, distgear.ErrNoRun) {
		if rec, e := h.backend.find(r.Context(), id); e == nil && !rec.Durable {
			err = errNotDurable
		}
	}
	h.writeRunOpResult(w, r, id, err)
}

// approveRun serves POST /v1/runs/{id}/approve.
func (h *handler) approveRun(w http.ResponseWriter, r *http.Request) {
	var name string
	var a record.Approval
	var approved *bool
	p := h.readArguments(w, r, `{"name": NAME, "approved": BOOLEAN, "by": WHO, "reason": WHY, "request": NUMBER}`,
		map[string]any{"name": &name, "request": &a.Request, "approved": &approved, "by": &a.By, "reason": &a.Reason})
	switch {
	case p != nil:
	case name == "":
		p = badRequest(`"name" is not the name of what is decided about`)
	case approved == nil:
		p = badRequest(`"approved" is neither true nor false`)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	a.Approved, a.By = *approved, cmp.Or(visitOf(r).listedName(), a.By, audit.Who(r.Context()))
	id := record.RunID(r.PathValue("id"))
	h.writeDurableOpResult(w, r, id, h.backend.approve(r.Context(), id, name, a))
}

// forkRun serves POST /v1/runs/{id}/fork.
func (h *handler) forkRun(w http.ResponseWriter, r *http.Request) {
	var from, as string
	var in json.RawMessage
	p := h.readArguments(w, r, `{"from": STEP, "input": ANY, "id": ID}`, map[string]any{"from": &from, "input": &in, "id": &as})
	if p == nil && from == "" {
		p = badRequest(`"from" is not the name of a step, or PLAN/STEP`)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	if in != nil {
		if err := h.checkForkInput(r.Context(), id); err != nil {
			h.writeRunOpResult(w, r, id, err)
			return
		}
	}

	fork, err := h.backend.fork(r.Context(), id, from, in, as)
	if err != nil {
		fork = id
	}
	h.writeDurableOpResult(w, r, fork, err)
}

// checkForkInput returns an error unless a client may give the fork of a run an input of its own.
func (h *handler) checkForkInput(ctx context.Context, id record.RunID) error {
	rec, err := h.backend.find(ctx, id)
	switch {
	case errors.Is(err, distgear.ErrNoRun): // the fork says so
		return nil
	case err == nil && isHubEvent(rec.Event):
		return fmt.Errorf("%w: %s can be raised only by the hub: fork run %s without an input", distgear.ErrInvalid, rec.Event, id)
	}
	return err
}

// adoptRun serves POST /v1/runs/{id}/adopt.
func (h *handler) adoptRun(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, false); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	h.writeDurableOpResult(w, r, id, h.backend.adopt(r.Context(), id))
}

// terminateRun serves POST /v1/runs/{id}/terminate.
func (h *handler) terminateRun(w http.ResponseWriter, r *http.Request) {
	reason, p := h.readReason(w, r, true)
	if p == nil && reason == "" {
		p = badRequest(`terminate needs a body {"reason": …}, which the run's record keeps`)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	h.writeDurableOpResult(w, r, id, h.backend.terminate(r.Context(), id, reason))
}
