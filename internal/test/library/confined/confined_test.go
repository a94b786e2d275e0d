package confined_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

type (
	action = distgear.Action[string, string]
	event  = distgear.Event[string, string]
)

const workersToken = "the-token-of-the-workers"

// startHub returns the node of a hub with a rights file, and a context for the test's calls.
func startHub(t *testing.T) (context.Context, *distgear.Node) {
	rights := filepath.Join(t.TempDir(), "rights.yaml")
	must.OK(t, os.WriteFile(rights, []byte("workers: {may: join, nodes: w-*, token: "+workersToken+"}\n"), 0o600))

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx, testcluster.Join(t, distgear.Config{Name: "front", Serve: "127.0.0.1:0", Token: "secret", Rights: rights, Logger: testcluster.Quiet()})
}

// joinConfined adds a node whose messages all pass the hub's server.
func joinConfined(t *testing.T, hub *distgear.Node, name cluster.NodeName, keys string, handlers ...distgear.Handler) *distgear.Node {
	return testcluster.Join(t, distgear.Config{
		Name: name, Hub: hub.HubURL(), Token: workersToken, EncryptionKeys: keys, NoDirect: true, Handlers: handlers, Logger: testcluster.Quiet(),
	})
}

// raiseInTransaction raises an event in a transaction of shared objects.
func raiseInTransaction(ctx context.Context, n *distgear.Node, e *event, in string, opts ...distgear.RaiseOption) error {
	return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		_, err := e.RaiseIn(ctx, tx, in, opts...)
		return err
	})
}

// The hub's policy drops what it does not list. One sealed run passes a transaction, a reply, a resealing, a limit,
// a large step with progress, a search and a retry.
func TestConfined_NodesUseAllFeatures(t *testing.T) {
	t.Parallel()
	ctx, hub := startHub(t)
	large := strings.Repeat("x", distgear.MaxPayload+1)

	var mended atomic.Bool
	echo := &action{Name: "echo", Limits: distgear.Limits{Concurrency: 1}, Do: func(ctx context.Context, in string) (string, error) {
		if !mended.Load() {
			return "", distgear.Clean(errors.New("the bank is down"))
		}
		return in, distgear.Progress(ctx, "half")
	}}
	order := &event{Name: "order", Durable: true, Limits: distgear.Limits{KeyConcurrency: 1}}
	order.On = func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
		m, err := r.Receive(ctx, "pay")
		if err != nil {
			return "", err
		}
		if err := errors.Join(r.SetStatus("paid"), m.Reply("thanks")); err != nil {
			return "", err
		}
		out, err := echo.Run(ctx, r, distgear.Any(), large)
		return fmt.Sprint(out == large), err
	}

	key := seal.NewKey()
	joinConfined(t, hub, "w-steps", key, echo)
	joinConfined(t, hub, "w-runs", key, order)
	caller := joinConfined(t, hub, "w-caller", key)

	must.OK(t, raiseInTransaction(ctx, caller, order, "tea", distgear.ID("o"), distgear.Key("ann"), distgear.Label("customer", "ann")))
	_, err := caller.ResealRuns(ctx)
	must.OK(t, err)
	if keys, err := caller.EncryptionKeys(ctx); err != nil || !strings.Contains(fmt.Sprintf("%+v", keys), "Runs:1") {
		t.Errorf("the keys: %+v, %v", keys, err)
	}

	var reply string
	if err := caller.AskRun(ctx, "o", distgear.Signal{Name: "pay", Value: 12}, &reply); err != nil || reply != "thanks" {
		t.Fatalf("the reply: %q, %v", reply, err)
	}
	await := func() (string, error) {
		f, err := order.Find(ctx, caller, "o")
		must.OK(t, err)
		return f.Wait(ctx)
	}
	if _, err := await(); !strings.Contains(fmt.Sprint(err), "the bank is down") {
		t.Fatalf("the first end: %v", err)
	}

	mended.Store(true)
	repair := record.Repair{Action: record.RepairRetry, Query: record.Query{Labels: map[string]string{"customer": "ann"}}, Reason: "the bank is back"}
	if sum, err := caller.RepairRuns(ctx, repair, nil); err != nil || sum.Done != 1 {
		t.Fatalf("the repair: %+v, %v", sum, err)
	}
	if out, err := await(); err != nil || out != "true" {
		t.Errorf("the second end: %q, %v", out, err)
	}
	if rec, err := caller.FindRun(ctx, "o"); err != nil || string(rec.Status) != `"paid"` {
		t.Errorf("the status: %s, %v", rec.Status, err)
	}
}

// The hub's tests have the same for Raise, steps, forks and schedule.Every.
func TestConfined_NoWayRaisesTheHubsEvents(t *testing.T) {
	t.Parallel()
	ctx, hub := startHub(t)
	lost := &event{Name: distgear.NodeLost, Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) {
		return "", errors.New("it has failed")
	}}
	outer := &event{Name: "outer", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		_, err := lost.RaiseFrom(ctx, r, in)
		return "", err
	}}
	worker := joinConfined(t, hub, "w-1", "", lost, outer)

	run := func(n *distgear.Node, e *event, opts ...distgear.RaiseOption) error {
		f, err := e.Raise(ctx, n, "ann", opts...)
		if err == nil {
			_, err = f.Wait(ctx)
		}
		return err
	}
	if err := run(hub, lost, distgear.ID("failed")); !strings.Contains(fmt.Sprint(err), "it has failed") {
		t.Fatalf("the hub's raise: %v", err)
	}

	for way, err := range map[string]error{
		"RaiseIn":   raiseInTransaction(ctx, worker, lost, "ann"),
		"RaiseFrom": run(worker, outer),
		"a Signal":  run(worker, lost, distgear.ID("failed"), distgear.Signal{Name: "again"}),
		"Debounce":  run(worker, lost, distgear.Debounce{Key: "ann", Quiet: 1}),
		"EveryWith": schedule.EveryWith(ctx, worker, "s", "@daily", lost, "ann", schedule.Config{Overlap: schedule.Skip}),
		"RetryRun":  worker.RetryRun(ctx, "failed"),
	} {
		if !strings.Contains(fmt.Sprint(err), "raised only by the hub") {
			t.Errorf("%s: %v", way, err)
		}
	}
}
