package gateway

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// A signal that is too large gets the status of other bodies that are too large.
func TestSignal_TooLarge(t *testing.T) {
	waits := &distgear.Event[int, int]{Name: "waits", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		return 0, testkit.ReceiveSignal(ctx, r, "go", nil)
	}}
	n := joined(t, waits)
	f, err := waits.Raise(t.Context(), n, 0, distgear.ID("r"))
	if err != nil {
		t.Fatal(err)
	}

	h := New(n, Config{})
	do(t, h, "POST", "/v1/runs/r/signal", `{"name":"go","value":"`+strings.Repeat("x", 300<<10)+`"}`).problem(t, 413, "too-large", "never ran")
	if a := do(t, h, "POST", "/v1/runs/r/signal", `{"name":"go"}`); a.status != 202 {
		t.Fatal(a)
	}
	<-f.Done()
}

// A fork is no way for a client to raise an event of the hub with an input of its own.
func TestFork_EventOfTheHub(t *testing.T) {
	h := serve(&fake{
		records: []record.Run{{ID: "r", Event: distgear.NodeLost, State: record.OK, Durable: true}},
		onRun:   func(string, record.RunID, ...string) error { return nil },
	}, Config{})

	do(t, h, "POST", "/v1/runs/r/fork", `{"from":"s","input":{"name":"db-1"}}`).problem(t, 409, "conflict", "never ran")
	if a := do(t, h, "POST", "/v1/runs/r/fork", `{"from":"s"}`); a.status != 202 {
		t.Error(a)
	}
}
