package outbox

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/txwork"
	"github.com/distgear/distgear/shared"
)

const (
	// A forwarder looks for trouble after so many times Config.Poll, and at least once in lookEvery.
	pollsPerLook = 20
	lookEvery    = 10 * time.Second

	// troubleTTL is how long the ledger keeps a trouble whose forwarder has gone.
	troubleTTL = 3 * lookEvery

	// stuckAfter is the age from which a waiting row is a trouble.
	stuckAfter = 30 * time.Second
)

// lookPause returns the pause between two looks.
func (f *forwarder) lookPause() time.Duration {
	return min(f.poll, lookEvery/pollsPerLook) * pollsPerLook
}

// reportTroubles keeps the table's entry in txwork.TroublesMap up to date, until ctx ends. While all is well it sends
// nothing to the hub. It runs beside the rounds, since those may be what hangs.
func (f *forwarder) reportTroubles(ctx context.Context, own *table) {
	own = own.within(lookEvery)
	namesakes := namesakeWatch{table: own}
	for mayBeStored := false; ; {
		if sleep(ctx, f.lookPause(), nil); ctx.Err() != nil {
			return
		}

		name, why := namesakes.look(ctx)
		if earlier := f.unserved.Swap(&name); name != "" && name != *earlier {
			f.log.Warn("rows wait in another table of an outbox's name", "err", why)
		}

		t := f.findTrouble(ctx, own)
		if t.Stuck = cmp.Or(t.Stuck, why); ctx.Err() == nil && (t.Exists() || mayBeStored) {
			err := f.storeTrouble(ctx, t) // the rounds report a hub that is away
			mayBeStored = t.Exists() || err != nil
		}
	}
}

// storeTrouble stores t, or deletes its entry if nothing is wrong.
func (f *forwarder) storeTrouble(ctx context.Context, t txwork.Trouble) error {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()

	troubles := shared.NewMap[string, txwork.Trouble](txwork.HostOf(f.node).Node.(*distgear.Node), txwork.TroublesMap)
	key := t.Node + " " + t.Table
	if t.Exists() {
		return troubles.Store(ctx, key, t, shared.TTL(troubleTTL))
	}
	_, err := troubles.Delete(ctx, key)
	return err
}

func (f *forwarder) findTrouble(ctx context.Context, own *table) txwork.Trouble {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()

	oldest, refused, err := own.glance(ctx)
	t := txwork.Trouble{Node: f.node.Name, Table: own.name, Refused: refused}
	if err == nil {
		err = own.checkRowPolicies(ctx) // a migration may have added one since Open
	}

	switch problem := *f.problem.Load(); {
	case err != nil:
		t.Stuck = fmt.Sprintf("its table cannot be read: %.500s", err)
	case f.isDiverged.Load():
		t.Stuck = fmt.Sprintf("%.500s", problem)
	case oldest >= stuckAfter && problem != "":
		t.Stuck = fmt.Sprintf("a row has waited for %v: %.500s", oldest.Round(time.Second), problem)
	case oldest >= stuckAfter:
		t.Stuck = fmt.Sprintf("a row has waited for %v: the database is slow, there are too many rows, or a newer release has written it", oldest.Round(time.Second))
	}
	return t
}
