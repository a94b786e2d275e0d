package gateway

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/record"
)

// signalRequest is a request to signal a run.
type signalRequest struct {
	name, id string
	value    json.RawMessage // may be empty
	strict   strictness
	wait     time.Duration // for the reply; 0: none is wanted

	event string // if set, a run of this event is raised with input unless the run is open
	input json.RawMessage
}

// signalBackend is the part of backend for signals with IDs.
type signalBackend interface {
	tell(ctx context.Context, id record.RunID, s *signalRequest) error
	awaitReply(ctx context.Context, id record.RunID, s *signalRequest) (json.RawMessage, error) // after tell
}

// signalRun serves POST /v1/runs/{id}/signal.
func (h *handler) signalRun(w http.ResponseWriter, r *http.Request) {
	s, p := h.readSignal(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := record.RunID(r.PathValue("id"))
	if s.id == "" && s.event == "" {
		h.writeDurableOpResult(w, r, id, h.backend.signal(r.Context(), id, s.name, s.value, s.strict))
		return
	}

	// The signal is stored before the wait begins, so that 202 means the same with and without a wait.
	err := h.backend.tell(r.Context(), id, &s)
	switch {
	case err != nil && s.event != "":
		h.writeProblem(w, r, problemOfRaise(err, ""))
	case err != nil || s.wait == 0:
		h.writeDurableOpResult(w, r, id, err)
	default:
		h.writeReply(w, r, id, &s)
	}
}

// readSignal reads and checks the request of signalRun.
func (h *handler) readSignal(w http.ResponseWriter, r *http.Request) (s signalRequest, p *problem) {
	q, p := parseQuery(r, "strict", "wait")
	if p == nil {
		s.strict, p = strictParam(q)
	}
	if p == nil {
		p = h.readObject(w, r, `{"name": NAME, "value": ANY, "id": ID, "raise": EVENT, "input": ANY}`,
			map[string]any{"name": &s.name, "value": &s.value, "id": &s.id, "raise": &s.event, "input": &s.input})
	}
	if p != nil {
		return s, p
	}

	if q.Has("wait") {
		var err error
		if s.wait, err = durations.Parse(q.Get("wait")); err != nil || s.wait < 0 {
			return s, badRequest(fmt.Sprintf("wait=%s is not a duration such as 5s", q.Get("wait")))
		}
	}
	if s.wait > 0 && s.id == "" {
		s.id = rand.Text()
	}

	const maxID = 200 // as in distgear.Signal
	switch err := ids.Check(`"id"`, s.id, maxID, ""); {
	case s.name == "":
		p = badRequest(`"name" is not the name of a signal`)
	case s.id != "" && err != nil:
		p = badRequest(err.Error())
	case s.event == "" && s.input != nil:
		p = badRequest(`"input" needs "raise", the event whose input it is`)
	case isHubEvent(s.event):
		p = badRequest(s.event + " is the hub's to raise")
	case s.event != "" && !visitOf(r).May(rights.Raise):
		p = refusal(http.StatusForbidden, "no-right", fmt.Sprintf("the rights file does not allow %q to raise", visitOf(r).Name))
	}
	return s, p
}

// writeReply waits for the reply to a signal that is stored, and responds with it.
func (h *handler) writeReply(w http.ResponseWriter, r *http.Request, id record.RunID, s *signalRequest) {
	ctx, cancel := context.WithTimeout(r.Context(), s.wait)
	defer cancel()
	reply, err := h.backend.awaitReply(ctx, id, s)

	switch remote, failed := errors.AsType[*distgear.RemoteError](err); {
	case err == nil:
		if len(reply) == 0 {
			reply = json.RawMessage("null")
		}
		w.Header().Set("Distgear-Run", headerValue(string(id)))
		h.writeBody(w, r, http.StatusOK, reply)
	case failed:
		h.writeProblem(w, r, &problem{
			Status: http.StatusUnprocessableEntity, slug: "event-failed", Title: "The run has replied with an error",
			Detail: remote.Message, Outcome: "failed", Node: remote.Node, Run: id,
		})
	case errors.Is(err, distgear.ErrNoReply):
		h.writeProblem(w, r, &problem{
			Status: http.StatusConflict, slug: "conflict", Title: "The run will not reply", Detail: err.Error(), Outcome: "unknown", Run: id,
		})
	case errors.Is(err, distgear.ErrSealed):
		h.writeProblem(w, r, &problem{
			Status: http.StatusConflict, slug: "conflict", Title: "The gateway cannot decrypt the reply", Detail: err.Error(), Outcome: "unknown", Run: id,
		})
	default: // whatever has ended the wait, the run has the signal
		h.writeRunAccepted(w, r, id)
	}
}

func (b nodeBackend) tell(ctx context.Context, id record.RunID, s *signalRequest) error {
	if len(s.value) > 0 {
		marked, err := b.checkSignal(ctx, id, s.name, s.value, s.strict)
		if err != nil {
			return err
		}
		s.value = marked
	}
	if s.event == "" {
		return b.node.TellRun(ctx, id, s.signal())
	}

	in := s.input
	if in == nil {
		in = json.RawMessage("null")
	}
	in, err := b.checkInput(ctx, s.event, in, raiseOptions{strictness: s.strict})
	if err != nil {
		return err
	}
	e := distgear.Event[json.RawMessage, json.RawMessage]{Name: s.event}
	_, err = e.Raise(ctx, b.node, in, distgear.ID(string(id)), s.signal())
	return err
}

func (b nodeBackend) awaitReply(ctx context.Context, id record.RunID, s *signalRequest) (reply json.RawMessage, err error) {
	err = b.node.AskRun(ctx, id, s.signal(), &reply)
	return reply, err
}

func (s *signalRequest) signal() distgear.Signal {
	signal := distgear.Signal{Name: s.name, ID: s.id}
	if len(s.value) > 0 {
		signal.Value = markUserInput(s.value)
	}
	return signal
}

// statusEvent is the event of a journal's stream that reports a change of the run's status or round.
type statusEvent struct {
	Round  int             `json:"round"`
	Status json.RawMessage `json:"status,omitempty"`
}
