package space_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// Each way to take is repeated over a slow link until the node has left. No outcome is unknown.
func TestLeave_LosesNoEntry(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		const entries = 200
		next := network.Join(distgear.Config{Name: "next", Serve: "127.0.0.1:4222"})
		old := network.Join(distgear.Config{Name: "old", Hub: next.HubURL()})
		takes := map[string]func(ctx context.Context, name string) (int, error){
			"Take": func(ctx context.Context, name string) (int, error) {
				_, err := space.New[item](old, name).Take(ctx)
				return 1, err
			},
			"no match": func(ctx context.Context, name string) (int, error) {
				_, err := space.New[item](old, name).Take(ctx, space.Eq("Name", "none"))
				return 1, err
			},
			"TakeUpTo": func(ctx context.Context, name string) (int, error) {
				got, err := space.New[item](old, name).TakeUpTo(ctx, 3)
				return len(got), err
			},
			"Claim": func(ctx context.Context, name string) (int, error) {
				claim, err := space.New[item](old, name).Claim(ctx, 0)
				if err != nil {
					return 0, err
				}
				return 1, claim.Confirm(ctx)
			},
			"a transaction": func(ctx context.Context, name string) (int, error) {
				return 1, shared.Atomically(ctx, old, func(tx *shared.Tx) error { _, err := space.New[item](old, name).In(tx).Take(); return err })
			},
			"another type": func(ctx context.Context, name string) (int, error) { // the entry goes back
				_, err := space.New[struct{ N string }](old, name).Take(ctx)
				if errors.Is(err, shared.ErrInvalid) && !errors.Is(err, distgear.ErrUnknown) {
					err = nil
				}
				return 0, err
			},
		}

		network.Delay("old", 20*time.Millisecond)
		var takers sync.WaitGroup
		var mu sync.Mutex
		taken := map[string]int{}
		for how, take := range takes {
			for i := range 4 {
				name := fmt.Sprint(how, i)
				_, err := space.New[item](next, name).WriteAll(t.Context(), make([]item, entries))
				must(t, err)

				takers.Go(func() {
					sum := 0
					n, err := take(t.Context(), name)
					for ; err == nil; n, err = take(t.Context(), name) {
						sum += n
					}
					if !errors.Is(err, distgear.ErrLeft) || errors.Is(err, distgear.ErrUnknown) {
						t.Errorf("%s: %v", name, err)
					}

					mu.Lock()
					defer mu.Unlock()
					taken[name] = sum
				})
				testkit.Elapse(21 * time.Millisecond) // so that they are at different points of their round trips
			}
		}
		testkit.Elapse(200 * time.Millisecond)

		must(t, old.Leave(t.Context()))
		takers.Wait()
		testkit.Elapse(time.Second) // the end of the session reaches the hub, which releases the claims
		for name, sum := range taken {
			if remaining, err := space.New[item](next, name).Count(t.Context()); err != nil || sum+remaining != entries {
				t.Errorf("%s: %d taken and %d left of %d: %v", name, sum, remaining, entries, err)
			}
		}
	})
}
