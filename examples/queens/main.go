// Queens counts the ways to place N queens on a chessboard so that none attacks another. It is the classic
// master and workers with a bag of tasks, in a tuple space. A worker splits a large task into smaller ones,
// and solves a small one.
//
//	queens -n 14                         one process
//
//	distgear hub &                       many processes, here or elsewhere
//	export DISTGEAR_HUB=nats://127.0.0.1:4222
//	queens -work &                       start and kill as many of these as you like, at any time
//	queens -n 16
//
// The count is the same, because a task leaves the bag in the transaction that records its result.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A task is a board whose first rows have their queens. The masks have a bit for each attacked square of
// the next row.
type task struct {
	Search               string // which master wants it
	Size, Row            int
	Columns, Left, Right uint32
}

// splitRows is how many rows are split into tasks.
const splitRows = 2

// next calls visit with each way to place the next queen.
func (t *task) next(visit func(task)) {
	for free := ^(t.Columns | t.Left | t.Right) & (1<<t.Size - 1); free != 0; free &= free - 1 {
		queen := free & -free
		visit(task{t.Search, t.Size, t.Row + 1, t.Columns | queen, (t.Left | queen) << 1, (t.Right | queen) >> 1})
	}
}

func (t *task) solutions() (count int64) {
	if t.Row == t.Size {
		return 1
	}
	t.next(func(deeper task) { count += deeper.solutions() })
	return count
}

// A tally is the state of a search.
type tally struct{ open, solutions *shared.Counter }

func tallyOf(n *distgear.Node, search string) tally {
	return tally{shared.NewCounter(n, search+" open tasks"), shared.NewCounter(n, search+" solutions")}
}

// work does tasks until ctx ends. If the process dies, its task goes back into the bag.
func work(ctx context.Context, n *distgear.Node) error {
	bag := space.New[task](n, "queens")
	for {
		claim, err := bag.Claim(ctx, 0)
		if err != nil {
			return err
		}

		t, sum := claim.Value, tallyOf(n, claim.Value.Search)
		steps := []shared.Step{claim.ThenConfirm(), sum.open.ThenAdd(-1)}
		if t.Row < min(splitRows, t.Size) {
			t.next(func(smaller task) { steps = append(steps, bag.ThenWrite(smaller), sum.open.ThenAdd(1)) })
		} else {
			steps = append(steps, sum.solutions.ThenAdd(t.solutions()))
		}

		// After a lost session the task is either done or back in the bag.
		err = shared.Commit(ctx, n, steps...)
		if err != nil && !errors.Is(err, shared.ErrNotHeld) && !errors.Is(err, shared.ErrSessionLost) {
			return err
		}
	}
}

// search puts the first task into the bag, and waits until no task is open.
func search(ctx context.Context, n *distgear.Node, size int) (solutions int64, err error) {
	first := task{Search: rand.Text(), Size: size}
	sum := tallyOf(n, first.Search)
	if err := shared.Commit(ctx, n, space.New[task](n, "queens").ThenWrite(first), sum.open.ThenAdd(1)); err != nil {
		return 0, err
	}

	err = shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		open, err := sum.open.In(tx).Load()
		if err != nil {
			return err
		}
		if open > 0 {
			return tx.Wait()
		}

		solutions, err = sum.solutions.In(tx).Load()
		sum.solutions.In(tx).Store(0) // so that the hub forgets the counter
		return err
	})
	return solutions, err
}

func main() {
	onlyWork := flag.Bool("work", false, "only work for others, until interrupted")
	size := flag.Int("n", 12, "the number of queens, up to 24")
	flag.Parse()
	if *size < 1 || *size > 24 {
		log.Fatal("want an -n of 1 to 24")
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *onlyWork, *size)
	stop()
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run(ctx context.Context, onlyWork bool, size int) (err error) {
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(context.WithoutCancel(ctx))) }()

	var workers sync.WaitGroup
	defer workers.Wait()
	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() { stop(work(working, n)) })
	}

	if onlyWork {
		fmt.Println("works as", n.Name(), "until it is interrupted")
		if <-working.Done(); ctx.Err() != nil {
			return nil
		}
		return context.Cause(working)
	}

	solutions, err := search(working, n, size)
	if err == nil {
		fmt.Println(size, "queens have", solutions, "solutions")
	}
	return err
}
