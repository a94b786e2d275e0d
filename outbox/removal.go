package outbox

import (
	"context"
	"fmt"
)

// A removal is step 3 of a round. It runs beside the next round, whose rows so do not wait for the database's sync.
//
// Letting the database skip that sync would be simpler. But after a crash, rows would be back whose marks are gone.
type removal struct {
	rows []rowID
	done chan struct{}
	err  error // set before done is closed
}

// hasEnded reports whether there is a removal, and it has ended. r may be nil.
func (r *removal) hasEnded() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// rowIDs returns the rows that are being removed. r may be nil.
func (r *removal) rowIDs() []rowID {
	if r == nil {
		return nil
	}
	return r.rows
}

// startRemoval starts to remove the rows of the batch that the ledger has just accepted. It first waits for the
// previous removal, because the owner o counts the batches in their order.
func (f *forwarder) startRemoval(ctx context.Context, o owner) error {
	if err := f.awaitRemoval(); err != nil {
		return err
	}

	r := &removal{rows: rowIDsOf(f.marks.Rows), done: make(chan struct{})}
	f.removal, o.batch = r, f.marks.Batch-1
	t := f.table // the next round replaces the field
	go func() {
		defer close(r.done)
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		defer cancel()

		// If nothing is removed, another forwarder was faster, or the next round finds the owner behind.
		if _, err := t.settle(ctx, &o, r.rows); err != nil {
			r.err = fmt.Errorf("removing forwarded rows: %w", err)
		}
	}()
	return nil
}

// awaitRemoval waits for the end of the removal, if there is one, and returns its error.
func (f *forwarder) awaitRemoval() error {
	r := f.removal
	if r == nil {
		return nil
	}

	<-r.done
	f.removal = nil
	return r.err
}

// removeMarked does step 3 for the marked batches that the owner o has not counted, and reports whether it has
// removed any rows.
func (f *forwarder) removeMarked(ctx context.Context, o owner) (removed bool, err error) {
	for ; f.marks.rowsOf(o.batch+1) != nil; o.batch++ {
		if settled, err := f.table.settle(ctx, &o, f.marks.rowsOf(o.batch+1)); !settled || err != nil {
			return removed, err
		}
		removed = true
	}
	return removed, nil
}
