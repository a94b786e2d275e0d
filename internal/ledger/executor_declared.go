package ledger

import (
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// SetScheduleOp returns the operation that sets a schedule. declares says that the program does so as it starts. The
// schedule is then declared again in each later session. SetScheduleOp locks the owner's mutex.
func (e *Executor) SetScheduleOp(name string, schedule []byte, declares bool) proto.Op {
	op := proto.Op{Verb: proto.VerbScheduleSet, Key: []byte(name), Val: schedule}

	e.cfg.Lock()
	defer e.cfg.Unlock()
	if !declares {
		delete(e.declared, name)
		return op
	}

	if e.declared == nil {
		e.declared = map[string]bool{}
	}
	e.declared[name], op.A = true, proto.ScheduleDeclared
	return op
}

// declareAgain tells a new session's ledger which schedules this node declares. It is called with the mutex held.
func (e *Executor) declareAgain() {
	for _, name := range slices.Sorted(maps.Keys(e.declared)) {
		e.Send(proto.Op{Verb: proto.VerbScheduleSet, Key: []byte(name), A: proto.ScheduleStillDeclared})
	}
}

// warnIfUndeclared logs once that a message asks for the next time of a schedule that no running program declares.
func (e *Executor) warnIfUndeclared(o *proto.Output) {
	if o.Aux != uint64(taskqueue.AskNextTime) || o.Num != proto.ScheduleUndeclared {
		return
	}
	q, err := taskqueue.ParseNextTimeQuery(o.Val)
	if err != nil {
		return // the owner reports it
	}

	name := q.Name
	if e.cfg.Name != proto.RunsExecutor {
		name = e.cfg.Name + "/" + name
	}
	if _, warned := e.undeclared.LoadOrStore(name, true); !warned {
		e.cfg.Logger.Warn("a schedule still runs, although no running program declares it any more: remove it if it was renamed or dropped", "schedule", name)
	}
}
