package shared_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

func TestAtomically_ValuesAreCopies(t *testing.T) {
	type cart struct{ Items map[string]int }
	hub := testcluster.Join(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
	for _, n := range []*distgear.Node{testcluster.Join(t, distgear.Config{Name: "alone"}), hub} {
		ctx, errNoMoney := t.Context(), errors.New("no money")
		carts, queue := shared.NewMap[string, cart](n, "carts"), shared.NewQueue[*cart](n, "queue", 0)
		must(t, errors.Join(carts.Store(ctx, "ann", cart{map[string]int{"tea": 1}}), queue.Put(ctx, &cart{map[string]int{"tea": 1}})))
		wantTeas := func(when string, want int) {
			t.Helper()
			if c, _, err := carts.LoadLatest(ctx, "ann"); c.Items["tea"] != want || err != nil {
				t.Errorf("%s, %s: %v, %v; want %d", n.Name(), when, c, err, want)
			}
		}

		is(t, "giving up", shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			for range 2 {
				c, _, loadErr := carts.In(tx).Load("ann")
				item, _, peekErr := queue.In(tx).Peek()
				if err := errors.Join(loadErr, peekErr); err != nil {
					return err
				}
				if c.Items["tea"] != 1 || item.Items["tea"] != 1 {
					t.Errorf("%s: a read sees a change that was not stored: %v, %v", n.Name(), c, item)
				}
				c.Items["tea"]++
				item.Items["tea"]++
			}
			return errNoMoney
		}), errNoMoney)
		wantTeas("after giving up", 1)

		// Each of these is overtaken once, and adds one tea.
		var rival func() error
		newRival := func() func() error {
			return sync.OnceValue(func() error {
				c, _, err := carts.LoadLatest(ctx, "ann")
				return errors.Join(err, carts.Store(ctx, "ann", c))
			})
		}
		rival = newRival()
		must(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			c, _, err := carts.In(tx).Load("ann")
			if err != nil {
				return err
			}
			c.Items["tea"]++
			carts.In(tx).Store("ann", c)
			c.Items["tea"] = 100
			return rival()
		}))
		wantTeas("after a transaction", 2)

		rival = newRival()
		_, _, err := carts.Compute(ctx, "ann", func(c cart, _ bool) (cart, bool) {
			c.Items["tea"]++
			must(t, rival())
			return c, true
		})
		must(t, err)
		wantTeas("after Compute", 3)
	}
}

func TestAtomically_DoesNotNest(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, _ txObjects) {
		ctx := t.Context()
		add := func(tx *shared.Tx) error { o.sum.In(tx).Add(1); return nil }

		var deep func(levels int) error
		deep = func(levels int) error {
			if levels == 0 {
				return shared.Atomically(ctx, o.n, add)
			}
			return deep(levels - 1)
		}

		must(t, shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
			is(t, "Atomically", deep(0), shared.ErrInvalid)
			is(t, "far down the stack", deep(200), shared.ErrInvalid)
			is(t, "Commit", shared.Commit(ctx, o.n, o.sum.ThenAdd(1)), shared.ErrInvalid)

			// A transaction that only reads does no harm, and one of another goroutine is a rival.
			must(t, shared.Commit(ctx, o.n, o.sum.IfValue(0)))
			rival := make(chan error)
			go func() { rival <- deep(200) }()
			return errors.Join(<-rival, add(tx))
		}))
		o.want(t, "0 0 2 []")
	})
}
