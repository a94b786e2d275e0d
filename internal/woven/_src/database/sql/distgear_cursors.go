package sql

// This file lets any process go through rows whose connection is at home. They come in batches, and Scan converts them on
// the caller's goroutine, so its destinations stay private.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// A dgCursor takes over the methods of Rows that a member has used. It is plain data, so checkpoints have the position.
type dgCursor struct {
	ctx       context.Context
	txContext context.Context // that of BeginTx; nil without a transaction, or if only home can end that context
	source    *dgSource       // nil if home had closed the rows by the first batch

	mu      sync.Mutex
	heading dgHeading
	batch   dgBatch // the rows behind the present one

	row         []any // the present row, or nil
	scansAtHome bool  // the present row is that of the rows at home

	hasEndedSet bool // Next has reported that
	isClosed    bool
	err         error
}

var dgAttaching sync.Mutex

// dgCursor returns nil for rows that only home has used.
func (rs *Rows) dgCursor() *dgCursor {
	if rs.dgSharedCursor == nil {
		if place := dgPlace(rs); place != 0 {
			dgCall(place, rs.dgAttachCursor)
		}
	}
	return rs.dgSharedCursor
}

// dgAttachCursor runs at home, for rows that a goroutine there has queried, and may have begun to read.
func (rs *Rows) dgAttachCursor() {
	dgAttaching.Lock()
	defer dgAttaching.Unlock()

	if rs.dgSharedCursor == nil {
		rs.closemuRUnlockIfHeldByScan()
		source := dgNewSource(rs)
		heading := source.reader.describe()
		rs.dgSharedCursor = &dgCursor{
			ctx: context.Background(), source: source, heading: heading, scansAtHome: true,
			isClosed: heading.err != nil, err: rs.ErrNative(),
		}
	}
}

func (rs *Rows) Next() bool {
	c := rs.dgCursor()
	if c == nil {
		return rs.NextNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	c.row, c.scansAtHome = nil, false
	if c.closeIfCancelled(); c.isClosed {
		return false
	}

	if c.batch.isEmpty() {
		var next dgBatch
		source := c.source
		dgCall(dgPlace(source), func() { next = source.reader.take(true) })
		c.batch = next
	}

	switch {
	case c.batch.rows > 0:
		c.row = c.batch.takeRow(len(c.heading.names))
	case c.batch.hasRowAtHome:
		c.batch.hasRowAtHome, c.scansAtHome = false, true
	default:
		c.isClosed, c.err, c.hasEndedSet = c.batch.isClosed, c.batch.err, true
		return false
	}
	return true
}

func (rs *Rows) NextResultSet() bool {
	c := rs.dgCursor()
	if c == nil {
		return rs.NextResultSetNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	c.row, c.scansAtHome, c.hasEndedSet = nil, false, false
	if c.closeIfCancelled(); c.isClosed {
		return false
	}

	if !c.batch.isClosed {
		var first dgFirstRows
		var exists bool
		source := c.source
		dgCall(dgPlace(source), func() { first, exists = source.reader.nextSet() })
		c.heading, c.batch = first.heading, first.batch
		if exists {
			return true
		}
	}
	c.isClosed, c.err = true, c.batch.err
	return false
}

func (rs *Rows) Scan(dest ...any) error {
	c := rs.dgCursor()
	if c == nil {
		return rs.ScanNative(dest...)
	}

	// A Scanner may ask the rows for their columns, so it runs without the lock.
	c.mu.Lock()
	c.closeIfCancelled()
	row, names, isClosed, errIfClosed, scansAtHome := c.row, c.heading.names, c.isClosed, c.errorOfClosed(), c.scansAtHome
	c.mu.Unlock()

	switch {
	case isClosed:
		return errIfClosed
	case scansAtHome:
		return c.source.scanAtHome(slices.Clone(dest))
	case row == nil:
		return errors.New("sql: Scan called without calling Next")
	case len(dest) != len(row):
		return fmt.Errorf("sql: expected %d destination arguments in Scan, not %d", len(row), len(dest))
	}

	for i, value := range row {
		if err := convertAssign(dest[i], value); err != nil {
			return fmt.Errorf(`sql: Scan error on column index %d, name %q: %w`, i, names[i], err)
		}
	}
	return nil
}

func (s *dgSource) scanAtHome(dest []any) (err error) {
	dgCall(dgPlace(s), func() { err = s.reader.rows.ScanNative(dest...) })
	return err
}

func (c *dgCursor) errorOfClosed() error {
	if c.err != nil {
		return c.err
	}
	return errRowsClosed
}

func (rs *Rows) Err() error {
	c := rs.dgCursor()
	if c == nil {
		return rs.ErrNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	// A cancellation is no error once the program has had all rows.
	if !c.hasEndedSet {
		c.closeIfCancelled()
	}
	return c.err
}

func (rs *Rows) Columns() ([]string, error) {
	c := rs.dgCursor()
	if c == nil {
		return rs.ColumnsNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closeIfCancelled(); c.isClosed {
		return nil, c.errorOfClosed()
	}
	return slices.Clone(c.heading.names), c.heading.err
}

func (rs *Rows) ColumnTypes() ([]*ColumnType, error) {
	c := rs.dgCursor()
	if c == nil {
		return rs.ColumnTypesNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closeIfCancelled(); c.isClosed {
		return nil, c.errorOfClosed()
	}
	types := make([]*ColumnType, len(c.heading.types))
	for i := range types {
		types[i] = &c.heading.types[i]
	}
	return types, c.heading.err
}

func (rs *Rows) Close() error {
	c := rs.dgCursor()
	if c == nil {
		return rs.CloseNative()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.close()
}

// closeIfCancelled does what a goroutine of package sql does for rows that the program reads directly.
func (c *dgCursor) closeIfCancelled() {
	if c.isClosed {
		return
	}

	err := c.ctx.Err()
	if err == nil && c.txContext != nil {
		err = c.txContext.Err()
	}
	if err != nil {
		c.close()
		c.err = err
	}
}

// close also returns an error that home has met in rows which the program has not reached. A driver that drains its rows
// does the same, and it may be all that says that a statement with RETURNING has failed.
func (c *dgCursor) close() error {
	if c.isClosed {
		return nil
	}

	c.isClosed, c.err = true, c.batch.err
	wasCut := c.batch.wasCut
	if !c.batch.isClosed {
		var cut bool
		var err error
		source := c.source
		dgCall(dgPlace(source), func() { cut, err = source.reader.close() })
		wasCut, c.err = cut, err
	}
	c.row, c.batch = nil, dgBatch{}

	// The kind of the error does not tell: a driver that a deadline has interrupted returns the context's too.
	if wasCut {
		return nil
	}
	return c.err
}
