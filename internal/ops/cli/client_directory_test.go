package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// expectOutput runs a command in this process, and checks its exit code and a part of its output.
func expectOutput(t *testing.T, args string, code command.Exit, want string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	exit := Run(t.Context(), strings.Fields(args), strings.NewReader(""), &stdout, &stderr)
	if got := stdout.String() + stderr.String(); exit != code || !strings.Contains(got, want) {
		t.Errorf("distgear %s: exit code %d, want %d and %q\n%s", args, exit, code, want, got)
	}
}

// startInProcess runs a command until the test ends or stop is called, and returns its standard output and error.
func startInProcess(t *testing.T, args string) (output *bufio.Reader, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	go func() {
		defer out.Close()
		errs := io.Discard
		if strings.HasPrefix(args, "console") {
			errs = out
		}
		Run(ctx, strings.Fields(args), nil, out, errs)
	}()

	stop = func() {
		cancel()
		_, _ = io.Copy(io.Discard, printed) // until the command has ended
	}
	t.Cleanup(stop)
	return bufio.NewReader(printed), stop
}

// startHubInProcess runs "distgear hub" with more flags, and returns the URL of its gateway.
func startHubInProcess(t *testing.T, flags string) (gateway string, stop func()) {
	t.Helper()
	output, stop := startInProcess(t, "hub --json --listen 127.0.0.1:0 --http 127.0.0.1:0 "+flags)
	var urls struct{ Gateway string }
	if err := json.NewDecoder(output).Decode(&urls); err != nil {
		t.Fatal(err)
	}
	return urls.Gateway, stop
}

func TestDir_CommandsOperateAProgramWithoutAHub(t *testing.T) {
	deep := filepath.Join(t.TempDir(), strings.Repeat("deep", 30)) // too long for the address of a socket
	if err := os.Mkdir(deep, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(deep)
	t.Setenv("DISTGEAR_GATEWAY", "")
	t.Setenv("DISTGEAR_TOKEN", "for a gateway") // neither side uses it

	var joins atomic.Int32
	notes := make(chan string, 1)
	handlers := []distgear.Handler{
		&distgear.Event[string, string]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, what string) (string, error) {
			return "ordered " + what, nil
		}},
		&distgear.Event[string, string]{Name: "note", On: func(_ context.Context, _ *distgear.Run, text string) (string, error) {
			notes <- text
			return "", nil
		}},
		&distgear.Event[cluster.Member, string]{Name: distgear.NodeJoin, On: func(context.Context, *distgear.Run, cluster.Member) (string, error) {
			joins.Add(1)
			return "", nil
		}},
	}
	expectOutput(t, "runs list --dir data", command.Unreachable, "data is not a data directory")

	n, err := distgear.Join(t.Context(), distgear.Config{Dir: "data", Cluster: "shop", Handlers: handlers, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Leave(context.Background())

	expectOutput(t, `raise order "tea" --id first --dir data`, command.OK, "ordered tea")
	expectOutput(t, `--dir data raise order "cake" --id later --delay 1h --async`, command.OK, "later")
	expectOutput(t, "runs show first --dir data", command.OK, "ordered tea")
	expectOutput(t, "runs cancel later --dir data", command.OK, "")
	expectOutput(t, "doctor --dir data", command.OK, "synced")
	expectOutput(t, "backup copy --dir data", command.OK, "copy")
	expectOutput(t, "backup copy --verify", command.OK, "whole: cluster shop")
	expectOutput(t, "nodes --dir data --gateway 127.0.0.1:1", command.Usage, "either")
	expectOutput(t, "login --dir data", command.Usage, "needs no login")
	expectOutput(t, "hub --cluster shop --dir data --listen 127.0.0.1:0 --http 127.0.0.1:0", command.NeverRan, "used by another process")

	// A run that is not durable outlives the command once it is sent, but not while the command holds it back.
	expectOutput(t, `raise note "now" --async --dir data`, command.OK, "")
	if got := testkit.Receive(t, "the note", notes); got != "now" {
		t.Errorf("the note is %q", got)
	}
	expectOutput(t, `raise note "never" --async --delay 1h --dir data`, command.Usage, "not durable")

	// The program's settings name the directory too.
	t.Setenv("DISTGEAR_DIR", "data")
	expectOutput(t, "runs list", command.OK, "first")
	t.Setenv("DISTGEAR_DIR", "")

	expectConsoleWithToken(t)

	// The program sees nothing of the commands.
	for m, err := range n.Members(t.Context()) {
		if err != nil || m.Name != n.Name() {
			t.Errorf("member %s, %v", m.Name, err)
		}
	}
	expectNoCommandsListed(t, "--dir data")
	if joins.Load() != 0 {
		t.Errorf("%d commands have raised %s", joins.Load(), distgear.NodeJoin)
	}

	if err := n.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, "runs list --dir data", command.Unreachable, "no program listens in data")

	gateway, _ := startHubInProcess(t, "--cluster shop --dir data")
	expectOutput(t, "runs show first --gateway "+gateway, command.OK, "ordered tea")
	expectOutput(t, "runs show later --gateway "+gateway, command.OK, string(record.Cancelled))
	expectNoCommandsListed(t, "--gateway "+gateway)
}

// expectNoCommandsListed checks that the lists of nodes at target have neither the running command nor earlier ones.
func expectNoCommandsListed(t *testing.T, target string) {
	t.Helper()
	for _, list := range []string{"nodes", "doctor"} {
		var stdout bytes.Buffer
		Run(t.Context(), strings.Fields(list+" "+target), nil, &stdout, io.Discard)
		if got := stdout.String(); !strings.Contains(got, "alive") || strings.Contains(got, "distgear-command") {
			t.Errorf("distgear %s %s:\n%s", list, target, got)
		}
	}
}

// expectConsoleWithToken checks that the console of the directory "data" serves only those who have its token.
func expectConsoleWithToken(t *testing.T) {
	t.Helper()
	output, stop := startInProcess(t, "console --no-open --dir data")
	defer stop()
	address, _ := output.ReadString('\n')
	note, _ := output.ReadString('\n')
	_, token, _ := strings.Cut(note, "token ")
	token, _, _ = strings.Cut(token, ";")

	for token, want := range map[string]int{token: http.StatusOK, "": http.StatusUnauthorized} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.TrimSpace(address)+"v1/runs/first", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		req.Close = true
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != want {
			t.Errorf("with the token %q: %s", token, res.Status)
		}
	}
}
