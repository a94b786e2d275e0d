package proto

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// Op is one operation on an object. The comments of the verbs say what A, B, Key and Val mean.
type Op struct {
	Verb   Verb
	Handle uint64 // the session's number for the object: see VerbOpen
	Req    uint64 // number of the request, which the answer has too; 0: no answer is wanted
	A, B   uint64
	Key    []byte
	Val    []byte
	Local  any // the value itself instead of Val, where the ledger is in the same process; see also ledger.Others
}

// AppendOp appends an operation to an entry.
func AppendOp(b []byte, o *Op) []byte {
	b = append(b, byte(o.Verb))
	b = binary.AppendUvarint(b, o.Handle)
	b = binary.AppendUvarint(b, o.Req)
	b = binary.AppendUvarint(b, o.A)
	b = binary.AppendUvarint(b, o.B)
	b = binenc.AppendBytes(b, o.Key)
	return binenc.AppendBytes(b, o.Val)
}

// OpSizeBound returns the most bytes that AppendOp may append for an operation.
func OpSizeBound(o *Op) int { return 1 + 6*binary.MaxVarintLen64 + len(o.Key) + len(o.Val) }

// ReadOnly reports whether the operation changes nothing and is answered at once. While the hub's disk is full, such an
// operation is answered from what the log contains.
func (o *Op) ReadOnly() bool {
	switch o.Verb {
	case VerbCounterLoad, VerbLatchLoad, VerbElectionLeader,
		VerbMapLoad, VerbMapLen, VerbMapRange, VerbMapTimeLeft,
		VerbQueuePeek, VerbQueuePeekAt, VerbQueueLen:
		return true
	case VerbSpaceFind:
		return o.A == 0 && o.B == 1
	case VerbTaskWatch:
		return o.A == ReadTask || o.A == ReadRun
	}
	return false
}

// RefusedWhenFull reports whether the operation fails while the hub's disk is full. All others wait until there is room:
// those that may wait for other nodes anyway, those that release something, and those that report on work that has begun.
func (o *Op) RefusedWhenFull() bool {
	switch o.Verb {
	case VerbDestroy, VerbProgramDrop, VerbProgramHandOver,
		VerbCounterAdd, VerbCounterStore, VerbCounterCompareAndSet,
		VerbMapStore, VerbMapLoadOrStore, VerbMapCompareAndSwap, VerbMapDelete, VerbMapClear,
		VerbQueuePut, VerbQueueDrain, VerbTopicPublish, VerbBarrierReset,
		VerbTaskSubmit, VerbExecutorPause, VerbScheduleSet, VerbScheduleRemove, VerbRunSignal,
		VerbSpaceWrite, VerbSpaceRemove, VerbSpaceCancel, VerbSpaceReplace, VerbTransact:
		return true
	case VerbSpaceFind:
		return o.A == 1 && o.B == 1
	case VerbProgramChange:
		return ChangeStep(o.A) == ChangeReserve
	case VerbWaitGroupAdd:
		return int64(o.A) > 0 // a negative difference reports that work is done
	case VerbQueueTake, VerbSemaphoreAcquire, verbLock + Verb(machine.DoWant):
		return o.B == 1 // the caller does not want to wait
	}
	return false
}

// MaxHandles is how many objects one session may have open.
const MaxHandles = 1 << 22
