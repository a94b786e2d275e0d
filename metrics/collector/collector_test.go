package collector_test

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/metrics"
	"github.com/distgear/distgear/metrics/collector"
)

// The library parses the handler's text here, so this also checks the format.
func TestCollector_AgreesWithTheHandler(t *testing.T) {
	ctx, cfg := t.Context(), metrics.Config{Cluster: true}
	a := &distgear.Action[int, int]{Name: "a\"\\\xff", Do: func(context.Context, int) (int, error) { return 0, nil }}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{a}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Leave(ctx)

	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector.New(n, cfg))
	if _, err := a.Call(ctx, n, distgear.Any(), 0); err != nil {
		t.Fatal(err)
	}

	text := httptest.NewRecorder()
	metrics.Handler(n, cfg).ServeHTTP(text, httptest.NewRequestWithContext(ctx, "GET", "/", nil))
	if err := testutil.GatherAndCompare(registry, text.Body, "distgear_commands_total", "distgear_command_duration_seconds", "distgear_objects"); err != nil {
		t.Error(err)
	}
}
