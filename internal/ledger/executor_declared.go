package ledger

import (
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// SetScheduleOp returns the operation that sets a schedule. declares says that the program does so as it starts. The
// schedule is then declared again in each later session. inputSums are the hidden checksums of its input.
// SetScheduleOp locks the owner's mutex.
func (e *Executor) SetScheduleOp(name string, schedule []byte, inputSums taskqueue.Sums, declares bool) proto.Op {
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
	e.declared[name], op.A, op.B = true, proto.ScheduleDeclared, inputSums.First()
	return op
}

// declareAgain tells a new session's ledger which schedules this node declares. It is called with the mutex held.
func (e *Executor) declareAgain() {
	for _, name := range slices.Sorted(maps.Keys(e.declared)) {
		e.Send(proto.Op{Verb: proto.VerbScheduleSet, Key: []byte(name), A: proto.ScheduleStillDeclared})
	}
}
