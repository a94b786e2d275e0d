package scrape

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// These tests need promtool in the PATH: bash .ci/run monitoring.

func promtool(t *testing.T, input []byte, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Stdin = bytes.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, out)
	}
}

func TestPromtool_Scrape(t *testing.T) {
	testkit.InStep(t, "monitoring", "it needs promtool")
	promtool(t, busyScrape(t).AppendText(nil), "check", "metrics")
}

func TestPromtool_Alerts(t *testing.T) {
	testkit.InStep(t, "monitoring", "it needs promtool")
	promtool(t, nil, "check", "rules", "--lint-fatal", "../../../deploy/prometheus/alerts.yml")
	promtool(t, nil, "test", "rules", "../../../deploy/prometheus/alerts_test.yml", "../../../deploy/prometheus/growth_test.yml")
}

func TestPromtool_DashboardQueries(t *testing.T) {
	testkit.InStep(t, "monitoring", "it needs promtool")
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(0, json.Unmarshal(must(os.ReadFile("../../../deploy/grafana/dashboard.json")), &dashboard))

	rules, count := []byte("groups:\n- name: dashboard\n  rules:\n"), 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			count++
			rules = fmt.Appendf(rules, "  - {record: query%d, expr: %q}\n", count, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	if count == 0 {
		t.Fatal("the dashboard has no queries")
	}

	path := filepath.Join(t.TempDir(), "rules.yml")
	must(0, os.WriteFile(path, rules, 0o600))
	promtool(t, nil, "check", "rules", path)
}
