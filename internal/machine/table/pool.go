// Package table gives machines ordered maps from keys to values that need not fit into memory.
//
//	pool := table.NewPool(engine)
//	m := pool.NewMap()
//	m.Put("k", "v")
//	v, ok := m.Get("k")
//
// A [Table] is plain storage. A [Map] is a table that can also write itself to a snapshot. The
// tables of a [Pool] share one [Engine], which does the I/O. Nothing is safe for concurrent use.
//
// # Guarantees
//
// No operation of a table fails, and no result depends on what the engine has stored so far. So
// replicas agree, whatever their disks do.
//
// # Failures
//
// Changes that the engine refuses stay in memory. The pool's owner must then stop making changes
// soon: see [Pool.Err].
package table

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

// MaxKey is the length of the longest key, in bytes.
const MaxKey = 1000

// Engine is an ordered map on disk. It need not outlive the process. It panics if it cannot read
// what it has stored.
type Engine interface {
	Get(key string) (value string, ok bool)

	// From yields the entries from key on, in ascending order. The loop may call Get.
	From(key string) iter.Seq2[string, string]

	// Write makes all changes, or none if it fails. They are sorted by key.
	Write(changes []Change) error

	// DeletePrefix deletes some keys that begin with prefix, and reports whether none is left.
	DeletePrefix(prefix string) (done bool)

	// Reset deletes everything.
	Reset()
}

// Change sets or deletes a key.
type Change struct {
	Key, Value string
	Deleted    bool
}

// Changes are written when they weigh batchWeight. Each weighs its bytes and a page, which the
// engine may have to copy for it.
const (
	batchWeight  = 4 << 20
	changeWeight = 4 << 10
)

// Pool collects the changes of its tables, and writes them to the engine in batches.
type Pool struct {
	engine  Engine // nil: everything stays in memory
	created uint64 // number of tables so far
	live    int    // number of tables that were not dropped

	changed []*Table // have pending changes
	weight  int      // of those changes
	err     error    // of the last write

	pinned  bool
	dropped []*Table // were dropped while the pool was pinned
	garbage []string // prefixes of dropped tables that the engine still has

	// What was read from the engine since the last Flush.
	lastRead Change   // an operation of a machine reads the same key several times
	ahead    []Change // entries of aheadOf, in order; see Table.GetInOrder
	aheadOf  *Table
}

// NewPool returns an empty pool, and resets the engine. With a nil engine, tables stay in memory.
func NewPool(engine Engine) *Pool {
	if engine != nil {
		engine.Reset()
	}
	return &Pool{engine: engine}
}

// NewTable returns an empty table.
func (p *Pool) NewTable() *Table {
	p.created++
	p.live++
	return &Table{pool: p, prefix: NumberKey(p.created)}
}

// NumberKey returns a key that sorts as n does.
func NumberKey(n uint64) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	return string(b[:])
}

// UsesEngine reports whether the pool has an engine and has ever had a table.
func (p *Pool) UsesEngine() bool { return p.engine != nil && p.created > 0 }

// Err returns the error of the engine's last write. While there is one, only Flush tries again.
func (p *Pool) Err() error { return p.err }

// Flush writes the pending changes to the engine. Err has the result.
func (p *Pool) Flush() {
	var changes []Change
	slices.SortFunc(p.changed, func(a, b *Table) int { return strings.Compare(a.prefix, b.prefix) })
	for _, t := range p.changed {
		for _, key := range t.sortedKeys() {
			c := t.pending[key]
			changes = append(changes, Change{t.prefix + key, c.value, c.deleted})
		}
	}

	p.Sweep()
	p.err, p.lastRead, p.aheadOf = nil, Change{}, nil
	if len(changes) > 0 {
		p.err = p.engine.Write(changes)
	}
	if p.err != nil {
		return
	}

	for _, t := range p.changed {
		t.buffer, t.written = buffer{}, true
	}
	p.changed, p.weight = nil, 0
}

// Sweep frees some of the engine's room that dropped tables take.
func (p *Pool) Sweep() {
	switch {
	case len(p.garbage) == 0:
	case p.live == 0:
		p.engine.Reset()
		p.garbage = nil
	case p.engine.DeletePrefix(p.garbage[0]):
		p.garbage = p.garbage[1:]
	}
}

// Pin keeps tables readable that are dropped from now on, until Unpin. A snapshot needs that.
func (p *Pool) Pin() { p.pinned = true }

// Unpin ends what Pin began.
func (p *Pool) Unpin() {
	p.pinned = false
	for _, t := range p.dropped {
		t.Drop()
	}
	p.dropped = nil
}
