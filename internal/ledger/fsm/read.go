package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// Read answers a read-only operation and returns its encoded outputs, as those of request 1. No
// session needs to have the object open: open is the VerbOpen that would open it. If the object has
// another kind or parameter, the answer is the one that VerbOpen would get.
func (s *State) Read(open, op proto.Op) (outputs []byte) {
	c := s.readCall(op)
	kind := proto.Kind(open.A)
	o := s.names[string(open.Key)]
	switch {
	case !op.ReadOnly() || op.Verb.Kind() != kind:
		c.invalid()
	case o == nil: // read from an empty object, as VerbOpen would create
		c.obj = s.newObject(string(open.Key), kind, open.B)
		c.obj.apply(c)
	case o.kind != kind || !s.acceptsParam(kind, o.param, open.B):
		c.answer(machine.Invalid, uint64(o.kind), o.param)
	default:
		c.obj = o
		c.obj.apply(c)
	}
	return c.readOutputs()
}

// readCall returns the call of a read, in a session of its own.
func (s *State) readCall(op proto.Op) *call {
	op.Req = 1
	if op.Verb == proto.VerbMapLoad {
		op.A = 0 // no watch: the hub could not notify the node of later changes
	}
	return &call{State: s, ses: &session{id: proto.NoSession, dirty: true}, op: op} // dirty, so that it is not queued for Cut
}

// readOutputs returns the encoded outputs of a readCall.
func (c *call) readOutputs() (outputs []byte) {
	c.flushEffects()
	ses := c.ses
	ses.out.seal()
	for i := range ses.out.chunks {
		outputs = append(outputs, ses.out.chunks[i].bytes...)
	}
	return outputs
}
