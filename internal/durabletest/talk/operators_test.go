package talk_test

import (
	"bufio"
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/cli"
	"github.com/distgear/distgear/internal/cli/command"
	"github.com/distgear/distgear/internal/testkit"
)

func TestOperatorsTalkToARun(t *testing.T) {
	n := geartest.Alone(t, nodesOf(counter())).Here()
	server := httptest.NewServer(gateway.New(n, gateway.Config{Logger: slog.New(slog.DiscardHandler)}))
	defer server.Close()

	runs := func(want command.Exit, says, args string) {
		t.Helper()
		var out bytes.Buffer
		code := cli.Run(t.Context(), strings.Fields("runs --gateway "+server.URL+" "+args), strings.NewReader(""), &out, &out)
		if code != want || !strings.Contains(out.String(), says) {
			t.Fatalf("distgear runs %s: exit code %d, want %d and %q:\n%s", args, code, want, says, &out)
		}
	}

	runs(command.OK, "105\n", "signal r add 5 --id a --raise counter --input 100 --wait 1m")
	runs(command.OK, "105\n", "signal r add 5 --id a --wait 1m")
	runs(command.Failed, "negative", "signal r add --wait 1m -- -1")
	runs(command.Unknown, "has not replied after", "signal r unread --wait 10ms")
	runs(command.Usage, "--input needs --raise", "signal r add 1 --input 2")
	runs(command.Unknown, "has continued", "signal r next --wait 1m")
	testkit.Eventually(t, "the run waits in its next round", func() bool { return find(t, n).Round == 1 })
	runs(command.OK, "round   1\nstatus  105", "show r")

	// A stream that has seen a reply in one round also reports that of the next.
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/runs/r/journal", nil)
	check(t, err)
	req.Header.Set("Accept", "text/event-stream")
	res, err := server.Client().Do(req)
	check(t, err)
	defer res.Body.Close()

	lines := bufio.NewScanner(res.Body)
	for range 2 {
		ask(t, n, add(1, ""))
		for lines.Scan() && !strings.Contains(lines.Text(), `"replied"`) {
		}
		check(t, n.SignalRun(t.Context(), "r", "next", nil))
	}

	runs(command.OK, "", "signal r end")
	testkit.Eventually(t, "the run has ended", func() bool { return find(t, n).State.Final() })
	runs(command.OK, "round 3, status 107", "watch r")
}
