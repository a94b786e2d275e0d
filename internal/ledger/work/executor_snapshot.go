package work

import (
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Freeze begins a snapshot of the executor, which may go on changing: a task and its run are
// written before either changes. That holds because all code that changes a run gets its task from
// Find, FindNumber or FindLeased.
func (x *Executor) Freeze(sink machine.Sink) *taskqueue.Frozen[string] {
	runs, shelf := x.runs, x.shelf // Destroy replaces the fields
	return x.queue.Freeze(sink, func(b []byte, v string) []byte { return append(b, v...) }, func(b []byte, t *taskqueue.Task[string]) []byte {
		if r := shelf.withJournal(t, runs[t.Number]); r != nil {
			b = r.AppendBinary(b)
		}
		return b
	})
}

// Thaw restores one part of what Freeze wrote. The first part needs a new executor.
func (x *Executor) Thaw(part []byte) error {
	return x.queue.Thaw(part, func(b []byte) (string, error) { return string(b), nil }, func(t *taskqueue.Task[string], b []byte) error {
		if len(b) == 0 {
			return nil
		}

		r := &runlog.Run{}
		if x.runs == nil {
			x.runs = map[uint64]*runlog.Run{}
		}
		x.runs[t.Number] = r
		return r.Restore(b)
	})
}

// Thawed completes the restore after the last part.
func (x *Executor) Thawed() error { return x.queue.Thawed() }

// Elements returns the number of tasks, including those that have ended.
func (x *Executor) Elements() int { return x.queue.Known() }

// Complete ends the restore of the executor, when its tasks are there. tbl is nil if it has no table.
func (x *Executor) Complete(tbl *table.Map, codec *archive.Codec) {
	if tbl != nil {
		x.attachTable(tbl, codec)
	}
	if x.keepsAll() {
		x.deriveState()
	}
	if x.role == roleTickets && x.queue.UsesGates() {
		x.indexTickets()
	}
}
