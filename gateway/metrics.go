package gateway

import (
	"net/http"
	"time"

	"github.com/distgear/distgear/metrics"
)

func (b nodeBackend) metrics() http.Handler {
	return metrics.Handler(b.node, metrics.Config{Cluster: true})
}

// metrics returns the handler of GET /metrics. The node counts its work from this call on.
func (h *handler) metrics() http.HandlerFunc {
	inner := h.backend.metrics()
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.cfg.Write)) // see ServeHTTP
		inner.ServeHTTP(w, r)
	}
}
