package testcluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

// deployedParts is the number of parts in RunWithDeploys.
const deployedParts = 3

// deployed has the nodes that come and go, by the index of their part.
type deployed [deployedParts]struct {
	begun  chan struct{}                 // closed when the first node has joined, or none will
	newest atomic.Pointer[distgear.Node] // nil means Part.Node
}

type deployedKey struct{}

// RunWithDeploys runs scenarios for the given time, while the node of each part is replaced again and again:
// the next one joins, and the old one leaves in order. Nothing else disturbs them. The scenarios must get their
// node from [NodeOf], and ask again after distgear.ErrLeft.
//
// This is no geartest.Mode, because scenarios run in all modes by default, and expect Part.Node to stay.
func RunWithDeploys(t *testing.T, least time.Duration, makes ...func() geartest.Scenario) {
	t.Helper()
	nodes := new(deployed)
	for i := range nodes {
		nodes[i].begun = make(chan struct{})
	}

	all := []func() geartest.Scenario{func() geartest.Scenario { return geartest.Scenario{Name: "deploys", Run: nodes.replace} }}
	for _, newScenario := range makes {
		all = append(all, func() geartest.Scenario {
			s := newScenario()
			run := s.Run
			s.Run = func(ctx context.Context, p *geartest.Part) error {
				return run(context.WithValue(ctx, deployedKey{}, nodes), p)
			}
			return s
		})
	}

	geartest.RunScenarios(t, geartest.Matrix{
		Placements: []geartest.Placement{geartest.OnNodes}, Modes: []geartest.Mode{geartest.Calm},
		Count: deployedParts, Seed: testkit.Seed(t), Least: least,
	}, all...)
}

// NodeOf returns the node that a part should use now, and reports whether it runs in [RunWithDeploys].
func NodeOf(ctx context.Context, p *geartest.Part) (n *distgear.Node, deploying bool) {
	nodes, deploying := ctx.Value(deployedKey{}).(*deployed)
	if deploying {
		<-nodes[p.Index].begun
		if n := nodes[p.Index].newest.Load(); n != nil {
			return n, true
		}
	}
	return p.Node, deploying
}

// replace replaces the node of a part until the time is over.
func (d *deployed) replace(ctx context.Context, p *geartest.Part) (err error) {
	begin := sync.OnceFunc(func() { close(d[p.Index].begun) })
	switchTo := func(next *distgear.Node) error {
		old := d[p.Index].newest.Swap(next)
		if begin(); old != nil {
			return old.Leave(ctx)
		}
		return nil
	}

	for i := 0; err == nil && p.Going(); i++ {
		var next *distgear.Node
		name := cluster.NodeName(fmt.Sprintf("part-%d-%d", p.Index, i))
		if next, err = distgear.Join(ctx, distgear.Config{Name: name, Hub: p.Node.HubURL()}); err == nil {
			err = switchTo(next)
		}
	}
	return errors.Join(err, switchTo(nil))
}
