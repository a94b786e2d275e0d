package sides

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/shared"
)

// ErrTorn is the error of a transaction that reads different values from its two maps.
var ErrTorn = errors.New("the two maps differ")

// twoMaps is a Map whose Store is a transaction: it reads the key in two maps, and stores it in both.
type twoMaps struct {
	gearMap
	n      *distgear.Node
	second *shared.Map[string, string]
}

func newTwoMaps(sp spec, n *distgear.Node) twoMaps {
	m := twoMaps{gearMap{shared.NewMap[string, string](n, "first")}, n, shared.NewMap[string, string](n, "second")}
	if sp.Row == "shared-tx-uncached" {
		m.SetCacheSize(0)
		m.second.SetCacheSize(0)
	}
	return m
}

func (m twoMaps) Store(ctx context.Context, key, value string) error {
	return shared.Atomically(ctx, m.n, func(tx *shared.Tx) error {
		first, second := m.In(tx), m.second.In(tx)
		a, _, _ := first.Load(key)
		b, _, err := second.Load(key)
		if err == nil && a != b {
			return ErrTorn
		}

		first.Store(key, value)
		second.Store(key, value)
		return err
	})
}

// measureTransfers times a move between entries of two maps: in a transaction, and under locks.
func measureTransfers(sp spec, n *distgear.Node) (reply, error) {
	ctx := context.Background()
	from, to := shared.NewMap[int, int](n, "from"), shared.NewMap[int, int](n, "to")
	var fromLocks, toLocks []*shared.Mutex
	for i := range sp.Count {
		fromLocks, toLocks = append(fromLocks, from.Key(i)), append(toLocks, to.Key(i))
	}

	move := func(i int) error {
		a, _, errA := from.Load(ctx, i)
		b, _, errB := to.Load(ctx, i)
		return errors.Join(errA, errB, from.Store(ctx, i, a-1), to.Store(ctx, i, b+1))
	}
	under := func(m *shared.Mutex, f func() error) error {
		lease, err := m.Lock(ctx)
		if err != nil {
			return err
		}
		return errors.Join(f(), lease.Unlock())
	}

	var r [3]reply
	moved := 0
	for way, transfer := range []func(i int) error{
		func(i int) error {
			return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				a, _, _ := from.In(tx).Load(i)
				b, _, err := to.In(tx).Load(i)
				from.In(tx).Store(i, a-1)
				to.In(tx).Store(i, b+1)
				return err
			})
		},
		func(i int) error {
			return under(fromLocks[i], func() error { return under(toLocks[i], func() error { return move(i) }) })
		},
		func(i int) error { return under(fromLocks[0], func() error { return move(i) }) },
	} {
		var err error
		if r[way], err = proc.Paced(sp, func(k int) error { return transfer(k % sp.Count) }); err != nil {
			return reply{}, err
		}
		moved += int(r[way].Calls)
	}

	for e, err := range to.All(ctx) {
		if err != nil {
			return reply{}, err
		}
		moved -= e.Value
	}
	if moved != 0 {
		return reply{}, fmt.Errorf("%d moves are missing", moved)
	}

	v := r[0].Values
	v["two"], v["one"] = v["ns"]/r[1].Values["ns"], v["ns"]/r[2].Values["ns"]
	return r[0], nil
}
