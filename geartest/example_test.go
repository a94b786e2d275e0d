package geartest_test

import (
	"context"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
)

var double = &distgear.Action[int, int]{
	Name: "double",
	Do:   func(_ context.Context, x int) (int, error) { return 2 * x, nil },
}

func handlers(*distgear.Node) []distgear.Handler { return []distgear.Handler{double} }

// testWorkerLeaves checks that calls still succeed after one of two workers has left.
func testWorkerLeaves(t *testing.T) {
	c := geartest.StartCluster(t, geartest.Nodes{Count: 2, Handlers: handlers})

	if err := c.Node("node-1").Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.Await("node-1", cluster.Left)

	if got, err := double.Call(t.Context(), c.Here(), distgear.Any(), 21); got != 42 || err != nil {
		t.Errorf("double(21) = %d, %v; want 42", got, err)
	}
}

// StartCluster needs a test. In your package, name the function above TestWorkerLeaves.
func ExampleStartCluster() {
	_ = testWorkerLeaves
}
