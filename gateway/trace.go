package gateway

import (
	"net/http"
	"strings"

	"github.com/distgear/distgear/internal/base/observe"
)

// withTrace puts the W3C trace context of a request into its context. Events and tasks pass it on
// to their handlers, even if the gateway's node does not trace. A malformed header is ignored.
func withTrace(r *http.Request) *http.Request {
	trace := observe.JoinTrace(r.Header.Get("Traceparent"), strings.Join(r.Header.Values("Tracestate"), ","))
	if trace == "" {
		return r
	}
	return r.WithContext(observe.WithIncoming(r.Context(), trace))
}
