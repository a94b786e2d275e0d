package cli

import (
	"bytes"
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/schedule"
)

// The command line speaks HTTP, so this tests both.
func TestOperatorsDebounceAndSeeWhatBlocks(t *testing.T) {
	t.Parallel()
	job := &distgear.Event[string, string]{Name: "job", Durable: true, On: func(_ context.Context, _ *distgear.Run, in string) (string, error) { return in, nil }}
	n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{job} }}).Here()
	server := httptest.NewServer(gateway.New(n, gateway.Config{}))
	defer server.Close()

	run := func(want command.Exit, line string, words ...string) {
		t.Helper()
		var out bytes.Buffer
		code := Run(t.Context(), append(strings.Fields(line), "--gateway", server.URL), strings.NewReader(""), &out, &out)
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

	unhandled := &distgear.Event[string, string]{Name: "unhandled", Durable: true}
	if err := schedule.EveryWith(t.Context(), n, "s", "@yearly", unhandled, "", schedule.Config{Overlap: schedule.Skip}); err != nil {
		t.Fatal(err)
	}
	run(command.OK, "schedules run s", "-now")
	info, err := schedule.Find(t.Context(), n, "s")
	if err != nil {
		t.Fatal(err)
	}

	blocker := string(info.BlockedBy)
	run(command.NeverRan, "schedules run s", blocker)
	run(command.OK, "schedules", "blocked by "+blocker)
	run(command.OK, "schedules show s", "skip", blocker)
	run(command.OK, "schedules show s --json", `"overlap":"skip"`, `"blocked_by":"`+blocker)
}
