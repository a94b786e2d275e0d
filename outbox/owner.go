package outbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Marks protect a table only while all its forwarders use one ledger. So a table belongs to the ledger that has
// marks under its owner's key:
//
//   - A ledger on disk keeps the table until an operator hands it over. Another ledger cannot tell whether it is gone.
//   - A ledger in memory keeps the table while its forwarders renew a lease. Its rows stay until their work has ended.

const (
	leaseTime  = 5 * time.Second
	renewEvery = time.Second

	// reapEvery is the pause between two questions to a ledger in memory whether accepted work has ended.
	reapEvery = 100 * time.Millisecond
)

// ownership is the part of a forwarder that concerns the table's owner.
type ownership struct {
	inMemory bool   // the owner's ledger is only in memory
	proposed string // a key that this forwarder may have stored in the ledger, and has not seen in the owner

	reapedUpTo int64 // the number of the last accepted row that was asked about
	reapAt     time.Time
}

func (o *owner) needsRenewal() bool {
	return o.lease != 0 && o.lease-o.now <= (leaseTime-renewEvery).Milliseconds()
}

// renewLease renews the lease if that is due. The caller has just found the owner's key in the ledger.
func (f *forwarder) renewLease(ctx context.Context, o *owner) error {
	if !o.needsRenewal() {
		return nil
	}
	return f.table.setLease(ctx, o.key, leaseTime)
}

// adopt makes this node's ledger the owner of a table whose key it does not have, if the table is free.
func (f *forwarder) adopt(ctx context.Context, o *owner) error {
	switch {
	case o.key != "" && o.lease == 0:
		return fmt.Errorf("%w: the table belongs to a ledger on disk, which is not this node's: if that ledger is permanently gone, call Outbox.TakeOver, or %s",
			distgear.ErrInvalid, f.table.handOverAdvice())
	case o.key != "" && o.lease > o.now:
		return fmt.Errorf("%w: the table belongs to a ledger in the memory of another process, until %v after that has ended", distgear.ErrNoNode, leaseTime)
	}
	return f.claim(ctx, o)
}

// TakeOver gives the table to this node's ledger, unless that has it already. It needs the hub.
//
// A table stays with a hub's directory, so that neither a laptop nor a hub that has started without its disk takes
// its rows. Call TakeOver where that directory is permanently gone: in development and in tests, after each Open. If
// the former ledger is still in use, it gets no further rows, and those that it is just accepting may run twice.
//
// TakeOver also lets forwarding continue after a restore. If the hub was restored, the work that was forwarded since
// its backup is lost. If the database was restored, the rows that wait may have been forwarded before, and their work
// runs again unless its ID is still known. So first submit or delete what you must.
func (o *Outbox) TakeOver(ctx context.Context) error {
	if err := o.node.RefuseRepeat(ctx, "Outbox.TakeOver", nodeapi.UseAction); err != nil {
		return err
	}

	f := &forwarder{node: o.node, table: o.table, store: newMarkStore(o.node)} // the running forwarder belongs to another goroutine
	defer f.store.transactions.Close()

	if err := f.takeOver(ctx); err != nil {
		return fmt.Errorf("taking over outbox %s: %w", o.table.name, err)
	}
	o.forwarder.poke()
	return nil
}

func (f *forwarder) takeOver(ctx context.Context) error {
	for { // a claim has no effect if the owner has changed meanwhile
		o, err := f.table.probe(ctx)
		if err != nil {
			return err
		}
		if f.marks, err = f.store.load(ctx, o.key); err != nil {
			return err
		}

		switch {
		case f.marks.revision == 0:
			err = f.claim(ctx, &o)
		case f.marks.Batch == o.batch, f.marks.rowsOf(o.batch+1) != nil: // forwarders continue by themselves
			return nil
		default:
			if err = f.checkDivergence(ctx, &o); errors.Is(err, errDiverged) {
				err = f.detachMarks(ctx, &o)
			}
		}
		if err != nil {
			return err
		}
	}
}

// claim makes this node's ledger the owner in place of o, unless that has changed.
func (f *forwarder) claim(ctx context.Context, o *owner) error {
	return f.propose(ctx, o, func(key string) error {
		inMemory, err := f.store.isInMemory(ctx)
		if err != nil {
			return err
		}
		return f.table.giveTo(ctx, o, key, inMemory)
	})
}

// errDiverged is the problem of a table whose rows wait for TakeOver.
var errDiverged = errors.New("the table and the ledger disagree")

// checkDivergence is called when the marks do not follow from the owner o. Usually other forwarders have moved on
// since o was read. Otherwise the database is a copy of another one, or one side was restored from a backup. If work
// is then lost or may run twice, it returns errDiverged.
func (f *forwarder) checkDivergence(ctx context.Context, o *owner) error {
	current, waiting, err := f.table.read(ctx, wholeTable, 1, rowIDsOf(f.marks.allRows()), nil)
	if err != nil || current.key != o.key || current.batch != o.batch {
		return err
	}

	// The marks may still name all rows that the ledger has accepted since the owner's last batch.
	isExact := f.marks.rowsOf(o.batch+1) != nil
	switch {
	case f.marks.Batch < o.batch:
		return fmt.Errorf("%w: the ledger lacks the last %d batches of rows, as after a restore of the hub: submit their work again if it is needed; then call Outbox.TakeOver, or %s",
			errDiverged, o.batch-f.marks.Batch, f.table.handOverAdvice())
	case !isExact && len(waiting) > 0:
		return fmt.Errorf("%w: the ledger may have accepted the waiting rows before, as after a restore or in a copy of the database: delete the rows whose work has run; then call Outbox.TakeOver, or %s",
			errDiverged, f.table.handOverAdvice())
	}
	return f.detachMarks(ctx, o)
}

// detachMarks gives the table marks of its own. So a copy never drops the marks that protect its original.
func (f *forwarder) detachMarks(ctx context.Context, o *owner) error {
	marked := rowIDsOf(f.marks.allRows())
	return f.propose(ctx, o, func(key string) error { return f.table.rekey(ctx, o, key, marked) })
}

// propose stores empty marks under a new key, and calls assign to put the key into the owner o. The marks come
// first, so that other forwarders of this ledger find them.
func (f *forwarder) propose(ctx context.Context, o *owner, assign func(key string) error) error {
	// A key is proposed again after a failure, or each attempt would leave an entry in the ledger.
	if f.proposed == "" || f.proposed == o.key {
		f.proposed = rand.Text()
	}
	if _, err := f.store.replace(ctx, &marks{key: f.proposed}, nil); err != nil {
		return err
	}
	if err := assign(f.proposed); err != nil {
		return err
	}

	current, err := f.table.probe(ctx)
	if err == nil && current.key != f.proposed { // another forwarder was faster
		err = f.store.remove(ctx, f.proposed)
	}
	if err == nil {
		f.proposed = ""
	}
	return err
}

// tendAccepted deletes some rows whose work has ended in a ledger in memory, if it is time for that.
func (f *forwarder) tendAccepted(ctx context.Context, o *owner) error {
	if !f.inMemory || time.Now().Before(f.reapAt) {
		return nil
	}

	deleted, err := f.reap(ctx, o.key)
	if deleted < maxBatchRows/2 { // otherwise work ends faster than one page in a pause
		f.reapAt = time.Now().Add(reapEvery)
	}
	return err
}

// reap asks about the next page of accepted rows, and deletes those whose work has ended. After the last page,
// reapedUpTo is 0.
func (f *forwarder) reap(ctx context.Context, key string) (deleted int, err error) {
	rows, err := f.table.accepted(ctx, key, max(f.reapedUpTo, f.floor.accepted))
	if err == nil && f.reapedUpTo == 0 { // rows that are accepted later still wait now, so they are not below the floor
		if f.floor.accepted = f.floor.number - 1; len(rows) > 0 {
			f.floor.accepted = min(f.floor.accepted, rows[0].Number-1)
		}
	}
	if f.reapedUpTo = 0; err != nil || len(rows) == 0 {
		return 0, err
	}
	if len(rows) == maxBatchRows {
		f.reapedUpTo = rows[len(rows)-1].Number
	}

	ended, err := f.store.ended(ctx, key, rows)
	if err != nil || len(ended) == 0 {
		return 0, err
	}
	return len(ended), f.table.deleteEnded(ctx, ended)
}

// release deletes all rows whose work has ended in a ledger in memory, so that the next ledger does not repeat it. If
// the ledger ends with this node, release also ends its lease.
func (f *forwarder) release(ctx context.Context) error {
	o, err := f.table.probe(ctx)
	if err != nil || o.lease == 0 {
		return err
	}
	if f.marks, err = f.store.load(ctx, o.key); err != nil || f.marks.revision == 0 {
		return err
	}
	if _, err := f.removeMarked(ctx, o); err != nil { // the last rounds may have been interrupted
		return err
	}

	f.reapedUpTo, f.floor = 0, floor{}
	for more := true; more; more = f.reapedUpTo != 0 {
		if _, err := f.reap(ctx, o.key); err != nil {
			return err
		}
	}

	if f.node.Ledger.Alone() && f.node.IsLeaving() {
		return f.table.setLease(ctx, o.key, 0)
	}
	return nil
}
