package hub_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// These tests give the scrapes of a real hub to the real alerts. They need promtool in the PATH: bash .ci/run monitoring.

// expectAlerts repeats each scrape for a number of steps, and checks which alerts of states fire when the last one has been
// repeated for hold steps. want has the name of each alert by its state.
func expectAlerts(t *testing.T, scrapes []string, step string, steps, hold int, want map[string]string) {
	t.Helper()
	type object = map[string]any

	values := map[string][]string{} // by series and scrape
	for i, scrape := range scrapes {
		for line := range strings.Lines(scrape) {
			series, value, _ := strings.Cut(strings.TrimSpace(line), "} ")
			if values[series] == nil {
				values[series] = make([]string, len(scrapes))
			}
			values[series][i] = value
		}
	}

	var input, alerts []object
	for series, byScrape := range values {
		var samples strings.Builder
		for _, value := range byScrape {
			samples.WriteString(strings.Repeat(" "+cmp.Or(value, "_"), steps))
		}
		input = append(input, object{"series": series + "}", "values": strings.TrimSpace(samples.String())})
	}
	for state, alert := range want {
		alerts = append(alerts, object{"labels": fmt.Sprintf("{alertname=%q,state=%q}", alert, state), "value": 1})
	}

	rules, err := filepath.Abs("../deploy/prometheus/alerts.yml")
	succeed(t, err)
	file, err := json.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": "1" + step, "tests": []object{{
		"interval": "1" + step, "input_series": input,
		"promql_expr_test": []object{{
			"expr":      `count by (alertname, state) (ALERTS{alertstate="firing"})`,
			"eval_time": fmt.Sprint((len(scrapes)-1)*steps+hold, step), "exp_samples": alerts,
		}},
	}}})
	succeed(t, err)

	path := filepath.Join(t.TempDir(), "test.yml")
	succeed(t, os.WriteFile(path, file, 0o600))
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s\nthe last scrape:\n%s", err, out, scrapes[len(scrapes)-1])
	}
}

// withoutChanceDelays leaves out the confirmations of the states that only a busy machine makes slow.
func withoutChanceDelays(scrapes ...string) (steady []string) {
	confirmation := regexp.MustCompile(`distgear_state_confirmation_seconds.*\n`)
	for _, scrape := range scrapes {
		steady = append(steady, confirmation.ReplaceAllStringFunc(scrape, func(line string) string {
			if strings.Contains(line, `state="slow"`) {
				return line
			}
			return ""
		}))
	}
	return steady
}

func TestPromtool_TroublesFireTheirAlerts(t *testing.T) {
	testkit.InStep(t, "monitoring", "it needs promtool")
	t.Parallel()
	_, before, after := playTroubles(t)
	expectAlerts(t, withoutChanceDelays(before, after), "m", 20, 15, map[string]string{
		"stuck": "DistGearStateLockStuck", "crashing": "DistGearStateCopiesCrashing", "orphaned": "DistGearStateWithoutCopy",
		"lone": "DistGearStateWithoutStandby", "slow": "DistGearStateSlow",
	})
}

func TestPromtool_GrowthFiresItsAlert(t *testing.T) {
	testkit.InStep(t, "monitoring", "it needs promtool")
	t.Parallel()
	_, days := playGrowth(t)
	expectAlerts(t, withoutChanceDelays(days...), "h", 24, 3, map[string]string{"leaking": "DistGearStateOnlyGrows"})
}
