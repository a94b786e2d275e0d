package cli

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestParkedRuns: commands that cannot help a parked run end with exit code 3, change nothing, and say what to start.
func TestParkedRuns(t *testing.T) {
	join := func(cfg distgear.Config) (n *distgear.Node, leave func()) {
		t.Helper()
		cfg.Logger = slog.New(slog.DiscardHandler)
		cfg.Dir = cmp.Or(cfg.Dir, distgear.InMemory)
		n, err := distgear.Join(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		return n, func() {
			ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
			defer cancel()
			if err := n.Leave(ctx); err != nil {
				t.Error(err)
			}
		}
	}
	hub, leaveHub := join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	defer leaveHub()
	s, err := gateway.Listen(hub, "127.0.0.1:0", gateway.Config{})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context()) }()
	defer func() {
		_ = s.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()

	// A program that handles orders, and one whose new version checks them before it reserves anything.
	program := func(name string, isNew bool) (leave func()) {
		do := func(_ context.Context, in string) (string, error) { return in, nil }
		check := &distgear.Action[string, string]{Name: "check", Do: do}
		reserve := &distgear.Action[string, string]{Name: "reserve", Do: do, Undo: func(context.Context, distgear.Did[string, string]) error { return nil }}
		order := &distgear.Event[string, string]{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			p := distgear.Plan{Name: "accept", Rollback: true}
			var checked []distgear.Dep
			if isNew {
				checked = append(checked, check.Step(&p, distgear.Any(), in))
			}
			reserve.Step(&p, distgear.Any(), in, checked...)
			if err := r.Do(ctx, &p); err != nil {
				return "", err
			}
			return in, testkit.ReceiveSignal(ctx, r, "paid", nil)
		}}
		_, leave = join(distgear.Config{Hub: hub.HubURL(), Name: cluster.NodeName(name), Handlers: []distgear.Handler{check, reserve, order}})
		testkit.Eventually(t, "the hub knows what "+name+" handles", func() bool {
			for m := range hub.Members(t.Context()) {
				if string(m.Name) == name && slices.Contains(m.Kinds, "order") {
					return true
				}
			}
			return false
		})
		return leave
	}

	distgearCommand := func(want command.Exit, says string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		if code := Run(t.Context(), append(args, "--gateway", s.URL()), strings.NewReader(""), &out, &out); code != want || !strings.Contains(out.String(), says) {
			t.Errorf("distgear %s: exit code %d, want %d and %q:\n%s", strings.Join(args, " "), code, want, says, &out)
		}
	}
	becomes := func(state string) {
		t.Helper()
		testkit.Eventually(t, "run o1 is "+state, func() bool {
			rec, err := hub.FindRun(t.Context(), "o1")
			return err == nil && string(rec.State) == state && (state != "waiting" || len(rec.Waits) > 0)
		})
	}
	isParked := func() bool {
		t.Helper()
		rec, err := hub.FindRun(t.Context(), "o1")
		if err != nil {
			t.Fatal(err)
		}
		return rec.State == "parked"
	}

	leave := program("old", false)
	distgearCommand(command.OK, "o1", "raise", "order", `"a book"`, "--async", "--id", "o1")
	becomes("waiting")
	distgearCommand(command.OK, "until woken", "tasks", "distgear:events")
	distgearCommand(command.OK, "until something wakes it", "tasks", "show", "distgear:events", "o1")
	leave()

	leave = program("new", true)
	distgearCommand(command.OK, "", "runs", "signal", "o1", "paid")
	becomes("parked")
	distgearCommand(command.NeverRan, "start a program", "runs", "adopt", "o1")
	distgearCommand(command.Failed, "distgear runs adopt ID", "doctor")
	leave()

	// A node retries parked runs a moment after it has joined. If it left just then, the run waits for a node.
	for i := 0; !isParked(); i++ {
		if i == 5 {
			t.Fatal("run o1 does not stay parked when its node leaves")
		}
		leave = program("new", true)
		becomes("parked")
		leave()
	}

	distgearCommand(command.NeverRan, "start a program", "runs", "adopt", "o1")
	distgearCommand(command.NeverRan, "start a program", "runs", "cancel", "o1")
	distgearCommand(command.NeverRan, "distgear runs cancel o1", "tasks", "cancel", "distgear:events", "o1")
	becomes("parked")

	leave = program("newer", true)
	defer leave()
	distgearCommand(command.OK, "", "runs", "cancel", "o1")
	becomes("cancelled")
	distgearCommand(command.OK, "step check: new: check, after nothing\n", "runs", "show", "o1") // the whole reason why it was parked
}
