package gateway

import (
	"net/http"
	"strings"
	"testing"
)

func (*fake) metrics() http.Handler { return http.NotFoundHandler() }

func TestMetrics_Route(t *testing.T) {
	a := do(t, newHandler(nodeBackend{joined(t)}, Config{}, nil), "GET", "/metrics", "")
	if a.status != 200 || !strings.Contains(a.body, "\ndistgear_hub_up 1\n") {
		t.Errorf("%d %s", a.status, a.body)
	}
	do(t, serve(&fake{}, Config{Token: "t"}), "GET", "/metrics", "").problem(t, 401, "unauthorized", "never ran")
}
