package fsm

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// Memory differs between hubs, so a replica cannot refuse an operation by its own measurement. As for the room
// of ended runs, the writer logs a verdict, and every replica refuses by that (docs/adr/memory-limit.md).

// pressureState is the part of a State that concerns the memory of the hubs.
type pressureState struct {
	pressure    proto.Pressure             // the latest verdict
	refusedPuts map[machine.Session]uint64 // the request of each session's latest refused put; see proto.PutAfter

	measured   proto.Pressure // see SetPressure; not replicated
	isMeasured bool           // until then a verdict stands, as after a restart
	refusesIDs bool           // the operation in hand may create no run or task; see refuseGrowth
}

// SetPressure records the highest pressure that a hub has measured. If this replica is the writer, its next
// Resume turns that into a verdict.
func (s *State) SetPressure(p proto.Pressure) { s.measured, s.isMeasured = p, true }

// appendPressureVerdict appends the entry that the writer must log, unless the latest verdict stands.
func (s *State) appendPressureVerdict(entries [][]byte) [][]byte {
	if !s.isMeasured || s.measured == s.pressure || !s.rules.Checks {
		return entries
	}
	return append(entries, proto.AppendPressure(nil, s.measured))
}

// appendPressureField appends the field of a snapshot.
func (s *State) appendPressureField(extension []byte) []byte {
	field := []byte{byte(s.pressure)}
	for _, id := range slices.Sorted(maps.Keys(s.refusedPuts)) {
		if s.sessions[id] != nil {
			field = binary.AppendUvarint(binary.AppendUvarint(field, uint64(id)), s.refusedPuts[id])
		}
	}

	if len(field) == 1 && s.pressure == proto.MemoryAmple {
		return extension
	}
	return binenc.AppendField(extension, proto.TagPressure, field)
}

// applyPressureField applies the field of a snapshot or of a verdict, if the extension has one.
func (s *State) applyPressureField(extension []byte) {
	field, ok := binenc.Field(extension, proto.TagPressure)
	if !ok || !s.rules.Checks {
		return
	}

	maps.DeleteFunc(s.refusedPuts, func(id machine.Session, _ uint64) bool { return s.sessions[id] == nil })

	r := binenc.NewReader(field)
	s.pressure = min(proto.Pressure(r.Byte()), proto.MemoryExhausted)
	for len(r.Rest()) > 0 {
		s.noteRefusedPut(machine.Session(r.Uvarint()), r.Uvarint())
	}
}

func (s *State) noteRefusedPut(of machine.Session, req uint64) {
	if s.refusedPuts == nil {
		s.refusedPuts = map[machine.Session]uint64{}
	}
	s.refusedPuts[of] = req
}

// removeWorkFlag removes proto.ByWork from the handle of c.op, and reports whether it was there.
func (c *call) removeWorkFlag() (byWork bool) {
	if c.op.Handle&proto.ByWork == 0 || !c.rules.Checks {
		return false
	}
	c.op.Handle -= proto.ByWork
	return true
}

// refuseGrowth answers c.op and reports true if the operation needs memory that the hubs lack.
func (c *call) refuseGrowth(byWork bool) (refused bool) {
	c.refusesIDs = false
	if c.op.Req == 0 { // its sender would never learn of a refusal
		return false
	}

	pressure := c.pressure
	switch {
	case c.continuesRefusedBatch():
		pressure = max(pressure, proto.MemoryShort)
	case pressure == proto.MemoryAmple, mayGiveBack(&c.op):
		return false
	case pressure == proto.MemoryShort && (byWork || isNestedSubmission(&c.op)):
		return false
	default:
		// An executor refuses new IDs by itself, because it must accept the known ones of the same operation.
		c.refusesIDs = c.op.Verb == proto.VerbTaskSubmit || c.op.Verb == proto.VerbScheduleRemove

		g := c.growthOf(c.ses.object(c.op.Handle), &c.op)
		if g.bytes <= 0 || g.consumes && pressure == proto.MemoryShort {
			return false
		}
	}

	if c.op.Verb == proto.VerbQueuePut {
		c.noteRefusedPut(c.ses.id, c.op.Req)
	}
	c.output = proto.NoMemory(pressure)
	c.emit(c.who(), &c.output, proto.NoMemoryReason)
	return true
}

// mayGiveBack reports whether op may return an item or a tuple that the ledger had accepted before.
func mayGiveBack(op *proto.Op) bool {
	return (op.Verb == proto.VerbQueuePut || op.Verb == proto.VerbSpaceWrite) && op.A < proto.PutIsNew
}

func (c *call) continuesRefusedBatch() bool {
	return c.op.Verb == proto.VerbQueuePut && c.op.A > proto.PutIsNew && proto.PutAfter(c.refusedPuts[c.ses.id]) >= c.op.A
}

// isNestedSubmission reports whether accepted work submits runs or tasks. The logs of earlier releases show that only by a depth.
func isNestedSubmission(op *proto.Op) bool {
	hasDepth := op.A&proto.SubmitRuns == 0 && op.B > 0
	return op.Verb == proto.VerbTaskSubmit && (op.A&proto.SubmitByWork != 0 || hasDepth)
}
