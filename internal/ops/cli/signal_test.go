package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// addUp adds up the values of "add". It continues on "next", and ends on "end".
func addUp(ctx context.Context, r *distgear.Run, sum int) (int, error) {
	for {
		var v int
		m, err := r.Receive(ctx, "add", "next", "end")
		if err == nil {
			err = m.Decode(&v)
		}

		switch {
		case err != nil:
		case m.Name == "next":
			return 0, r.Continue(sum)
		case m.Name == "end":
			return sum, nil
		case v < 0:
			err = m.Fail(errors.New("negative"))
		default:
			sum += v
			err = errors.Join(r.SetStatus(sum), m.Reply(sum))
		}
		if err != nil {
			return 0, err
		}
	}
}

func TestSignal_RepliesStatusesAndRounds(t *testing.T) {
	t.Parallel()
	counter := &distgear.Event[int, int]{Name: "counter", Durable: true, On: addUp}
	n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{counter} }}).Here()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	find := func() record.Run {
		rec, err := n.FindRun(t.Context(), "r")
		check(err)
		return rec
	}

	server := httptest.NewServer(gateway.New(n, gateway.Config{Logger: slog.New(slog.DiscardHandler)}))
	defer server.Close()

	runs := func(want command.Exit, says, args string) {
		t.Helper()
		var out bytes.Buffer
		code := Run(t.Context(), strings.Fields("runs --gateway "+server.URL+" "+args), strings.NewReader(""), &out, &out)
		if code != want || !strings.Contains(out.String(), says) {
			t.Fatalf("distgear runs %s: exit code %d, want %d and %q:\n%s", args, code, want, says, &out)
		}
	}

	runs(command.OK, "105\n", "signal r add 5 --id a --raise counter --input 100 --wait 1m")
	runs(command.OK, "105\n", "signal r add 5 --id a --wait 1m")
	runs(command.Failed, "negative", "signal r add --wait 1m -- -1")
	runs(command.Unknown, "has not replied after", "signal r unread --wait 10ms")
	runs(command.Usage, "--input needs --raise", "signal r add 1 --input 2")
	runs(command.Unknown, "has ended or continued", "signal r next --wait 1m")
	testkit.Eventually(t, "the run waits in its next round", func() bool { return find().Round == 1 })
	runs(command.OK, "round   1\nstatus  105", "show r")

	// A stream that has seen a reply in one round also reports that of the next.
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/runs/r/journal", nil)
	check(err)
	req.Header.Set("Accept", "text/event-stream")
	res, err := server.Client().Do(req)
	check(err)
	defer res.Body.Close()

	lines := bufio.NewScanner(res.Body)
	for range 2 {
		runs(command.OK, "", "signal r add 1 --wait 1m")
		for replied := false; !replied; replied = strings.Contains(lines.Text(), `"replied"`) {
			if !lines.Scan() {
				t.Fatalf("the stream has ended: %v", lines.Err())
			}
		}
		check(n.TellRun(t.Context(), "r", distgear.Signal{Name: "next"}))
	}

	runs(command.OK, "", "signal r end")
	testkit.Eventually(t, "the run has ended", func() bool { return find().State.Final() })
	runs(command.OK, "round 3, status 107", "watch r")
}
