package cli

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func TestProgramRuns_ListShowAndStop(t *testing.T) {
	t.Parallel()
	gateway, hub := serve(t)
	peer, conn := protocoltest.Pipe(t)
	home, err := relay.Attach(t.Context(), relay.Config{
		Hub: hub, Cluster: "test", Name: "a/b\x1b", Build: "one", ProcessName: "north\x1b[2J", Host: "h1", Awaited: 2,
		Load: func() (time.Duration, int64) { return 1500 * time.Millisecond, 3 << 20 },
	}, conn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(home.Close)
	activity := protocol.Activity{
		Statements: []protocol.Statement{{Name: "main.work", Place: "main.go:21", Why: "It pays.", Ran: []protocol.Share{{Process: 1, Goroutines: 2, Work: 1e6}, {Process: 2, Goroutines: 5, Work: 3e6}}}},
		Locks:      []protocol.Lock{{Name: "main.mu", Moves: 7, Waited: 2e9}},
		Progress:   protocol.Progress{Pools: []protocol.Pool{{Name: "main.work\x1b", Place: "main.go:21", Workers: true, Done: 30, Left: 10, Final: true, Recent: 4, Window: 2e9}}},
	}
	peer.Send(protocol.Message{Kind: protocol.Report, Body: activity.Append(new(protocol.Usage).Append(nil))})

	call := func(args string) (command.Exit, string) {
		var out bytes.Buffer
		code := Run(t.Context(), append(strings.Fields(args), "--gateway", gateway), strings.NewReader(""), &out, &out)
		return code, regexp.MustCompile(` +`).ReplaceAllString(out.String(), " ")
	}
	testkit.Eventually(t, "home's activity", func() bool {
		_, out := call("programs show a/b\x1b")
		return strings.Contains(out, "main.work")
	})

	for _, c := range []struct {
		args string
		code command.Exit
		want string
	}{
		{"programs", command.OK, `\na/b\S+ waiting \(0 of 2 members\) \w+ 1 h1 \d+% 3MiB\n$`},
		{"programs b", command.OK, `^NAME .*\n$`},
		{"programs --json", command.OK, `^\{"name":"a/b\\u001b",.*\}\n$`},
		{"programs show a/b\x1b", command.OK, `(?s)\n1 \(home\) north \[2J h1 alive .* 1.5s .*\nmain.work main.go:21 2 5 4ms It pays.\n.*\nmain.mu lock 7 2s\n.* began the run\n$`},
		{"programs show a/b\x1b", command.OK, `\nmain.work main.go:21 30 tasks done, 2.0/s, 10 left, about 5 s\n`},
		{"nodes", command.OK, `(?s)^NAME STATE .*\n\nPROGRAM RUN .*\na/b\S+ 1 \(home\) north \[2J h1 alive `},
		{"nodes hub", command.OK, `^NAME .*\nhub .*\n$`},
		{"nodes north --json", command.OK, `^$`},
		{"programs show a", command.NeverRan, `knows no program run of this name: "a"`},
		{"programs stop a", command.NeverRan, `knows no program run`},
	} {
		if code, out := call(c.args); code != c.code || !regexp.MustCompile(c.want).MatchString(out) || strings.Contains(out, "\x1b") {
			t.Errorf("%q: exit code %d\n%s", c.args, code, out)
		}
	}

	if code, out := call("programs stop a/b\x1b --reason=enough"); code != command.OK && code != command.Unknown {
		t.Fatalf("stop: exit code %d\n%s", code, out)
	}
	testkit.Receive(t, "the end of the run", home.Done())
	if code, text := home.Result(); code != protocol.ExitFatal || !regexp.MustCompile(`stopped by .+: enough\n$`).MatchString(text) {
		t.Errorf("home ends with %d, %q", code, text)
	}
	testkit.Eventually(t, "the end in the list", func() bool {
		_, out := call("programs")
		return strings.Contains(out, "ended (exit code 2)")
	})
}
