package gateway

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

func (*fake) recordJournal(context.Context, record.RunID) (*durable.Recording, error) {
	return nil, distgear.ErrNoRun
}

func TestRecording_IsReplayed(t *testing.T) {
	t.Parallel()
	charge := &distgear.Action[string, string]{Name: "charge", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	order := func(step string) *distgear.Event[string, string] {
		return &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			var p distgear.Plan
			charge.Step(&p, distgear.Any(), in).Named(step)
			return "", r.Do(ctx, &p)
		}}
	}
	ping := &distgear.Event[int, int]{Name: "ping", On: func(context.Context, *distgear.Run, int) (int, error) { return 0, nil }}

	keys := "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL, EncryptionKeys: keys}, charge, order("pay"), ping)
	h := newHandler(nodeBackend{n}, Config{}, nil)
	do(t, h, "POST", "/v1/events/order?id=order-7", `"ann"`)
	do(t, h, "POST", "/v1/events/ping?id=ping-1", "1")

	file := filepath.Join(t.TempDir(), "order-7.json")
	if err := os.WriteFile(file, []byte(do(t, h, "GET", "/v1/runs/order-7/recording", "").body), 0o600); err != nil {
		t.Fatal(err)
	}
	journal, err := replay.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := journal.Check(t.Context(), order("pay")); err != nil {
		t.Errorf("the same handler: %v", err)
	}
	if _, differs := errors.AsType[*replay.Difference](journal.Check(t.Context(), order("bill"))); !differs {
		t.Error("a handler with another step passes")
	}

	do(t, h, "GET", "/v1/runs/none/recording", "").problem(t, 404, "unknown-run", "never ran")
	if a := do(t, h, "GET", "/v1/runs/ping-1/recording", ""); !strings.Contains(a.body, "not durable") {
		t.Error(a)
	}

	// An empty journal would pass with any handler.
	keyless, _ := member(t, distgear.Config{Name: "keyless", Hub: n.HubURL()})
	if a := do(t, newHandler(nodeBackend{keyless}, Config{}, nil), "GET", "/v1/runs/order-7/recording", ""); a.status < 400 || !strings.Contains(a.body, "key") {
		t.Error(a)
	}
}
