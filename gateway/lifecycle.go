package gateway

import (
	"context"
	"iter"
	"net/http"
	"slices"

	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/record"
)

// watchLifecycle serves GET /v1/lifecycle, which streams new lifecycle events of durable runs.
func (h *handler) watchLifecycle(w http.ResponseWriter, r *http.Request) {
	if h.requireStream(w, r) {
		return
	}
	q, p := parseQuery(r, "event")
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	s := stream{h: h, w: w, r: r, toProblem: problemOfQuery}
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[lifecycle.Event, error] {
		return h.backend.watchLifecycle(ctx)
	}
	pump(&s, watch, func(e lifecycle.Event) {
		if e.ID == "" { // the subscription is active
			s.open()
		} else if !q.Has("event") || slices.Contains(q["event"], e.Event) {
			s.sendEvent("lifecycle", "", e)
		}
	})
}

// watchLifecycle yields an empty event once it has subscribed, and then the lifecycle events.
func (b nodeBackend) watchLifecycle(ctx context.Context) iter.Seq2[lifecycle.Event, error] {
	return func(yield func(lifecycle.Event, error) bool) {
		sub, err := lifecycle.Subscribe(ctx, b.node, 0)
		if err != nil {
			yield(lifecycle.Event{}, err)
			return
		}
		defer sub.Close()

		if yield(lifecycle.Event{}, nil) {
			sub.All(ctx)(yield)
		}
	}
}
