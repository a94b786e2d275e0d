package sql

// This file reads rows ahead at home, and packs them for a cursor.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"internal/athome"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"
)

// A batch is full with so many bytes, or so many values that are objects of their own.
const dgBatchBytes, dgBatchOthers = 256 << 10, 4096

// What the first byte of a packed value says.
const (
	dgNull byte = iota
	dgInteger
	dgFloat
	dgText
	dgBytes
	dgOther // the value is the next of dgBatch.others
)

// A dgBatch is some rows of one result set, and what follows them. Its slices never change once home has returned it.
// The usual values are packed, because each would otherwise be a shared object.
type dgBatch struct {
	rows   int
	packed []byte
	others []any

	// hasRowAtHome says that one more row follows, which only the rows at home can scan. They stay at that row until the
	// next batch is asked for.
	hasRowAtHome bool

	endsSet  bool
	isClosed bool  // no further set follows; implies endsSet
	err      error // implies isClosed
	wasCut   bool  // err is no failure of the driver: the end of a context or of the transaction has closed the rows
}

func (b *dgBatch) isEmpty() bool { return b.rows == 0 && !b.hasRowAtHome && !b.endsSet }

// add packs a value, and reports whether it could. One of a driver's own types may be valid only until the next row.
func (b *dgBatch) add(value any) bool {
	switch v := value.(type) {
	case nil:
		b.packed = append(b.packed, dgNull)
	case int64:
		b.packed = binary.AppendVarint(append(b.packed, dgInteger), v)
	case float64:
		b.packed = binary.LittleEndian.AppendUint64(append(b.packed, dgFloat), math.Float64bits(v))
	case string:
		b.packed = append(binary.AppendVarint(append(b.packed, dgText), int64(len(v))), v...)
	case []byte:
		if v == nil {
			b.addOther(value)
		} else {
			b.packed = append(binary.AppendVarint(append(b.packed, dgBytes), int64(len(v))), v...)
		}
	case time.Time:
		b.addOther(value)
	default:
		if kind := reflect.TypeOf(v).Kind(); kind > reflect.Complex128 && kind != reflect.String {
			return false
		}
		b.addOther(value)
	}
	return true
}

func (b *dgBatch) addOther(value any) {
	b.packed, b.others = append(b.packed, dgOther), append(b.others, value)
}

// takeRow unpacks the first row, and removes it.
func (b *dgBatch) takeRow(columns int) []any {
	b.rows--
	row := make([]any, columns)
	for i := range row {
		switch kind := b.takeBytes(1)[0]; kind {
		case dgInteger:
			row[i] = b.takeInteger()
		case dgFloat:
			row[i] = math.Float64frombits(binary.LittleEndian.Uint64(b.takeBytes(8)))
		case dgText:
			row[i] = string(b.takeBytes(b.takeInteger()))
		case dgBytes:
			row[i] = bytes.Clone(b.takeBytes(b.takeInteger()))
		case dgOther:
			row[i], b.others = b.others[0], b.others[1:]
		}
	}
	return row
}

func (b *dgBatch) takeBytes(n int64) []byte {
	taken := b.packed[:n]
	b.packed = b.packed[n:]
	return taken
}

func (b *dgBatch) takeInteger() int64 {
	n, size := binary.Varint(b.packed)
	b.packed = b.packed[size:]
	return n
}

// A dgHeading describes a result set. Home may close the rows before the program asks for that.
type dgHeading struct {
	names []string
	types []ColumnType
	err   error // the rows were closed already
}

// A dgFirstRows is the beginning of a result set.
type dgFirstRows struct {
	source  *dgSource
	heading dgHeading
	batch   dgBatch

	txContext context.Context // see dgCursor
}

// A dgSource is a shared object whose field only home has.
type dgSource struct{ reader *dgReader }

// A dgReader reads rows ahead, on a goroutine that runs while isReading is set. Nothing else uses the rows meanwhile. The
// cursor calls one method at a time.
type dgReader struct {
	rows    *Rows
	columns int

	mu        sync.Mutex
	changed   sync.Cond
	isReading bool
	mustStop  bool
	ahead     dgBatch
}

func dgNewSource(rows *Rows) *dgSource {
	r := &dgReader{rows: rows}
	r.changed.L = &r.mu
	return &dgSource{r}
}

func dgReadFirstRows(rows *Rows, wantsOneRow bool) dgFirstRows {
	source := dgNewSource(rows)
	first := dgFirstRows{heading: source.reader.describe()}
	if wantsOneRow {
		first.batch = source.reader.takeOneAndClose()
	} else {
		first.batch = source.reader.take(false)
	}
	if !first.batch.isClosed {
		first.source = source
	}
	return first
}

// describe begins a result set.
func (r *dgReader) describe() (h dgHeading) {
	names, errOfNames := r.rows.ColumnsNative()
	types, errOfTypes := r.rows.ColumnTypesNative()
	h.names, h.err, r.columns = slices.Clone(names), cmp.Or(errOfNames, errOfTypes), len(names)
	for _, t := range types {
		h.types = append(h.types, *t)
	}
	return h
}

// take returns the next batch, which is not empty if mustHaveRow is set.
func (r *dgReader) take(mustHaveRow bool) dgBatch {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.isReading && r.ahead.isEmpty() {
		r.isReading = true
		go r.readAhead()
	}
	athome.Gather(&r.changed, func() bool { return !r.isReading }, func() bool { return !mustHaveRow || r.ahead.rows > 0 })

	batch := r.ahead
	r.ahead = dgBatch{}
	return batch
}

// takeOneAndClose makes the calls of the driver that Row.Scan would make. A later row may be slow or fail.
func (r *dgReader) takeOneAndClose() dgBatch {
	packer := new(dgPacker)
	batch := r.readRow(packer, slices.Repeat([]any{packer}, r.columns))
	if batch.rows > 0 {
		batch.endsSet, batch.isClosed, batch.err = true, true, r.rows.CloseNative()
	}
	return batch
}

// A dgPacker is the destination of all columns of a row.
type dgPacker struct{ row dgBatch }

func (p *dgPacker) Scan(value any) error {
	if !p.row.add(value) {
		p.row.hasRowAtHome = true
	}
	return nil
}

// readAhead goes on until a batch is full, or ends with something else than a packed row.
func (r *dgReader) readAhead() {
	packer := new(dgPacker)
	dest := slices.Repeat([]any{packer}, r.columns)

	for goesOn := true; goesOn; {
		row := r.readRow(packer, dest)

		r.mu.Lock()
		b := &r.ahead
		if row.rows > 0 {
			b.rows, b.packed, b.others = b.rows+1, append(b.packed, row.packed...), append(b.others, row.others...)
		} else {
			b.hasRowAtHome, b.endsSet, b.isClosed = row.hasRowAtHome, row.endsSet, row.isClosed
			b.err, b.wasCut = row.err, row.wasCut
		}
		goesOn = row.rows > 0 && !r.mustStop && len(b.packed)+b.rows < dgBatchBytes && len(b.others) < dgBatchOthers
		r.isReading = goesOn
		r.changed.Broadcast()
		r.mu.Unlock()
	}
}

// readRow returns a batch of one packed row, or one that says why there is none. It is valid until the next call.
func (r *dgReader) readRow(packer *dgPacker, dest []any) dgBatch {
	if !r.rows.NextNative() {
		_, errIfClosed := r.rows.ColumnsNative()
		err := r.rows.ErrNative()

		// Package sql sets hitEOF if the driver has ended the rows, also by an error.
		return dgBatch{endsSet: true, isClosed: errIfClosed != nil || err != nil, err: err, wasCut: err != nil && !r.rows.hitEOF}
	}

	// From Go 1.27 on, a driver may convert its values itself, and must see the program's destinations for that.
	if _, converts := r.rows.rowsi.(interface{ NextRow() error }); converts {
		return dgBatch{hasRowAtHome: true}
	}

	packer.row = dgBatch{rows: 1, packed: packer.row.packed[:0], others: packer.row.others[:0]}
	if r.rows.ScanNative(dest...) != nil || packer.row.hasRowAtHome {
		return dgBatch{hasRowAtHome: true} // the program's Scan meets the same error
	}
	return packer.row
}

// stop ends the reading ahead, and returns what was read.
func (r *dgReader) stop() dgBatch {
	r.mu.Lock()
	defer r.mu.Unlock()

	for r.mustStop = true; r.isReading; {
		r.changed.Wait()
	}
	dropped := r.ahead
	r.mustStop, r.ahead = false, dgBatch{}
	return dropped
}

func (r *dgReader) nextSet() (first dgFirstRows, exists bool) {
	if r.stop(); !r.rows.NextResultSetNative() {
		return dgFirstRows{batch: dgBatch{endsSet: true, isClosed: true, err: r.rows.ErrNative()}}, false
	}
	return dgFirstRows{heading: r.describe(), batch: r.take(false)}, true
}

// close returns the error of closing the rows, or else the one that has ended the reading ahead.
func (r *dgReader) close() (wasCut bool, err error) {
	dropped := r.stop()
	if err := r.rows.CloseNative(); err != nil {
		return false, err
	}
	return dropped.wasCut, dropped.err
}
