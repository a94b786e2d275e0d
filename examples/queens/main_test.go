package main

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/space"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{"queens": func(context.Context, []string) error { main(); return nil }})
}

func TestPlacements(t *testing.T) {
	said := geartest.Same(t, geartest.Program{
		Role: "queens", Processes: 3, Leads: 1,
		Args: func(i, _ int) []string {
			if i > 0 {
				return []string{"-work"}
			}
			return []string{"-n", "9"}
		},
		Keep: func(line string) bool { return !strings.HasPrefix(line, "works as") },
	})
	if want := "9 queens have 352 solutions\n"; said != want {
		t.Errorf("it printed %q, want %q", said, want)
	}
}

// A worker leaves with a task that it has not finished.
func TestWorkerLeaves(t *testing.T) {
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	found := make(chan int64, 1) // one answer
	go func() {
		defer stop()
		solutions, _ := search(ctx, c.Here(), 8)
		found <- solutions
	}()

	leaver := c.Node(c.Name(0))
	if _, err := space.New[task](leaver, "queens").Claim(ctx, 0); err != nil {
		t.Fatal(err)
	}
	if err := leaver.Leave(ctx); err != nil {
		t.Fatal(err)
	}

	_ = work(ctx, c.Here()) // until the search is over
	if solutions := <-found; solutions != 92 {
		t.Errorf("%d solutions, want 92", solutions)
	}
}
