package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
)

// wovenProgram adapts program.Machine to stateMachine.
type wovenProgram struct {
	defaults
	program.Machine
}

func newProgram(uint64, uint64) stateMachine { return &wovenProgram{} }

func (x *wovenProgram) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbProgramAttach:
		if c.op.A > uint64(program.Member) {
			c.invalid()
			return
		}
		x.Attach(c.ses.id, program.Role(c.op.A), string(c.op.Key))
	case proto.VerbProgramWrite:
		x.Write(c.ses.id, c.op.Val)
	case proto.VerbProgramConsumed:
		x.Consumed(c.ses.id, c.op.A)
	case proto.VerbProgramLeave:
		x.Leave(c.ses.id)
	case proto.VerbProgramEnd:
		x.End(c.ses.id, int(c.op.A), string(c.op.Val))
	default:
		c.invalid()
		return
	}

	x.emitOutputs(c)
	c.answer(machine.OK, 0, 0)
}

func (x *wovenProgram) abandon(*call, machine.Who) {} // no request waits
func (x *wovenProgram) expire(c *call)             { x.Detach(c.ses.id); x.emitOutputs(c) }
func (x *wovenProgram) destroy(c *call)            { c.notifyGone() }

func (x *wovenProgram) emitOutputs(c *call) {
	x.Flush(func(o program.Output) {
		c.output = proto.Output{Code: o.Code, Num: o.Num, Val: o.Data}
		c.emit(machine.Who{Session: o.To}, &c.output, "")
	})
	c.output.Val = nil // it may be part of a large backlog
}

// HasProgram reports whether a program of this name runs, or has members that wait for its home.
func (s *State) HasProgram(name string) bool {
	o := s.names[proto.ProgramPrefix+name]
	if o == nil || o.kind != proto.KindProgram {
		return false
	}
	processes, early := o.stateMachine.(*wovenProgram).Count()
	return processes+early > 0
}
