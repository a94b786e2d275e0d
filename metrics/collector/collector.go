// Package collector adds the metrics of a node to a registry of Prometheus's client library.
//
//	prometheus.MustRegister(collector.New(n, metrics.Config{}))
//
// The metrics, guarantees and failures are those of package metrics, except that the library has
// its own collectors for the Go runtime. For several nodes in one registry, give each a label with
// [prometheus.WrapRegistererWith].
package collector

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/ops/scrape"
	"github.com/distgear/distgear/metrics"
)

// New returns a collector of the metrics of n. The node counts its work from now on.
func New(n *distgear.Node, cfg metrics.Config) prometheus.Collector {
	nodeapi.Of(n).Meters.Enable()
	return collector{n, cfg}
}

type collector struct {
	node *distgear.Node
	cfg  metrics.Config
}

// Describe implements prometheus.Collector. It sends nothing, which makes the collector unchecked:
// its metrics depend on what the cluster contains.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	var s scrape.Scrape
	if c.cfg.Cluster {
		s.AddCluster(context.Background(), nodeapi.Of(c.node).Inspect, nodeapi.Of(c.node).HandlesDurably)
	}
	s.AddNode(context.Background(), nodeapi.Of(c.node))

	for _, f := range s.Families {
		desc := prometheus.NewDesc(f.Name, f.Help, f.Labels, nil)
		for _, sample := range f.Samples {
			m, err := convert(desc, f.Type, sample)
			if err != nil {
				m = prometheus.NewInvalidMetric(desc, err)
			}
			out <- m
		}
	}
}

func convert(desc *prometheus.Desc, metricType string, s scrape.Sample) (prometheus.Metric, error) {
	switch metricType {
	case scrape.Histogram:
		buckets, count := s.Durations.Cumulative()
		return prometheus.NewConstHistogram(desc, count, s.Durations.Seconds, buckets, s.Labels...)
	case scrape.Counter:
		return prometheus.NewConstMetric(desc, prometheus.CounterValue, s.Value, s.Labels...)
	}
	return prometheus.NewConstMetric(desc, prometheus.GaugeValue, s.Value, s.Labels...)
}
