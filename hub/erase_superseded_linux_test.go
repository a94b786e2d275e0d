package hub_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func TestErase_TheLargeValuesOfASupersededRun(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir()}
	h, dirs, ctx := startHub(t, cfg), []string{cfg.Dir}, t.Context()
	c := joinCustomers(t, h.URL())
	cart := &distgear.Event[string, int]{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (int, error) {
		return 0, errors.Join(testkit.ReceiveSignal(ctx, r, "go", nil), errors.New("it fails"))
	}}
	expect.OK(t, c.node.Handle(cart))
	for _, who := range []string{"ann", "bob"} {
		<-expect.Raise(t, c.node, cart, strings.Repeat(secret(who), 10_000), distgear.ID("c"), distgear.Signal{Name: "go"}).Done()
	}
	wantSecrets(t, dirs, []string{"ann"})

	sum, err := c.node.RepairRuns(ctx, record.Repair{Action: record.RepairDelete, IDs: []record.RunID{"c/@0"}, Reason: "on request"}, nil)
	expect.OK(t, err)
	expect.Equal(t, "deleted", sum.Done, 1)
	expect.OK(t, h.EraseNow(ctx))
	if found := findSecrets(t, dirs, []string{"ann"}); strings.Contains(found["ann"], "values") {
		t.Errorf("the files still have %q", found)
	}
	expect.FindRun(t, c.node, "c")
}
