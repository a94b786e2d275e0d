package fsm

import (
	"math"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The heap of a program run is a cache of pages over the object's table, which it shares with the store
// of the paged maps. Replicas may differ in which pages the table has so far; a snapshot first saves all.
//
// A large commit or transfer takes many slices. While one is under way the object is due at once, so
// each ledger round has one slice, and the operations of other sessions pass between them.

const (
	// maxUnsaved is the number of bytes of a heap that a snapshot may have to save while the whole ledger waits.
	maxUnsaved = 4 << 20

	// savedPerStep is the number of bytes that one call of PrepareSnapshot saves.
	savedPerStep = 256 << 10

	// heapTickEvery is in ledger ms. Ticks fall on its multiples, so snapshots need not store their time.
	heapTickEvery = 40

	// transferPause is the ledger ms without a slice or a fetch after which a transfer counts as ended.
	transferPause = 50
)

// heapsState is the part of a State that divides Config.ProgramMemory. It is not replicated.
type heapsState struct {
	heaps      map[*wovenProgram]struct{} // the programs that have a run
	heapMemory int64                      // the sum of their wovenProgram.counted
	busyUntil  int64                      // ledger ms: see TransferringUntil
	fetched    []byte                     // scratch
}

// bind connects a new machine to the table of its object.
func (x *wovenProgram) bind(s *State, o *object) {
	x.state, x.object = s, o

	x.Configure(heap.Config{
		Store:     func() heap.Store { return s.tableOf(o) },
		Memory:    x.memoryShare,
		KeepsPace: func() bool { return s.rules.StateTools },
	})
}

// PrepareSnapshot implements replica.Config.PrepareSnapshot. It saves some changed pages, and reports whether so few are
// left that a snapshot may begin. The limits that it sets last until a snapshot begins, or this replica stops being the writer.
//
// To keep them that few at all times would need no preparation. But changes are scattered, so that nearly each would cost
// the writing of a page, and the reading of the one that it replaces.
func (s *State) PrepareSnapshot() (ready bool) {
	ready = true
	for x := range s.heaps {
		limit := x.HeapUsage().Unsaved
		if ready && limit > maxUnsaved {
			ready, limit = false, limit-savedPerStep
		}
		x.LimitUnsaved(max(limit, maxUnsaved))
	}
	return ready
}

// endPreparation lets the heaps keep as many changed pages as their memory holds.
func (s *State) endPreparation() {
	for x := range s.heaps {
		x.LimitUnsaved(0)
	}
}

// Restore implements stateMachine.
func (x *wovenProgram) Restore(state []byte) error {
	if err := x.Machine.Restore(state); err != nil {
		return err
	}
	x.accountForHeap()
	return nil
}

// memoryShare returns what the other runs leave of the memory, but at least an equal part. So a small
// run stays in memory beside a large one, which shrinks at its next slice.
func (x *wovenProgram) memoryShare() int64 {
	s := x.state
	if s.cfg.ProgramMemory == 0 {
		return math.MaxInt64
	}
	return max(s.cfg.ProgramMemory-(s.heapMemory-x.counted), s.cfg.ProgramMemory/int64(max(len(s.heaps), 1)))
}

// accountForHeap records the memory of the heap and the time of its next tick. It follows every change.
func (x *wovenProgram) accountForHeap() {
	s := x.state
	if !x.NeedsTick() {
		x.tickAt = 0
	} else if x.tickAt == 0 {
		x.tickAt = (s.now/heapTickEvery + 1) * heapTickEvery
	}

	if !x.Running() {
		s.forgetHeap(x)
		return
	}
	size := x.HeapUsage().InMemory
	s.heapMemory += size - x.counted
	x.counted = size
	s.heaps[x] = struct{}{}
}

func (s *State) forgetHeap(x *wovenProgram) {
	s.heapMemory -= x.counted
	x.counted = 0
	if delete(s.heaps, x); len(s.heaps) == 0 {
		s.fetched = nil
	}
}

func (x *wovenProgram) due() int64 {
	if x.Busy() {
		return 1
	}
	return x.tickAt
}

func (x *wovenProgram) tick(c *call) {
	if x.tickAt != 0 && x.tickAt <= c.now {
		x.tickAt = 0
		x.Tick()
	} else {
		x.Work()
		c.busyUntil = c.now + transferPause
	}
	x.emitOutputs(c)

	// The loss of the last copy may have waited for this slice, and have left no state.
	if x.Idle() && c.obj.numOpeners() == 0 {
		c.removeObject(c.obj)
	}
}

// fetch applies a VerbProgramFetch.
func (x *wovenProgram) fetch(c *call) {
	if !c.rules.Heaps || len(c.op.Val) != protocol.FetchSize {
		c.invalid()
		return
	}

	c.busyUntil = c.now + transferPause
	c.fetched = x.Fetch(c.ses.id, c.op.Val, c.fetched[:0])
	for rest, more := c.fetched, true; more; more = len(rest) > 0 {
		n := min(len(rest), program.MaxChunk)
		c.output = proto.Output{Code: machine.OK, Num: uint64(len(rest) - n), Val: rest[:n]}
		c.emit(c.who(), &c.output, "")
		rest = rest[n:]
	}
	x.emitOutputs(c)
}

// pauseIfFull pauses a run of a volatile state while the disk refuses its heap. A state with a log
// needs no pause: its replica applies nothing meanwhile.
func (x *wovenProgram) pauseIfFull() {
	s := x.state
	if err := s.pool.Err(); err != nil && s.cfg.Volatile && s.tables[x.object] != nil {
		x.Pause("its memory for programs (--program-memory) is used up, and its disk takes no more: " + err.Error())
	} else {
		x.Pause("")
	}
}

// ResumePrograms lets the runs of a volatile state go on, once the Pool has no error any more.
func (s *State) ResumePrograms() {
	for x := range s.heaps {
		x.emitOutputs(&call{State: s, obj: x.object})
		s.scheduleTick(x.object)
	}
}

// TransferringUntil returns the ledger time until which a program is likely to need further rounds for a
// large transfer.
func (s *State) TransferringUntil() int64 { return s.busyUntil }

// HeapMemory returns the bytes that the heaps of all programs take in memory.
func (s *State) HeapMemory() int64 { return s.heapMemory }

// ObjectsDue is Due without the delayed confirmations.
func (s *State) ObjectsDue() int64 { return s.due }

// describeHeap adds the size of the heap to what operators see of a program.
func (x *wovenProgram) describeHeap(st *proto.ObjectState) {
	if u := x.HeapUsage(); u != (heap.Usage{}) {
		st.InMemory += u.InMemory
		st.Program = &proto.ProgramUsage{Objects: uint64(u.Objects), Bytes: uint64(u.Bytes)}
	}
}
