// Philosophers is Dijkstra's dining philosophers. The forks are tuples, and a transaction takes both or
// neither, so there is no deadlock. Run it once, or several times with DISTGEAR_HUB set: all guests then
// share the five forks.
//
// A guest that is killed while it eats keeps its forks. See the example queens for work that comes back.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

const seats, meals = 5, 20

// dine has the philosopher at a seat eat once.
func dine(ctx context.Context, n *distgear.Node, table *space.Space[space.Tuple], seat int, eat func()) error {
	left, right := space.Tuple{"fork", seat}, space.Tuple{"fork", (seat + 1) % seats}
	if err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		_, errLeft := table.In(tx).Take(space.Match(left...))
		_, errRight := table.In(tx).Take(space.Match(right...))
		return errors.Join(errLeft, errRight)
	}); err != nil {
		return err
	}
	eat()
	return shared.Commit(ctx, n, table.ThenWrite(left), table.ThenWrite(right))
}

// layTable puts the forks on the table, unless another process has done that.
func layTable(ctx context.Context, n *distgear.Node, table *space.Space[space.Tuple]) error {
	laid := shared.NewCounter(n, "table is laid")
	steps := []shared.Step{laid.IfValue(0), laid.ThenAdd(1)}
	for seat := range seats {
		steps = append(steps, table.ThenWrite(space.Tuple{"fork", seat}))
	}

	if err := shared.Commit(ctx, n, steps...); !errors.Is(err, shared.ErrConflict) {
		return err
	}
	return nil
}

// dinner has each philosopher eat all meals.
func dinner(ctx context.Context, n *distgear.Node, eat func(seat int)) error {
	table := space.New[space.Tuple](n, "table")
	if err := layTable(ctx, n, table); err != nil {
		return err
	}

	var guests sync.WaitGroup
	errs := make([]error, seats)
	for seat := range seats {
		guests.Go(func() {
			for meal := 0; meal < meals && errs[seat] == nil; meal++ {
				errs[seat] = dine(ctx, n, table, seat, func() { eat(seat) })
			}
		})
	}
	guests.Wait()
	return errors.Join(errs...)
}

func main() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		log.Fatal(err)
	}

	var eaten [seats]int
	err = dinner(ctx, n, func(seat int) { eaten[seat]++ })
	if err = errors.Join(err, n.Leave(ctx)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("meals by seat:", eaten)
}
