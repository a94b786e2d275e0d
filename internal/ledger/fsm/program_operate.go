package fsm

// This file has what operators do with the states of copies.

import (
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
)

// StateOfCopies returns the state with a name, or nil, and the bytes that it takes at this hub. The caller must not
// change the machine.
func (s *State) StateOfCopies(name string) (m *program.Machine, inMemory, onDisk int64) {
	o, x := s.program(name)
	if x == nil || !x.IsState() {
		return nil, 0, 0
	}
	described := s.objectState(o)
	return &x.Machine, described.InMemory, described.OnDisk
}

// isStateOfCopies reports whether only a VerbProgramDrop may delete the object.
func (o *object) isStateOfCopies() bool {
	x, ok := o.stateMachine.(*wovenProgram)
	return ok && x.IsState()
}

// drop applies a VerbProgramDrop. The object stays while it is open, so a copy that is about to attach begins a new state.
func (x *wovenProgram) drop(c *call) {
	if !x.IsState() {
		c.invalid() // as a hub does that knows no states
		return
	}
	if copies := x.Drop(); copies > 0 {
		c.answer(machine.Refused, uint64(copies), 0)
		return
	}

	x.emitOutputs(c)
	c.answer(machine.OK, 0, 0)
}

// handOver applies a VerbProgramHandOver.
func (x *wovenProgram) handOver(c *call) {
	switch {
	case !x.IsState() || x.Roles().Active == 0:
		c.invalid() // as a hub does that knows no roles
	case !x.HandOver():
		c.answer(machine.Refused, 0, 0)
	default:
		x.emitOutputs(c)
		c.answer(machine.OK, 0, 0)
	}
}
