package shared_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// locksOf is how many locks a node keeps.
func locksOf(n *distgear.Node) (all int) {
	for _, v := range nodeapi.Of(n).Values() {
		if _, ok := v.(*objects.Lock); ok {
			all++
		}
	}
	return all
}

// TestMutex_IdleIsForgotten: by the hub, and by the node when nobody has a handle; who has one goes on.
func TestMutex_IdleIsForgotten(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[1]
		open := func() (all int) {
			for _, s := range collect(t, shared.Sessions(ctx, nodes[0])) {
				all += s.Open
			}
			if !nodeapi.Of(n).Ledger.Alone() {
				all -= 2 // the map, and the claim on the form of its keys
			}
			return all
		}
		kept := shared.NewMutex(n, "kept")
		var last shared.Token
		use := func() {
			t.Helper()
			must(t, kept.Do(ctx, func(_ context.Context, now shared.Token) error {
				if now <= last {
					t.Errorf("token %d after %d", now, last)
				}
				last = now
				return nil
			}))
		}
		use()
		held, err := shared.NewMutex(n, "held").Lock(ctx)
		must(t, err)
		byKey := shared.NewMap[int, int](n, "map")
		for i := range 100 {
			must(t, byKey.Key(i).Do(ctx, nothing))
		}
		objects.CloseIdleLocks(nodeapi.Of(n))
		if all := open(); all != 102 {
			t.Fatalf("%d are open", all)
		}
		use()
		objects.CloseIdleLocks(nodeapi.Of(n))
		testkit.Eventually(t, "what was used since, or is held, is open", func() bool { return open() == 2 })
		testkit.Eventually(t, "the others are forgotten", func() bool { runtime.GC(); return locksOf(n) == 2 })
		objects.CloseIdleLocks(nodeapi.Of(n))
		objects.CloseIdleLocks(nodeapi.Of(n))
		testkit.Eventually(t, "what is held is open", func() bool { return open() == 1 })
		use()
		must(t, held.Unlock())
	})
}

// TestMutex_TidyWhileInUse: whatever is closed under a lock that is wanted.
func TestMutex_TidyWhileInUse(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		stop := make(chan struct{})
		var tidying, users sync.WaitGroup
		for _, n := range nodes {
			tidying.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						objects.CloseIdleLocks(nodeapi.Of(n))
						runtime.Gosched() // or the three would starve the package's other tests
					}
				}
			})
		}
		var holders [2]atomic.Int32 // of each lock
		for i := range 6 {
			users.Go(func() {
				for k := range 25 {
					m := shared.NewMutex(nodes[i%3], fmt.Sprint("m", k%2))
					err := m.Do(t.Context(), func(context.Context, shared.Token) error {
						defer holders[k%2].Add(-1)
						if holders[k%2].Add(1) > 1 {
							t.Error("the lock has two holders")
						}
						testkit.Elapse(time.Millisecond) // a wrong grant needs time to reach another node
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		users.Wait()
		close(stop)
		tidying.Wait()
	})
}
