// Package metrics serves the metrics of a node to Prometheus.
//
//	http.Handle("GET /metrics", metrics.Handler(n, metrics.Config{}))
//
// A gateway has this route already. A program with a registry of Prometheus's client library uses
// package metrics/collector instead. docs/reference/metrics.md lists the metrics.
//
// # Guarantees
//
// The number of series is bounded: no label holds the ID of a run or task, or the name of a node or
// lock. Only the processes of unchanged programs are named, and at most 1000 of them. The time of a
// scrape does not grow with the number of objects in the ledger. Counters are exact; under load,
// histograms are estimated from a sample.
//
// # Failures
//
// If the hub does not respond within 3 s, the response has the node's own metrics and
// distgear_hub_up 0.
package metrics

import (
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/ops/scrape"
)

// Config selects metrics. The zero value suits a worker.
type Config struct {
	// Cluster adds the metrics of the whole cluster: members, the ledger, queues, durable runs and
	// durable executors. False means only those of the node, which need no request to the hub.
	Cluster bool
}

// Handler returns a handler that responds with the metrics of n and of the Go runtime. It does not
// authorize requests. The node counts its work from the first call of Handler on.
func Handler(n *distgear.Node, cfg Config) http.Handler {
	node := nodeapi.Of(n)
	node.Meters.Enable()

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var s scrape.Scrape
		if cfg.Cluster {
			s.AddCluster(r.Context(), node.Inspect, node.HandlesDurably)
		}
		s.AddNode(r.Context(), node)
		s.AddRuntime(r.Context())

		w.Header().Set("Content-Type", scrape.ContentType)
		_, _ = w.Write(s.AppendText(nil)) // fails only if the client is gone
	})
}
