package fsm

import (
	"iter"
	"strconv"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// writesKey holds the number of the last write to a run's store. No key of a relay begins so.
	writesKey = "#"

	// maxDropped is the number of keys that one operation drops, while the whole ledger waits.
	maxDropped = 1024
)

// firstStoreKey is the least key that a relay may use. The keys of the heap and writesKey are below it,
// and so is the empty prefix, which would drop them.
const firstStoreKey = string(rune(heap.KeyPrefix + 1))

func isStoreKey(key []byte) bool { return string(key) >= firstStoreKey }

// writeStore applies a VerbProgramStore to the object's table.
func (x *wovenProgram) writeStore(c *call) {
	if !x.IsHome(c.ses.id) {
		c.invalid()
		return
	}

	tbl, applied := c.table(), 0
	for r, budget := (protocol.Reader{Rest: c.op.Val}), maxDropped; len(r.Rest) > 0 && budget > 0; {
		change, ok := pages.ReadChange(&r)
		if !ok || len(change.Key) > table.MaxKey || c.rules.Heaps && !c.cfg.Volatile && !isStoreKey(change.Key) {
			c.invalid()
			return
		}

		switch key, before := string(change.Key), tbl.Len(); change.Kind {
		case protocol.StorePut:
			tbl.Put(key, string(change.Value))
		case protocol.StoreDelete:
			tbl.Delete(key)
		default:
			tbl.DeletePrefix(key, budget)
			budget -= before - tbl.Len()
		}
		if budget > 0 {
			applied = len(c.op.Val) - len(r.Rest)
		}
	}

	x.writes = c.op.A
	tbl.Put(writesKey, strconv.FormatUint(x.writes, 10))
	c.answer(machine.OK, uint64(applied), 0)
}

// ReadProgramStore answers a read of a durable run's store. It returns nil if the sender is not the
// run's home, or if this state lacks a write that the sender has seen confirmed: a hub that has
// been replaced as the writer may not know that yet.
func (s *State) ReadProgramStore(e pages.Envelope) []byte {
	o, x := s.program(e.Program)
	if x == nil || !x.IsHome(machine.Session(e.Session)) {
		return nil
	}

	var store pages.Table = pages.Empty{}
	if tbl := s.tables[o]; tbl != nil {
		store = storeTable{tbl}
		if x.writes == 0 {
			text, _ := tbl.Get(writesKey)
			x.writes, _ = strconv.ParseUint(text, 10, 64)
		}
	}
	if x.writes < e.Writes {
		return nil
	}
	return pages.Read(store, e.Body)
}

// storeTable is a table as a pages.Table.
type storeTable struct{ table *table.Map }

// Get implements pages.Table.
func (t storeTable) Get(key []byte) ([]byte, bool) {
	if !isStoreKey(key) {
		return nil, false
	}
	value, ok := t.table.Get(string(key))
	return []byte(value), ok
}

// Range implements pages.Table.
func (t storeTable) Range(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		var entry []byte
		for key, value := range t.table.From(max(string(from), firstStoreKey)) {
			entry = append(append(entry[:0], key...), value...)
			if key >= string(to) || !yield(entry[:len(key)], entry[len(key):]) {
				return
			}
		}
	}
}
