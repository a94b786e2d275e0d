package gateway

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/node/tasks"
)

// Operations on a task or an executor; see backend.operate.
const (
	verbCancel = "cancel"
	verbRetry  = "retry"
	verbPark   = "park"
	verbPause  = "pause"
	verbResume = "resume"
)

type taskList struct {
	Tasks []executor.TaskInfo `json:"tasks"`
	Next  string              `json:"next,omitempty"` // the "after" parameter for the next page
}

type acceptedTask struct {
	Executor string          `json:"executor"`
	Task     executor.TaskID `json:"task"`
}

type pausedExecutor struct {
	Executor string `json:"executor"`
	Paused   string `json:"paused"` // the reason; empty if not paused
}

// listTasks serves GET /v1/executors/{name}/tasks.
func (h *handler) listTasks(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	q, p := parseQuery(r, "state", "action", "key", "prefix", "after", "limit")
	limit := 0
	if p == nil {
		limit, p = limitParam(q)
	}
	if state := q.Get("state"); p == nil && state != "" && !slices.Contains(executor.TaskStates(), state) {
		p = badRequest(fmt.Sprintf("state=%s is not among %q", state, executor.TaskStates()))
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	f := executor.TaskFilter{State: q.Get("state"), Action: q.Get("action"), Key: q.Get("key"), Prefix: q.Get("prefix"), After: q.Get("after")}
	fetch := func(ctx context.Context) (any, error) {
		l := taskList{Tasks: []executor.TaskInfo{}}
		for t, err := range h.backend.tasks(tasks.BoundSearch(ctx), r.PathValue("name"), f) {
			if bound, ok := errors.AsType[*tasks.SearchBoundError](err); ok {
				l.Next = bound.Place + "@" // as TaskInfo.Place, for the ledger
				break
			}
			if err != nil {
				return nil, err
			}
			if len(l.Tasks) == limit {
				l.Next = l.Tasks[limit-1].Place()
				break
			}
			l.Tasks = append(l.Tasks, t)
		}
		return l, nil
	}
	h.writeOrPollTasks(w, r, "tasks", fetch)
}

// findTask serves GET /v1/executors/{name}/tasks/{id}.
func (h *handler) findTask(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.writeOrPollTasks(w, r, "task", func(ctx context.Context) (any, error) {
		return h.backend.task(ctx, r.PathValue("name"), executor.TaskID(r.PathValue("id")))
	})
}

// writeOrPollTasks responds with the result of fetch. If the client asks for a stream, it polls
// fetch and sends events with the given name.
func (h *handler) writeOrPollTasks(w http.ResponseWriter, r *http.Request, name string, fetch func(context.Context) (any, error)) {
	if wantsStream(r) {
		h.poll(w, r, name, problemOfTask, fetch)
		return
	}

	v, err := fetch(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfTask(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, v)
}

// changeTask returns the handler of POST /v1/executors/{name}/tasks/{id}/VERB.
func (h *handler) changeTask(verb string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		reason, p := h.readReason(w, r, verb == verbPark)
		if p == nil && verb == verbPark && reason == "" {
			p = badRequest(`park needs a body {"reason": …}, which the task keeps`)
		}
		if p != nil {
			h.writeProblem(w, r, p)
			return
		}

		name, id := r.PathValue("name"), executor.TaskID(r.PathValue("id"))
		if err := h.backend.operate(r.Context(), verb, name, id, reason); err != nil {
			h.writeProblem(w, r, problemOfTask(err))
			return
		}
		h.writeTaskAccepted(w, r, name, id)
	}
}

// pauseExecutor serves POST /v1/executors/{name}/pause.
func (h *handler) pauseExecutor(w http.ResponseWriter, r *http.Request) {
	reason, p := h.readReason(w, r, true)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	if reason == "" {
		reason = "paused"
	}
	h.pauseOrResume(w, r, verbPause, reason)
}

// resumeExecutor serves POST /v1/executors/{name}/resume.
func (h *handler) resumeExecutor(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, false); p != nil {
		h.writeProblem(w, r, p)
		return
	}
	h.pauseOrResume(w, r, verbResume, "")
}

func (h *handler) pauseOrResume(w http.ResponseWriter, r *http.Request, verb, reason string) {
	name := r.PathValue("name")
	if err := h.backend.operate(r.Context(), verb, name, "", reason); err != nil {
		h.writeProblem(w, r, problemOfTask(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, pausedExecutor{name, reason})
}

// submitTask serves POST /v1/executors/{name}/tasks.
func (h *handler) submitTask(w http.ResponseWriter, r *http.Request) {
	o, wait, p := parseRaiseQuery(r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	body, p := h.readBody(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	t, durably, p := decodeTask(body)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	id := o.id
	if id == "" {
		id = "http-" + rand.Text() // a task needs an ID to be looked up
	}
	t.Options = append(t.Options, executor.ID(id))
	if o.delay > 0 {
		t.Options = append(t.Options, executor.Delay(o.delay))
	}

	name := r.PathValue("name")
	f, err := h.backend.submit(r.Context(), name, t, durably, o.strictness)
	if err != nil {
		h.writeProblem(w, r, problemOfTask(err))
		return
	}
	w.Header().Set("Distgear-Task", headerValue(string(f.ID())))

	out, err := await(r.Context(), f, wait)
	switch {
	case errors.Is(err, errWaitExpired), errors.Is(err, errStopping):
		h.writeTaskAccepted(w, r, name, f.ID())
	case errors.Is(err, errClientGone):
	case err != nil:
		h.writeProblem(w, r, problemOfTaskResult(err, f.ID()))
	default:
		h.writeBody(w, r, http.StatusOK, out)
	}
}

// decodeTask decodes the body of a request that submits a task.
func decodeTask(body []byte) (t executor.Named, durably bool, p *problem) {
	var key, batch string
	var labels []string
	var priority int
	var timeout, retain textDuration
	var deadline time.Time
	var backoff textBackoff
	p = decodeObject(body, `{"action": NAME, "input": ANY, …}`, map[string]any{
		"action": &t.Action, "input": &t.Input, "idempotent": &t.Idempotent, "retries": &t.Retries, "backoff": &backoff, "timeout": &timeout,
		"key": &key, "batch": &batch, "labels": &labels, "priority": &priority, "deadline": &deadline, "retain": &retain, "durable": &durably,
	})
	switch {
	case p != nil:
	case t.Action == "":
		p = badRequest(`"action" is not the name of an action`)
	case t.Retries < 0 || t.Retries > math.MaxUint16:
		p = badRequest(fmt.Sprintf("retries: %d is not from 0 to %d", t.Retries, math.MaxUint16))
	case priority < math.MinInt8 || priority > math.MaxInt8:
		p = badRequest(fmt.Sprintf("priority: %d is not from -128 to 127", priority))
	}
	if p != nil {
		return t, false, p
	}

	t.Timeout, t.Backoff = time.Duration(timeout), backoff.value()
	option := func(given bool, o executor.TaskOption) {
		if given {
			t.Options = append(t.Options, o)
		}
	}
	option(key != "", executor.Key(key))
	option(batch != "", executor.Batch(batch))
	option(len(labels) > 0, executor.Labels(labels))
	option(priority != 0, executor.Priority(priority))
	option(!deadline.IsZero(), executor.Deadline(deadline))
	option(retain > 0, executor.Retain(retain))
	return t, durably, nil
}

// textBackoff is a distgear.Backoff with durations such as "5s".
type textBackoff struct {
	First   textDuration `json:"first"`
	Growth  float64      `json:"growth"`
	Longest textDuration `json:"longest"`
	Total   textDuration `json:"total"`
}

func (b *textBackoff) value() distgear.Backoff {
	return distgear.Backoff{First: time.Duration(b.First), Growth: b.Growth, Longest: time.Duration(b.Longest), Total: time.Duration(b.Total)}
}

// textDuration is a duration such as "5s".
type textDuration time.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (d *textDuration) UnmarshalJSON(b []byte) error {
	var s string
	if err := json.Unmarshal(b, &s); err != nil {
		return errors.New("want a duration such as \"5s\"")
	}

	v, err := durations.Parse(s)
	if err != nil || v < 0 {
		return fmt.Errorf("%q is not a duration such as \"5s\"", s)
	}
	*d = textDuration(v)
	return nil
}
