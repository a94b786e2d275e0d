package timing_test

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/cli"
	"github.com/distgear/distgear/internal/cli/command"
	"github.com/distgear/distgear/schedule"
)

// The command line speaks HTTP, so this tests both.
func TestOperatorsDebounceAndSeeWhatBlocks(t *testing.T) {
	w := newWorld(0)
	w.n = geartest.Alone(t, w.nodes()).Here()
	server := httptest.NewServer(gateway.New(w.n, gateway.Config{}))
	defer server.Close()

	run := func(want command.Exit, line string, words ...string) {
		t.Helper()
		var out bytes.Buffer
		code := cli.Run(t.Context(), append(strings.Fields(line), "--gateway", server.URL), strings.NewReader(""), &out, &out)
		for _, word := range words {
			if code != want || !strings.Contains(out.String(), word) {
				t.Errorf("%s: exit code %d, want %d and %q:\n%s", line, code, want, word, &out)
			}
		}
	}

	run(command.OK, `raise job "a" --async --id first --debounce k --quiet-for 1h --longest 2h`, "first")
	run(command.OK, `raise job "b" --async --debounce k --quiet-for 1h`, "first")
	run(command.Usage, `raise job "c" --quiet-for 1h`, "--debounce")
	run(command.OK, `raise job "d" --debounce k --quiet-for 1ms`, `"d"`)
	run(command.OK, `runs show first --json`, `"result":"d"`)

	unhandled := &event{Name: "unhandled", Durable: true, Timeout: time.Hour}
	check(t, schedule.EveryWith(t.Context(), w.n, "s", "@yearly", unhandled, "", schedule.Config{Overlap: schedule.Skip}))
	run(command.OK, "schedules run s", "-now")
	blocker := string(w.info(t).BlockedBy)
	run(command.OK, "schedules", "blocked by "+blocker)
	run(command.OK, "schedules show s", "skip", blocker)
	run(command.OK, "schedules show s --json", `"overlap":"skip"`, `"blocked_by":"`+blocker)
}
