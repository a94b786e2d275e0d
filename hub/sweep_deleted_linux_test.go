package hub_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/transport/wire"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func TestSweep_ADeletionSparesLaterValuesOfItsID(t *testing.T) {
	t.Parallel()
	var log notes
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	c, store, ctx := joinCustomers(t, h.URL()), h.LargeValues(), t.Context()
	expect.Result(t, expect.Raise(t, c.node, errand, strings.Repeat("x", 100<<10), distgear.ID("x")))
	c.raiseOthers()
	_, err := c.node.RepairRuns(ctx, record.Repair{Action: record.RepairDelete, IDs: []record.RunID{"x"}, Reason: "on request"}, nil)
	expect.OK(t, err)
	c.raiseOthers()

	// The ledger does not know of a submission that waits for room.
	waiting := wire.TaskObject(proto.RunsExecutor, "x", "input")
	expect.OK(t, store.Put(ctx, waiting, []byte("needed")))
	expect.OK(t, h.EraseNow(ctx))

	left, err := store.List(ctx)
	expect.OK(t, err)
	if len(left) != 1 || left[0].Name != waiting {
		t.Errorf("the store has %v, want only %s", left, waiting)
	}
	expect.Equal(t, "the hub warns of it", strings.Contains(log.String(), "erased only after a day"), true)
}

// raiseOthers makes the clocks advance by more than their resolution.
func (c customers) raiseOthers() {
	for range 20 {
		expect.Result(c.t, expect.Raise(c.t, c.node, errand, ""))
	}
}
