package ids_test

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

type (
	mail  struct{ To, Text string }
	alarm struct{ To, Text, Severity string }
)

func notify[In any]() *distgear.Action[In, int] {
	return &distgear.Action[In, int]{Name: "notify", Do: func(context.Context, In) (int, error) { return 0, nil }}
}

func escalate[In any]() *distgear.Event[In, int] {
	return &distgear.Event[In, int]{Name: "escalate", Durable: true, On: func(context.Context, *distgear.Run, In) (int, error) { return 0, nil }}
}

func TestName_IsRefusedToAnUnrelatedHandler(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		shop := network.StartHub("shop", time.Minute, notify[mail](), escalate[mail]())
		working(t, shop, executor.Config{Durable: true}, notify[mail]())
		time.Sleep(time.Second)

		cfg := distgear.Config{Name: "ops", Hub: shop.HubURL(), Handlers: []distgear.Handler{notify[alarm]()}, Logger: testcluster.Quiet()}
		network.Attach(&cfg)
		_, err := distgear.Join(network.Context(), cfg)
		must.Fail(t, err, distgear.ErrRefused, `"notify"`, "node shop", "SharesName: true")

		ops := network.JoinHub(shop, "ops", keyOf[int]())
		must.Fail(t, ops.Handle(notify[alarm]()), distgear.ErrRefused, `"notify"`)
		must.Fail(t, ops.Handle(escalate[alarm]()), distgear.ErrRefused, `"escalate"`)
		must.Fail(t, executor.Config{Durable: true}.New(ops, "pool").Work(t.Context(), 1, notify[alarm]()), distgear.ErrRefused, `"pool/notify"`)

		declared := notify[alarm]()
		declared.SharesName = true
		must.OK(t, ops.Handle(declared))

		// The next release of the shop has both renamed the type and added a field.
		network.JoinHub(shop, "next", notify[alarm](), escalate[mail]())
	})
}
