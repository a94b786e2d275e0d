package storage_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

func TestLeave_ReportsTheContentOfAnUnstoredHub(t *testing.T) {
	for want, use := range map[string]func(ctx context.Context, n *distgear.Node) error{
		"": func(ctx context.Context, n *distgear.Node) error {
			return errOf(shared.NewMap[string, int](n, "empty").Len(ctx))
		},
		`the latch "ready"`: func(ctx context.Context, n *distgear.Node) error {
			return errOf(shared.NewLatch(n, "ready", 2).CountDown(ctx, "a"))
		},
		`the Once "schema"`: func(ctx context.Context, n *distgear.Node) error {
			return shared.NewOnce(n, "schema").Do(ctx, func(context.Context) error { return nil })
		},
		"open durable runs": func(ctx context.Context, n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) },
		`the queue "mail"`: func(ctx context.Context, n *distgear.Node) error {
			return shared.NewQueue[int](n, "mail", 1).Put(ctx, 1)
		},
		`the map "stock"`: func(ctx context.Context, n *distgear.Node) error {
			return shared.NewMap[string, int](n, "stock").Store(ctx, "desk", 1)
		},
	} {
		for _, dir := range []string{"", distgear.InMemory} {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				ctx := network.Context()
				host := join(ctx, t, distgear.Config{Serve: "127.0.0.1:0", Dir: dir})
				must.OK(t, use(ctx, join(ctx, t, distgear.Config{Hub: host.HubURL(), Dir: distgear.InMemory})))

				if err := host.Leave(ctx); want == "" || dir == distgear.InMemory {
					must.OK(t, err)
				} else {
					must.Fail(t, err, distgear.ErrDropped, want, "--dir data")
				}
			})
		}
	}
}

func TestLeave_DoesNotReportASchedule(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx := network.Context()
		n := join(ctx, t, distgear.Config{Dir: distgear.InMemory})
		must.OK(t, schedule.EveryWith(ctx, n, "nightly", "@daily", order, "all", schedule.Config{}))
		time.Sleep(time.Minute)
		must.OK(t, n.Leave(ctx))
	})
}

func TestEvery_AsksForADirectoryAndNotForMemory(t *testing.T) {
	act := &distgear.Action[int, int]{Name: "act", Do: func(context.Context, int) (int, error) { return 0, nil }}
	every := func(dir string) error {
		n := join(t.Context(), t, distgear.Config{Dir: dir})
		return executor.Every(t.Context(), executor.Config{Durable: true}.New(n, "jobs"), "nightly", "@daily", act, 0)
	}

	for _, dir := range []string{"", distgear.InMemory} {
		err := every(dir)
		must.Fail(t, err, distgear.ErrInvalid, "DISTGEAR_DIR=data")
		must.Equal(t, "memory is suggested", strings.Contains(err.Error(), distgear.InMemory), false)
	}
	must.OK(t, every(t.TempDir()))
}

// hostThree starts three nodes that host hubs, on directories in parent unless that is empty.
func hostThree(t *testing.T, parent string) []*distgear.Node {
	t.Helper()
	ctx, routes := t.Context(), testkit.FreeAddrs(t, 3)
	hosts, errs := make([]*distgear.Node, 3), make([]error, 3)
	var joins sync.WaitGroup
	for i, route := range routes {
		joins.Go(func() {
			cfg := distgear.Config{Name: distgear.NodeName(fmt.Sprint("h", i)), Serve: "127.0.0.1:0", Route: route, Peers: strings.Join(routes, ",")}
			if parent != "" {
				cfg.Dir = filepath.Join(parent, string(cfg.Name))
			}
			hosts[i], errs[i] = tryJoin(ctx, t, cfg)
		})
	}
	joins.Wait()
	must.OK(t, errors.Join(errs...))
	return hosts
}

func TestLeave_ThreeUnstoredHubsThatStopTogetherReportTheirContent(t *testing.T) {
	ctx, hosts := t.Context(), hostThree(t, "")
	must.OK(t, shared.NewMap[string, int](hosts[0], "stock").Store(ctx, "desk", 1))

	errs := make([]error, len(hosts))
	var leaves sync.WaitGroup
	for i, host := range hosts {
		leaves.Go(func() { errs[i] = host.Leave(ctx) })
	}
	leaves.Wait()
	must.Fail(t, errors.Join(errs...), distgear.ErrDropped, "--dir data")
}

func TestLeave_TheSecondOfThreeUnstoredHubsReportsTheirContent(t *testing.T) {
	ctx, hosts := t.Context(), hostThree(t, "")
	stock := shared.NewMap[string, int](hosts[1], "stock")
	must.OK(t, errors.Join(stock.Store(ctx, "desk", 1), hosts[0].Leave(ctx)))
	testkit.Eventually(t, "two hubs serve", func() bool { return stock.Store(ctx, "desk", 2) == nil })
	must.Fail(t, hosts[1].Leave(ctx), distgear.ErrDropped, "--dir data")
}
