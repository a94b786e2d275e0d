package work

import (
	"encoding/binary"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
)

// shelf keeps the inputs and journals of waiting tasks in a table, by task number. It implements taskqueue.Shelf.
// The table is not replicated. See docs/adr/state-on-disk.md.
//
// A record is the length of the input in inputLenSize bytes, the input, and the journal.
type shelf struct {
	x     *Executor
	pool  *table.Pool
	table *table.Table // nil before the first Put

	// The record that was peeked at last. A snapshot needs each twice, for the task and for its run.
	peeked uint64
	record string
}

const inputLenSize = 4

// UseDisk lets the executor move waiting work to a table of pool. It may be called repeatedly.
func (x *Executor) UseDisk(pool *table.Pool) {
	if x.shelf == nil && x.role != roleTickets { // the ledger itself reads and changes waiting tickets
		x.shelf = &shelf{x: x, pool: pool}
		x.queue.UseShelf(x.shelf)
	}
}

// Waiting returns the bytes of the inputs and journals of waiting tasks. It returns zeros before UseDisk.
func (x *Executor) Waiting() (inMemory, onDisk int64) { return x.queue.ShelfUsage() }

// Evict moves the input and journal of one waiting task to disk, and reports whether there was one.
func (x *Executor) Evict() bool { return x.queue.Shelve() }

// Weight implements taskqueue.Shelf.
func (s *shelf) Weight(t *task) int {
	weight := len(t.Value())
	if r := s.x.runs[t.Number]; r != nil {
		weight += len(r.Units())
	}
	return weight
}

// Put implements taskqueue.Shelf.
func (s *shelf) Put(t *task, input string) {
	var journal []byte
	if r := s.x.runs[t.Number]; r != nil {
		journal = r.Shelve()
	}
	if s.table == nil {
		s.table = s.pool.NewTable()
	}

	var inputLen [inputLenSize]byte
	binary.LittleEndian.PutUint32(inputLen[:], uint32(len(input)))

	var record strings.Builder // a concatenation would copy the journal twice
	record.Grow(inputLenSize + len(input) + len(journal))
	record.Write(inputLen[:])
	record.WriteString(input)
	record.Write(journal)
	s.table.Put(table.NumberKey(t.Number), record.String())
}

// Peek implements taskqueue.Shelf.
func (s *shelf) Peek(t *task) string {
	input, _ := s.peek(t)
	return input
}

// Take implements taskqueue.Shelf.
func (s *shelf) Take(t *task) string {
	key := table.NumberKey(t.Number)
	input, journal := splitRecord(mustExist(s.table.Get(key)))
	s.table.Delete(key)
	if s.peeked == t.Number {
		s.peeked, s.record = 0, ""
	}

	if journal == "" {
		return input
	}
	s.x.runs[t.Number].Unshelve([]byte(journal))
	return strings.Clone(input) // the record would keep a second journal in memory
}

// peek returns the input and the journal of a shelved task.
func (s *shelf) peek(t *task) (input, journal string) {
	// A snapshot goes through the tasks in order, and passes over those that are not shelved.
	const maxGap = 16

	switch key := table.NumberKey(t.Number); {
	case t.Number == s.peeked:
	case t.Number > s.peeked && t.Number <= s.peeked+maxGap:
		s.record = mustExist(s.table.GetInOrder(key))
	default:
		s.record = mustExist(s.table.Get(key))
	}
	s.peeked = t.Number
	return splitRecord(s.record)
}

func mustExist(record string, found bool) string {
	if !found {
		panic("the input of a waiting task is missing on the hub's disk: check the disk and start the hub again")
	}
	return record
}

func splitRecord(record string) (input, journal string) {
	end := inputLenSize + binary.LittleEndian.Uint32([]byte(record[:inputLenSize]))
	return record[inputLenSize:end], record[end:]
}

// withJournal returns r, or a copy of r that has its shelved journal. The caller must not change the result. Both s
// and r may be nil.
func (s *shelf) withJournal(t *task, r *runlog.Run) *runlog.Run {
	if r == nil || !r.IsShelved() {
		return r
	}

	_, journal := s.peek(t)
	whole := *r
	whole.Unshelve([]byte(journal))
	return &whole
}

// DropShelf frees the disk space of waiting work. It is called when the executor is removed.
func (x *Executor) DropShelf() {
	if x.shelf != nil && x.shelf.table != nil {
		x.shelf.table.Drop()
	}
	x.shelf = nil
}
