package shared

import (
	"context"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Cycle is a deadlock: goroutines that wait for each other's locks. Each waits for a
// lock that the next one holds, and the last for a lock that the first holds. They wait
// until one of their contexts ends.
type Cycle struct {
	Waits []CycleWait `json:"waits"`
}

// A CycleWait is a goroutine in a Cycle.
type CycleWait struct {
	Node  cluster.NodeName `json:"node"`
	Func  string           `json:"func"`  // the function that asked for the lock
	Lock  string           `json:"lock"`  // the lock that the goroutine waits for
	Holds []string         `json:"holds"` // the locks that it holds
	Since time.Time        `json:"since"` // by the clock of its node
}

// Cycles returns the deadlocks among goroutines that wait for a Mutex or RWMutex, in
// the whole cluster. A deadlock is found about a second after it has begun.
//
// Deadlocks are detected with the help of contexts: a goroutine is known to hold a lock
// if it waits for another one with the context that Do or DoRead passed to its function.
// Not detected are locks that were acquired with Lock instead of Do, nested calls with
// another context, semaphores, and readers that wait for other readers because a writer
// waits between them.
func Cycles(ctx context.Context, n *distgear.Node) ([]Cycle, error) {
	if r := nodeapi.Of(n); r.Ledger.Alone() {
		if r.HasLeft() {
			return nil, distgear.ErrLeft
		}
		return cyclesOf(objects.Cycles(r)), context.Cause(ctx)
	}

	in, err := inspect(ctx, n, ledger.Query{What: ledger.Cycles})
	return cyclesOf(in.Cycles), err
}

func cyclesOf(cycles []ledger.Cycle) []Cycle {
	return convert(cycles, func(c *ledger.Cycle) Cycle { return Cycle{convert(*c, cycleWaitOf)} })
}

func cycleWaitOf(w *ledger.CycleWait) CycleWait {
	return CycleWait{
		Node:  cluster.NodeName(w.Node),
		Func:  w.Func,
		Lock:  lockName(w.Lock),
		Holds: convert(w.Holds, func(h *ledger.HeldLock) string { return lockName(h.Lock) }),
		Since: time.UnixMilli(w.Since).UTC(),
	}
}

// lockName returns the name by which users know the lock that has the given name in the
// ledger.
func lockName(inLedger string) string {
	name, _ := proto.DisplayName(proto.KindLock, inLedger)
	return name
}
