package ledger

import (
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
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
