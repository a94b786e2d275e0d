package cli

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// TestEndings: doctor fails until an operator has ended the failed runs that are parked, and has seen the untaken signals.
func TestEndings(t *testing.T) {
	charge := &distgear.Action[string, string]{
		Name: "charge",
		Do:   func(_ context.Context, in string) (string, error) { return in, nil },
		Undo: func(context.Context, distgear.Did[string, string]) error { return nil },
	}
	order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := charge.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		return "", errors.New("out of stock")
	}}

	keeper := &distgear.Event[string, string]{Name: "keeper", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		var p distgear.Plan
		charge.Step(&p, distgear.Any(), in)
		return "", errors.Join(r.Do(ctx, &p), errors.New("out of stock"))
	}}
	parent := &distgear.Event[string, string]{Name: "parent", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return keeper.Run(ctx, r, distgear.Any(), in)
	}}

	look := &distgear.Action[string, string]{Name: "look", Do: charge.Do}
	looker := &distgear.Event[string, string]{Name: "looker", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		_, err := look.Run(ctx, r, distgear.Any(), in)
		return "", errors.Join(err, errors.New("out of stock"))
	}}

	n := testcluster.New(t, geartest.Nodes{}).Here()
	must.OK(t, n.Handle(charge, order, keeper, parent, look, looker))
	s, err := gateway.Listen(n, "127.0.0.1:0", gateway.Config{})
	must.OK(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context()) }()
	defer func() {
		_ = s.Close()
		must.OK(t, <-served)
	}()

	run := func(want command.Exit, says string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		if code := Run(t.Context(), append(args, "--gateway", s.URL()), strings.NewReader(""), &out, &out); code != want || !strings.Contains(out.String(), says) {
			t.Errorf("distgear %s: exit code %d, want %d and %q:\n%s", strings.Join(args, " "), code, want, says, &out)
		}
		if text := out.String(); strings.Contains(text, "runs adopt o1") || strings.Contains(text, "runs cancel o1") {
			t.Errorf("distgear %s recommends a command that would park the run again:\n%s", strings.Join(args, " "), text)
		}
	}
	becomes := func(id record.RunID, state record.RunState) {
		t.Helper()
		testkit.Eventually(t, "run "+string(id)+" is "+string(state), func() bool { return must.FindRun(t, n, id).State == state })
	}

	for _, id := range []string{"o1", "o2"} {
		must.Raise(t, n, order, "", distgear.ID(id))
		becomes(record.RunID(id), record.Parked)
	}
	run(command.Failed, "distgear runs rollback ID", "doctor")
	run(command.OK, "`KeepEffects: true`", "runs", "show", "o1")
	run(command.OK, "after either, `distgear runs retry o1`", "runs", "show", "o1")
	run(command.NeverRan, "`distgear runs keep o1`", "runs", "retry", "o1")
	run(command.NeverRan, "`distgear runs keep o1`", "runs", "adopt", "o1")
	run(command.NeverRan, "distgear runs approve", "runs", "signal", "o1", "approve pay", `{"approved":true}`)
	run(command.OK, "", "runs", "signal", "o2", "paid", "12")

	run(command.OK, "1 done", "runs", "rollback", "o1")
	becomes("o1", record.RolledBack)
	run(command.OK, "1 done", "runs", "keep", "o2")
	becomes("o2", record.Failed)
	run(command.NeverRan, "it is not parked", "runs", "rollback", "o2")

	run(command.Failed, "distgear runs acknowledge ID", "doctor")
	run(command.OK, "o2", "runs", "list", "--label", "distgear:signals=untaken")
	run(command.OK, "untaken signal paid", "runs", "show", "o2")
	run(command.NeverRan, "no untaken signal", "runs", "acknowledge", "o1")
	run(command.OK, "1 done", "runs", "acknowledge", "o2", "--reason", "refunded")
	run(command.OK, "1 failed, 1 rolled back", "doctor")

	must.Raise(t, n, parent, "", distgear.ID("p1"))
	becomes("p1", record.Failed)
	run(command.OK, "has kept the effects of its steps 1/charge", "runs", "show", "p1")
	run(command.OK, "not undone by parent: 1/keeper", "runs", "show", "p1")
	run(command.OK, "p1 ", "runs", "list", "--state", "failed")

	// This run calls no undo.
	must.Raise(t, n, looker, "", distgear.ID("l1"))
	becomes("l1", record.Failed)
	run(command.OK, "failed", "runs", "show", "l1")
	run(command.OK, "l1 ", "runs", "list", "--state", "failed")
	run(command.OK, "1 rolled back", "doctor")
}
