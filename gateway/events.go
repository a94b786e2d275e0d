package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
)

// These errors end the wait for a result. The run or task continues.
var (
	errWaitExpired = errors.New("waited as long as asked to")
	errStopping    = errors.New("the gateway is stopping")
)

// raiseEvent serves POST /v1/events/{name}.
func (h *handler) raiseEvent(w http.ResponseWriter, r *http.Request) {
	o, wait, p := parseRaiseQuery(r, "key", "debounce", "quiet", "longest", "label")
	if p == nil {
		o.labels, p = labelsParam(r.URL.Query())
	}
	if p == nil {
		o.debounce, p = debounceParams(r.URL.Query())
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	if o.key = r.URL.Query().Get("key"); o.key == "" && r.URL.Query().Has("key") {
		h.writeProblem(w, r, badRequest("key is empty"))
		return
	}

	in, p := h.readBody(w, r)
	if p == nil {
		in, p = optionalJSON(in)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	if in == nil {
		// Programs that have no input send no body, which means null. An empty body with a
		// Content-Type, such as an empty file, is a mistake.
		in = json.RawMessage("null")
		o.inputMissing = r.Header.Get("Content-Type") != "" || o.strictness == refuseUnknown
	}

	f, err := h.raiseDetached(r, r.PathValue("name"), in, o)
	if err != nil {
		h.writeProblem(w, r, problemOfRaise(err, ""))
		return
	}
	if o.id != "" {
		h.waitList.add(f, r.PathValue("name"))
	}
	w.Header().Set("Distgear-Run", headerValue(string(f.ID())))

	out, err := await(r.Context(), f, wait)
	switch {
	case errors.Is(err, errWaitExpired), errors.Is(err, errStopping):
		h.waitList.add(f, r.PathValue("name"))
		h.writeRunAccepted(w, r, f.ID())
	case errors.Is(err, errClientGone):
	case err != nil:
		h.writeProblem(w, r, problemOfRaise(err, f.ID()))
	default:
		h.writeBody(w, r, http.StatusOK, out)
	}
}

// parseRaiseQuery parses the query of a request that raises an event or submits a task. A
// negative wait means no limit. others are the further parameters of the route.
func parseRaiseQuery(r *http.Request, others ...string) (o raiseOptions, wait time.Duration, p *problem) {
	wait = -1
	q, p := parseQuery(r, append(others, "async", "wait", "id", "delay", "strict")...)
	if p != nil {
		return o, wait, p
	}

	duration := func(name string, d *time.Duration) {
		if !q.Has(name) || p != nil {
			return
		}
		var err error
		if *d, err = durations.Parse(q.Get(name)); err != nil || *d < 0 {
			p = badRequest(fmt.Sprintf("%s=%s is not a duration such as 5s", name, q.Get(name)))
		}
	}
	duration("wait", &wait)
	duration("delay", &o.delay)
	if p != nil {
		return o, wait, p
	}

	if o.strictness, p = strictParam(q); p != nil {
		return o, wait, p
	}

	async, p := boolParam(q, "async")
	if p == nil && q.Has("async") && q.Has("wait") {
		p = badRequest("async and wait exclude each other")
	}
	if p != nil {
		return o, wait, p
	}
	if async {
		wait = 0
	}

	if o.id = q.Get("id"); q.Has("id") && o.id == "" {
		return o, wait, badRequest("id is empty")
	}
	return o, wait, nil
}

// raiseDetached raises an event. The run continues even if the client disconnects.
func (h *handler) raiseDetached(r *http.Request, event string, in json.RawMessage, o raiseOptions) (pendingRun, error) {
	if isHubEvent(event) {
		return nil, fmt.Errorf("%w: %s can be raised only by the hub", distgear.ErrNoNode, event)
	}
	return h.backend.raise(context.WithoutCancel(r.Context()), event, in, o)
}

// isHubEvent reports whether only the hub may raise an event. Its handlers trust the input.
func isHubEvent(event string) bool { return event == distgear.NodeJoin || event == distgear.NodeLost }

// errClientGone means that the client disconnected before the response was ready.
var errClientGone = errors.New("the client is gone")

// await waits for the result of f. If it stops waiting earlier, it returns errWaitExpired,
// errStopping or errClientGone. A negative wait means no limit.
func await(ctx context.Context, f pendingResult, wait time.Duration) (json.RawMessage, error) {
	if wait >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, wait, errWaitExpired)
		defer cancel()
	}

	select {
	case <-f.Done():
	case <-ctx.Done():
		select {
		case <-f.Done(): // both are ready: prefer the result
		default:
			if err := context.Cause(ctx); errors.Is(err, errWaitExpired) || errors.Is(err, errStopping) {
				return nil, err
			}
			return nil, errClientGone
		}
	}

	out, err := f.Wait(context.WithoutCancel(ctx))
	if len(out) == 0 { // nil and struct{} are encoded as no bytes
		out = json.RawMessage("null")
	}
	return out, err
}
