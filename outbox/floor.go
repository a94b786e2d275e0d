package outbox

import (
	"context"
	"math"
	"slices"
	"time"
)

const (
	// The floor rises at most once in raiseEvery, and only for at least floorMargin numbers.
	raiseEvery = 250 * time.Millisecond

	// floorMargin is how far below the floor a read begins. A restarted sequence passes those numbers before it
	// reaches the floor, so its later rows do not overtake its first ones.
	floorMargin = 16

	// The pause between two reads of the whole table is at least rescanFactor times as long as such a read.
	rescanFactor = 20

	// wholeTable is below the number of every row.
	wholeTable = math.MinInt64
)

// A floor is the number from which a forwarder reads a table of PostgreSQL. While any snapshot is open, deleted rows
// stay in the index, and a read from the beginning would visit them all.
//
// Rows commit out of the order of their numbers, so the last forwarded number is no floor yet. But a transaction
// locks the table before it draws a number, and until it has ended. So the floor rises in three steps:
//
//  1. Take the number of a forwarded row, and then list the transactions that have the table locked for writing.
//  2. Wait until those have ended. No row can commit below that number any more.
//  3. Rise above that number, or to the first row that still waits.
//
// A retried row, a restarted sequence or a restored table can still put rows below the floor. So the forwarder reads
// the whole table from time to time, and drops a floor that has a row below it.
type floor struct {
	key      string // the owner's; a new owner makes accepted rows wait again
	number   int64  // no row waits below it; 0: there is no floor
	accepted int64  // no accepted row is at or below it

	batch   int64    // the owner's, at the last step 1
	next    int64    // the floor that step 2 waits for; 0: none
	writers []string // the transactions that step 2 waits for

	raiseAt, rescanAt time.Time
}

// readWaiting does step 1 of a round.
func (f *forwarder) readWaiting(ctx context.Context, limit int, without []string) (owner, []row, error) {
	began, from := time.Now(), f.floor.number-floorMargin
	if f.retried.Swap(false) || f.floor.number == 0 || !began.Before(f.floor.rescanAt) {
		from, f.floor.accepted, f.floor.rescanAt = wholeTable, 0, time.Time{}
	}

	o, rows, err := f.table.read(ctx, from, limit, f.removal.rowIDs(), without)
	if err != nil {
		return o, nil, err
	}
	if o.key != f.floor.key || f.floor.number != 0 && len(rows) > 0 && rows[0].Number < f.floor.number {
		if f.floor = (floor{key: o.key}); from != wholeTable {
			return f.readWaiting(ctx, limit, without)
		}
	}

	if from == wholeTable {
		f.floor.rescanAt = time.Now().Add(max(f.lookPause(), rescanFactor*time.Since(began)))
	}
	return o, rows, nil
}

// raiseFloor takes the next steps towards a higher floor, if it is time for that. o is the owner that the round has read.
func (f *forwarder) raiseFloor(ctx context.Context, o *owner) {
	l := &f.floor
	if !f.table.ascending || l.next == 0 && l.batch == o.batch || time.Now().Before(l.raiseAt) {
		return
	}
	l.raiseAt = time.Now().Add(raiseEvery)

	// A failure only leaves the floor where it is. The next read reports a database that is away.
	next, isNew := l.next, l.next == 0
	if l.next = 0; isNew {
		if l.batch, next = o.batch, f.lastForwarded(ctx, o)+1; next <= l.number+floorMargin {
			return
		}
	}

	writers, err := f.table.writers(ctx)
	if err != nil {
		return
	}
	if !isNew {
		// A transaction changes its name when it is prepared, so any prepared one may be among the earlier ones.
		writers = slices.DeleteFunc(writers, func(w string) bool { return w != preparedWriter && !slices.Contains(l.writers, w) })
	}
	if len(writers) > 0 {
		l.next, l.writers = next, writers
		return
	}

	if first, err := f.table.firstWaiting(ctx, l.number, next); err == nil {
		l.number = min(first, next)
	}
}

// lastForwarded returns the highest number in the latest batch, or 0 if that is not known.
func (f *forwarder) lastForwarded(ctx context.Context, o *owner) (number int64) {
	m := f.marks
	if m.Batch < o.batch { // other forwarders were faster, and this one may never see a row
		ctx, cancel := context.WithTimeout(ctx, shortestPatience)
		defer cancel()
		m, _ = f.store.load(ctx, o.key) // after an error the marks have no rows
	}
	if m.Batch > o.batch+2 { // they may be those of a copy of the database
		return 0
	}

	for _, id := range rowIDsOf(m.Rows) {
		number = max(number, id.Number)
	}
	return number
}
