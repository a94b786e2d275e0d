package storage_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

func TestLeave_ReportsTheContentOfAnUnstoredHub(t *testing.T) {
	for want, use := range map[string]func(ctx context.Context, n *distgear.Node) error{
		"": func(ctx context.Context, n *distgear.Node) error {
			return errOf(shared.NewMap[string, int](n, "empty").Len(ctx))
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

func TestLeave_TheSecondOfThreeUnstoredHubsReportsTheirContent(t *testing.T) {
	ctx, routes := t.Context(), testkit.FreeAddrs(t, 3)
	hosts, errs := make([]*distgear.Node, 3), make([]error, 3)
	var joins sync.WaitGroup
	for i, route := range routes {
		joins.Go(func() {
			name := distgear.NodeName(fmt.Sprint("h", i))
			hosts[i], errs[i] = tryJoin(ctx, t, distgear.Config{Name: name, Serve: "127.0.0.1:0", Route: route, Peers: strings.Join(routes, ",")})
		})
	}
	joins.Wait()
	must.OK(t, errors.Join(errs...))

	stock := shared.NewMap[string, int](hosts[1], "stock")
	must.OK(t, errors.Join(stock.Store(ctx, "desk", 1), hosts[0].Leave(ctx)))
	testkit.Eventually(t, "two hubs serve", func() bool { return stock.Store(ctx, "desk", 2) == nil })
	must.Fail(t, hosts[1].Leave(ctx), distgear.ErrDropped, "--dir data")
}
