package fsm

import (
	"cmp"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// Deleted data stays in the log until the writer erases it (hub/erase.go). The state records what is left to do, so
// that neither a restart nor a failover forgets it.

// NoteDeletion implements work.Ledger.
func (c *call) NoteDeletion() {
	e := &c.erasure
	e.Latest = max(e.Latest+1, c.wallTime())
	e.Oldest = cmp.Or(e.Oldest, e.Latest)
}

// Erasure returns the deletions that are not erased from the log yet.
func (s *State) Erasure() proto.Erasure { return s.erasure }

// applyErasureFields applies the fields of a snapshot or of an EntryCluster that concern erasure.
func (s *State) applyErasureFields(extension []byte) {
	if e, ok := proto.ErasureField(extension); ok {
		s.erasure = e
	}

	switch upTo := int64(binenc.UintField(extension, proto.TagErased)); {
	case upTo < s.erasure.Oldest || s.erasure.Oldest == 0:
	case upTo < s.erasure.Latest:
		s.erasure.Oldest = upTo + 1
	default:
		s.erasure.Oldest = 0
	}
}

// DeletedAt is Executor.DeletedAt for the executor with the given name.
func (s *State) DeletedAt(name, id string) int64 {
	if x := s.executor(name); x != nil {
		return x.DeletedAt(id)
	}
	return 0
}

// TrimQueues calls machine.Queue.TrimDisk on all queues. It changes nothing that is replicated.
func (s *State) TrimQueues() {
	for _, o := range s.names {
		if q, ok := o.stateMachine.(*queue); ok {
			q.TrimDisk()
			s.measure(q)
		}
	}
}
