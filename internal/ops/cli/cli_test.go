package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

func TestMain(m *testing.M) {
	// The command starts itself again, and a host starts it under the name of its hash.
	if len(os.Args) > 1 && slices.Contains([]string{"demo-worker", "program-test", "program-guest", "program-clerk", "program-keeper", "version"}, os.Args[1]) {
		os.Exit(int(Main(os.Args[1:])))
	}
	testkit.SetParallel(6)
	testscript.Main(m, map[string]func(){"distgear": func() { os.Exit(int(Main(os.Args[1:]))) }})
}

// serve starts a hub whose node handles the events of the scripts, and its
// gateway.
func serve(t testing.TB) (url, hub string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	n, err := distgear.Join(ctx, distgear.Config{
		Cluster: "test", Name: "hub", Serve: "127.0.0.1:0", Dir: distgear.InMemory, TTL: testkit.TTL, Labels: map[string]string{"zone": "a"}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	var undone sync.Map // inputs that begin with "once", whose undo has failed
	mk := &distgear.Action[string, string]{Name: "make",
		Do: func(ctx context.Context, s string) (string, error) {
			switch s {
			case "bad":
				return "", errors.New("no space left")
			case "slow":
				<-ctx.Done() // until it is cancelled
				return "", context.Cause(ctx)
			}
			return s + "!", nil
		},
		Undo: func(_ context.Context, d distgear.Did[string, string]) error {
			if d.In == "always" {
				return distgear.Permanent(errors.New("the disk is read-only"))
			}
			if _, again := undone.LoadOrStore(d.In, true); strings.HasPrefix(d.In, "once") && !again {
				return distgear.Permanent(errors.New("the disk is read-only"))
			}
			return nil
		},
	}
	stick := &distgear.Event[string, string]{Name: "stick", On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Rollback: true}
		held := mk.Step(&p, distgear.Any(), in).Named("held")
		mk.Step(&p, distgear.Any(), "bad", held).Named("last")
		return "", r.Do(ctx, &p)
	}}
	stickDurably := &distgear.Event[string, string]{Name: "stick-durably", Durable: true, On: stick.On}
	build := &distgear.Event[string, string]{Name: "build", On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Rollback: true}
		first := mk.Step(&p, distgear.Any(), "base").Named("base")
		last := mk.Step(&p, distgear.Any(), in, first).Named("last")
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return last.Result()
	}}
	sign := &distgear.Event[string, string]{Name: "sign", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Name: "first", Rollback: true}
		mk.Step(&p, distgear.Any(), in).Named("draft")
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		var words string
		if err := testkit.ReceiveSignal(ctx, r, "words", &words); err != nil {
			return "", err
		}
		a, err := r.Approve(ctx, "print")
		if err != nil {
			return "", err
		}
		if !a.Approved {
			return "", errors.New("refused by " + a.By)
		}
		q := distgear.Plan{Name: "second", Rollback: true}
		mk.Step(&q, distgear.Any(), words).Named("print")
		return words, r.Do(ctx, &q)
	}}
	var panics atomic.Int64
	type sheet struct {
		Paper string `json:"paper"`
	}
	fragile := &distgear.Event[sheet, string]{Name: "fragile", Durable: true, On: func(context.Context, *distgear.Run, sheet) (string, error) {
		if panics.Add(1) <= 3 {
			panic("out of paper")
		}
		return "fine", nil
	}}
	if err := n.Handle(mk, build, stick, stickDurably, sign, fragile); err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]struct {
		when   string
		missed schedule.Missed
	}{"nightly": {"TZ=Europe/Vienna 0 3 * * *", schedule.CatchUpAll}, "weekly": {"@weekly", schedule.LeaveOut}} {
		if err := schedule.EveryWith(ctx, n, name, s.when, sign, "draft", schedule.Config{Missed: s.missed}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := gateway.Listen(n, "127.0.0.1:0", gateway.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		lctx, stop := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer stop()
		_ = n.Leave(lctx) // slow runs are left behind
	})
	share(ctx, t, n)
	return s.URL(), n.HubURL()
}

// Each script has a cluster of its own, because scripts pause events and count runs. They take turns, because commands
// find the gateway in the environment of this process.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	url, hub := serve(t)
	testscript.Run(t, testscript.Params{
		Files: []string{file},
		Setup: func(e *testscript.Env) error {
			e.Setenv("DISTGEAR_GATEWAY", url)
			e.Setenv("HUB", hub)
			e.Setenv("HUB_PORT", strings.TrimPrefix(hub, "nats://"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "becomes": becomes, "capture": capture},
	})
}

// exits CODES ARGS…: the command distgear with these arguments ends with one of
// these codes, a digit each, and leaves its output in the files out and err.
func exits(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(os.Setenv("DISTGEAR_GATEWAY", ts.Getenv("DISTGEAR_GATEWAY")))
	var out, errs bytes.Buffer
	code := Run(context.Background(), args[1:], strings.NewReader(ts.Getenv("STDIN")), &out, &errs)
	_, _ = ts.Stdout().Write(out.Bytes())
	_, _ = ts.Stderr().Write(errs.Bytes())
	ts.Check(os.WriteFile(ts.MkAbs("out"), out.Bytes(), 0o600))
	ts.Check(os.WriteFile(ts.MkAbs("err"), errs.Bytes(), 0o600))
	if want := args[0]; !strings.ContainsRune(want, rune('0'+code)) {
		ts.Fatalf("exit code %d, not %s\n%s%s", code, want, out.String(), errs.String())
	}
}

// capture VARIABLE PATTERN FILE: the file matches, and the variable gets the pattern's first group.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	match := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile(args[2]))
	if match == nil {
		ts.Fatalf("no match for %#q in %s", args[1], args[2])
	}
	ts.Setenv(args[0], match[1])
}

// becomes ID STATE: waits until the run is in that state.
func becomes(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(os.Setenv("DISTGEAR_GATEWAY", ts.Getenv("DISTGEAR_GATEWAY")))
	testkit.Eventually(scriptTest{script: ts}, "run "+args[0]+" is "+args[1], func() bool {
		var out bytes.Buffer
		code := Run(context.Background(), []string{"runs", "show", args[0], "--json"}, strings.NewReader(""), &out, io.Discard)
		var rec record.Run
		return code == command.OK && json.Unmarshal(out.Bytes(), &rec) == nil && string(rec.State) == args[1]
	})
}

// scriptTest lets testkit.Eventually fail a script.
type scriptTest struct {
	testing.TB
	script *testscript.TestScript
}

func (scriptTest) Helper() {}

func (t scriptTest) Fatalf(format string, args ...any) { t.script.Fatalf(format, args...) }

// TestHub_PortInUse: the error names the flag that gives another port.
func TestHub_PortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for flag, free := range map[string]string{"--listen": "--http", "--http": "--listen"} {
		var out, errs bytes.Buffer
		code := Run(t.Context(), []string{"hub", flag, taken.Addr().String(), free, "127.0.0.1:0"}, strings.NewReader(""), &out, &errs)
		if code != command.NeverRan || !strings.Contains(errs.String(), "give another one with "+flag) {
			t.Errorf("%s: exit code %d\n%s%s", flag, code, &out, &errs)
		}
	}
}

func TestDemoPlain(t *testing.T) {
	t.Parallel()
	var out, errs bytes.Buffer
	if code := Run(t.Context(), []string{"demo", "--plain"}, strings.NewReader(""), &out, &errs); code != command.OK {
		t.Fatalf("exit code %d\n%s%s", code, &out, &errs)
	}
	for _, want := range []string{
		"1. A deploy over three nodes", "2. The last step fails", "3. kill -9", "4. The node is back",
		"✓ undone in reverse order", "attempt 2 is ok", "came back as a new incarnation", "✓ all 18 checks passed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

func TestDemoJSON(t *testing.T) {
	testkit.Long(t, "it runs the demo once more, in real time")
	t.Parallel()
	var out, errs bytes.Buffer
	if code := Run(t.Context(), []string{"demo", "--json"}, strings.NewReader(""), &out, &errs); code != command.OK {
		t.Fatalf("exit code %d\n%s%s", code, &out, &errs)
	}
	types := map[string]int{}
	var last struct {
		Type    string
		OK      bool
		Summary struct{ Checks, Failed int }
	}
	for line := range bytes.Lines(out.Bytes()) {
		if err := json.Unmarshal(line, &last); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		types[last.Type]++
	}
	if last.Type != "summary" || !last.OK || last.Summary.Checks != 18 || types["phase"] != 5 || types["check"] != 18 || types["change"] < 30 {
		t.Errorf("ended with %+v, after %v", last, types)
	}
}

func TestDemoDurable(t *testing.T) {
	testkit.Long(t, "it runs the demo once more, in real time")
	t.Parallel()
	var out, errs bytes.Buffer
	if code := Run(t.Context(), []string{"demo", "--durable", "--plain"}, strings.NewReader(""), &out, &errs); code != command.OK {
		t.Fatalf("exit code %d\n%s%s", code, &out, &errs)
	}
	for _, want := range []string{
		"kill -9 m", "resumed the run: 3 steps kept, 3 run", "resumed the run: 2 undos kept, 4 run, in this order: notify, ship, label, pack, pay, reserve",
		"✓ by the workers' journal each step was done once and undone once", "✓ all 10 checks passed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
