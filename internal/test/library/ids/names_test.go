package ids_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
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

func TestName_IsNotLeftUncomparedAmongManyHandlers(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		many := func(sharesName bool) (all []distgear.Handler) {
			for i := range 2000 {
				a := notify[mail]()
				a.Name, a.SharesName = fmt.Sprint("notify-", i), sharesName
				all = append(all, a)
			}
			return all
		}
		ops := network.JoinHub(network.StartHub("shop", time.Minute, notify[mail](), escalate[mail]()), "ops")
		must.Fail(t, ops.Handle(many(false)...), distgear.ErrInvalid, "SharesName: true")

		must.OK(t, ops.Handle(many(true)...))
		must.Fail(t, ops.Handle(notify[alarm]()), distgear.ErrRefused, `"notify"`)
	})
}

// whileItsNodeIsDown submits work for the handlers of a node that has left, and returns the hub.
func whileItsNodeIsDown(t *testing.T, network *testcluster.Network, submitWork func(hub *distgear.Node)) *distgear.Node {
	hub := network.StartHub("hub", time.Minute)
	shop := network.JoinHub(hub, "shop", notify[mail](), escalate[mail]())
	working(t, shop, executor.Config{Durable: true}, notify[mail]())
	testkit.Elapse(time.Second)
	must.OK(t, shop.Leave(t.Context()))

	submitWork(hub)
	testkit.Elapse(suspension)
	return hub
}

func TestName_StaysTakenWhileItsWorkWaits(t *testing.T) {
	for name, submitWork := range map[string]func(t *testing.T, n *distgear.Node){
		"run": func(t *testing.T, n *distgear.Node) { must.Raise(t, n, escalate[mail](), mail{}) },
		"task": func(t *testing.T, n *distgear.Node) {
			submit(t, executor.Config{Durable: true}.New(n, "pool"), notify[mail](), mail{})
		},
		"failed task": func(t *testing.T, n *distgear.Node) {
			ex := executor.Config{Durable: true}.New(n, "pool")
			submit(t, ex, notify[mail](), mail{}, executor.Deadline(time.Now().Add(time.Second)))
		},
		"schedule": func(t *testing.T, n *distgear.Node) {
			must.OK(t, executor.Every(t.Context(), executor.Config{Durable: true}.New(n, "pool"), "digest", "@every 24h", notify[mail](), mail{}))
		},
		"step": func(t *testing.T, n *distgear.Node) {
			order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
				return notify[mail]().Run(ctx, r, distgear.Any(), mail{})
			}}
			must.OK(t, n.Handle(order))
			must.Raise(t, n, order, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				hub := whileItsNodeIsDown(t, network, func(n *distgear.Node) { submitWork(t, n) })

				ops := network.JoinHub(hub, "ops")
				must.Fail(t, ops.Handle(notify[alarm]()), distgear.ErrRefused, `"notify"`, "SharesName: true")
				must.Fail(t, ops.Handle(escalate[alarm]()), distgear.ErrRefused, `"escalate"`)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				must.Fail(t, executor.Config{Durable: true}.New(ops, "pool").Work(ctx, 1, notify[alarm]()), distgear.ErrRefused, `"pool/notify"`)

				network.JoinHub(hub, "next", notify[alarm](), escalate[mail]()) // the next release of the shop
			})
		})
	}
}

func TestName_IsFreeWithoutNodesAndWork(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		network.JoinHub(whileItsNodeIsDown(t, network, func(*distgear.Node) {}), "ops", notify[alarm]())
	})
}

func TestName_ANodeLeavesIfItsNameWasTakenWhileItWasCutOff(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", time.Second)
		shop, other := network.JoinHub(hub, "shop", escalate[mail]()), network.JoinHub(hub, "other", keyOf[int]())
		network.Cut("shop")
		network.Cut("other")
		time.Sleep(5 * time.Second)

		network.JoinHub(hub, "ops", escalate[alarm](), notify[alarm]())
		network.Heal("shop")
		network.Heal("other")
		time.Sleep(time.Minute)
		must.Fail(t, shop.Err(), distgear.ErrLeft)
		must.OK(t, other.Err())
	})
}

func TestName_StaysTakenInTheDirectoryOfALoneProcess(t *testing.T) {
	dir := t.TempDir()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx := t.Context()
		config := func(hs ...distgear.Handler) distgear.Config {
			return distgear.Config{Dir: dir, Handlers: hs, Logger: testcluster.Quiet()}
		}

		shop := network.Join(config(escalate[mail](), keyOf[int]()))
		must.Raise(t, shop, escalate[mail](), mail{}, distgear.Delay(time.Hour))
		submit(t, executor.Config{Durable: true}.New(shop, "pool"), notify[mail](), mail{}, executor.Delay(time.Hour))
		must.OK(t, shop.Leave(ctx))

		_, err := distgear.Join(network.Context(), config(escalate[alarm]()))
		must.Fail(t, err, distgear.ErrRefused, `"escalate"`, "SharesName: true")

		// A submission would start a worker for the stored task.
		ops := network.Join(config())
		_, err = executor.Submit(ctx, executor.Config{Durable: true}.New(ops, "pool"), notify[alarm](), alarm{})
		must.Fail(t, err, distgear.ErrRefused, `"pool/notify"`)
		must.OK(t, ops.Leave(ctx))

		next := network.Join(config(escalate[alarm](), keyOf[int]())) // the next release of the shop
		submit(t, executor.Config{Durable: true}.New(next, "pool"), notify[alarm](), alarm{})
	})
}

func TestName_ANodeTakesNoWorkBeforeTheHubHasJudgedIt(t *testing.T) {
	for name, c := range map[string]struct {
		ttl         time.Duration
		handlesLate bool
	}{
		"its session has lapsed":         {ttl: time.Second},
		"its announcement has timed out": {ttl: 10 * time.Minute, handlesLate: true},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var taken atomic.Int32
				stranger := escalate[mail]()
				stranger.On = func(context.Context, *distgear.Run, mail) (int, error) { return int(taken.Add(1)), nil }

				hub := network.StartHub("hub", c.ttl)
				shop := network.JoinHub(hub, "shop")
				if !c.handlesLate {
					must.OK(t, shop.Handle(stranger))
				}
				time.Sleep(time.Second)
				network.Cut("shop")
				time.Sleep(5 * time.Second)

				// The other program leaves its runs to whichever node offers the event next.
				ops := network.JoinHub(hub, "ops", escalate[alarm](), notify[alarm]())
				if c.handlesLate {
					must.OK(t, shop.Handle(stranger))
				}
				must.OK(t, ops.Leave(t.Context()))
				must.Raise(t, hub, escalate[alarm](), alarm{})

				network.Heal("shop")
				time.Sleep(time.Minute)
				must.Equal(t, "runs that the stranger has taken", taken.Load(), 0)
				must.Fail(t, shop.Err(), distgear.ErrLeft)
			})
		})
	}
}

func TestName_IsAnnouncedWhenTheHubRespondsAgain(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", 10*time.Minute)
		shop := network.JoinHub(hub, "shop")
		network.Cut("shop")
		must.OK(t, shop.Handle(escalate[mail](), notify[mail]()))
		f := must.Raise(t, hub, escalate[mail](), mail{})

		network.Heal("shop")
		time.Sleep(time.Minute)
		must.Result(t, f)
		_, err := notify[mail]().Call(t.Context(), hub, distgear.Any(), mail{})
		must.OK(t, err)

		// An announcement that still waits does not keep the node from leaving.
		network.Cut("shop")
		must.OK(t, shop.Handle(keyOf[int]()))
		_ = shop.Leave(t.Context()) // the hub does not respond
		must.Fail(t, shop.Err(), distgear.ErrLeft)
	})
}

func TestName_AStrangerSetsNoRetention(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		stranger := escalate[mail]()
		stranger.Retain = time.Second

		hub := network.StartHub("hub", time.Second)
		shop := network.JoinHub(hub, "shop", stranger)
		time.Sleep(time.Second)
		network.Cut("shop")
		time.Sleep(30 * time.Second)

		network.JoinHub(hub, "ops", escalate[alarm](), notify[alarm]())
		time.Sleep(time.Second)
		network.Heal("shop")
		time.Sleep(time.Minute)
		must.Fail(t, shop.Err(), distgear.ErrLeft)

		must.Result(t, must.Raise(t, hub, escalate[alarm](), alarm{}, distgear.ID("fire")))
		time.Sleep(2 * time.Minute)
		_, err := escalate[alarm]().Raise(t.Context(), hub, alarm{Text: "other"}, distgear.ID("fire"))
		must.Fail(t, err, distgear.ErrConflict)
	})
}
