package proto

import (
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// A Pressure says how close a hub is to its memory limit. From LevelChecks on, the writer logs the highest
// Pressure of all hubs, and the ledger refuses growth accordingly (docs/adr/memory-limit.md). The numbers are stored.
type Pressure uint8

// The pressures, in rising order.
const (
	MemoryAmple     Pressure = iota // nothing is refused
	MemoryShort                     // growth is refused, unless accepted work asks for it
	MemoryExhausted                 // all growth is refused
)

// TagPressure is the tag of a Pressure in an EntryCluster and in snapshots. In a snapshot the Pressure is
// followed by sessions, each with the number of its latest put that was refused.
const TagPressure = 32

// AppendPressure appends an EntryCluster with a Pressure.
func AppendPressure(b []byte, p Pressure) []byte {
	return binenc.AppendUintField(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), TagPressure, uint64(p))
}

// NoMemoryReason explains a refusal to people. It is part of outputs, on which replicas must agree, so a
// change needs a feature level.
const NoMemoryReason = "a hub is near its memory limit, or lacks disk space for waiting work, and refuses to store more, so nothing was done: " +
	"consume or delete data, let runs and tasks finish or cancel them, or give the hub more memory or disk (see distgear doctor)"

// NoMemory returns the answer to an operation that is refused under a Pressure.
func NoMemory(p Pressure) Output {
	return Output{Code: machine.Invalid, Num: uint64(p), Aux: AuxReason}
}

// RefusedUnder returns the Pressure under which an operation was refused, or MemoryAmple for any other answer.
func RefusedUnder(code machine.Code, num, aux uint64) Pressure {
	if code != machine.Invalid || aux != AuxReason {
		return MemoryAmple
	}
	return Pressure(min(num, uint64(MemoryExhausted)))
}

// ByWork is added to the Handle of an operation that accepted work sends again after it was refused for lack of
// memory.
const ByWork = 1 << 32

// SubmitByWork is a flag in A of VerbTaskSubmit, which says that accepted work submits.
const SubmitByWork = 1 << 16

// PutIsNew is A of a VerbQueuePut or VerbSpaceWrite that may be refused for lack of memory. With zero, the
// operation may give back what its node has taken and could not deliver, and a refusal would lose that.
// The logs of 0.4.0 and earlier always have zero.
const PutIsNew = 1

// PutAfter returns A of a VerbQueuePut that continues a batch, whose first put had the request number first.
// Once the ledger has refused a put of a batch, it refuses the rest, so the accepted items are a prefix.
func PutAfter(first uint64) uint64 { return PutIsNew + first }

// AskForMemory returns an operation without an object that is refused if a new task with that ID would be.
// Otherwise it is answered Invalid.
func AskForMemory(executor, id string) Op {
	return Op{Verb: VerbTaskWatch, Key: []byte(id), Val: []byte(executor)}
}
