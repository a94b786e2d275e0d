package space_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func TestFind_FirstUse(t *testing.T) {
	type job struct {
		Kind  string
		Frame int
		space.Unknown
	}

	for name, c := range map[string]*geartest.Cluster{"alone": geartest.Alone(t, geartest.Nodes{}), "nodes": geartest.StartCluster(t, geartest.Nodes{Count: 1})} {
		t.Run(name, func(t *testing.T) {
			ctx, n := t.Context(), c.Node(c.Name(0))
			check := func(ok bool, got ...any) {
				t.Helper()
				if !ok {
					t.Fatal(got...)
				}
			}

			jobs := space.New[job](n, "jobs")
			var all []job
			for i := range 20_000 {
				all = append(all, job{Kind: []string{"render", "mix"}[i%2], Frame: 19_999 - i})
			}
			for some := range slices.Chunk(all, 5000) {
				_, err := jobs.WriteAll(ctx, some)
				check(err == nil, err)
			}

			listed, err := jobs.List(ctx, space.AtLeast("Frame", 0))
			check(len(listed) == len(all) && listed[0].Value.Frame == 0, len(listed), err)
			j, err := jobs.Take(ctx, space.Like(job{Kind: "mix"}, "Frame"))
			check(j == job{Kind: "mix"}, j, err)
			j, err = jobs.Take(ctx, space.Where(func(j job) bool { return j.Frame == 19_000 }))
			check(j.Frame == 19_000, j, err)

			claim, err := jobs.Claim(ctx, time.Millisecond, space.Eq("Frame", 5))
			check(err == nil, err)
			again, err := jobs.Claim(ctx, 0, space.Eq("Frame", 5))
			check(err == nil && again.Attempts == 2, again, err)
			check(errors.Is(claim.Confirm(ctx), shared.ErrNotHeld))

			table := space.New[space.Tuple](n, "table")
			err = shared.Commit(ctx, n, again.ThenConfirm(), table.ThenWrite(space.Tuple{"fork", 3, 2.0}))
			check(err == nil, err)
			err = shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				fork, err := table.In(tx).Take(space.Match("fork", space.AnyNumber, 2))
				check(slices.Equal(fork, space.Tuple{"fork", 3, 2.0}), fork, err)
				return err
			})
			left, _ := table.Count(ctx)
			check(err == nil && left == 0, left, err)
		})
	}
}
