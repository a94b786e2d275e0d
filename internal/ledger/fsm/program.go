package fsm

import (
	"iter"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
)

// wovenProgram adapts program.Machine to stateMachine.
type wovenProgram struct {
	defaults
	program.Machine

	writes  uint64 // a copy of what the table has under writesKey; zero if not read yet
	tickAt  int64  // ledger ms; zero unless the machine NeedsTick
	counted int64  // its share of State.heapMemory

	// Set by bind.
	state  *State
	object *object
}

func newProgram(uint64, uint64) stateMachine { return &wovenProgram{} }

func (x *wovenProgram) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbProgramAttach:
		if c.op.A > uint64(c.lastRole()) {
			c.invalid()
			return
		}
		if role := program.Role(c.op.A); role == program.Importer {
			x.Import(c.ses.id, uint32(c.op.B))
		} else {
			x.Attach(c.ses.id, role, string(c.op.Key))
		}
	case proto.VerbProgramWrite:
		x.Write(c.ses.id, c.op.Val)
	case proto.VerbProgramConsumed:
		x.Consumed(c.ses.id, c.op.A)
	case proto.VerbProgramLeave:
		x.Leave(c.ses.id)
	case proto.VerbProgramEnd:
		x.End(c.ses.id, int(c.op.A), string(c.op.Val))
	case proto.VerbProgramStore:
		x.writeStore(c)
		return
	case proto.VerbProgramFetch:
		x.fetch(c)
		return
	case proto.VerbProgramDrop:
		x.drop(c)
		return
	case proto.VerbProgramHandOver:
		x.handOver(c)
		return
	case proto.VerbProgramChange:
		x.change(c)
		return
	default:
		c.invalid()
		return
	}

	x.emitOutputs(c)
	c.answer(machine.OK, 0, 0)
}

// lastRole returns the greatest role that all replicas know.
func (s *State) lastRole() program.Role {
	switch {
	case s.rules.StateTools:
		return program.Importer
	case s.rules.Copies:
		return program.Copy
	}
	return program.Member
}

func (x *wovenProgram) abandon(*call, machine.Who) {} // no request waits
func (x *wovenProgram) expire(c *call)             { x.Detach(c.ses.id); x.emitOutputs(c) }
func (x *wovenProgram) destroy(c *call)            { c.notifyGone() }

func (x *wovenProgram) emitOutputs(c *call) {
	x.pauseIfFull()
	x.Flush(func(o program.Output) {
		if o.Code == program.Stream && len(o.Data) == 0 {
			c.sendDeferred(o.To)
			return
		}

		c.output = proto.Output{Code: o.Code, Num: o.Num, Val: o.Data}
		if o.MayWait {
			c.emitDeferred(o.To, &c.output)
		} else {
			c.emit(machine.Who{Session: o.To}, &c.output, "")
		}
	})
	c.output.Val = nil // it may be part of a large backlog

	x.accountForHeap()
	if !x.Running() {
		x.writes = 0
		c.dropTable(c.obj)
	}
}

// reportProgram calls Config.ProgramChanged if the object is a program's.
func (s *State) reportProgram(o *object, exists bool) {
	if o.kind != proto.KindProgram || s.cfg.ProgramChanged == nil {
		return
	}
	if name, ok := strings.CutPrefix(o.name, proto.ProgramPrefix); ok {
		s.cfg.ProgramChanged(name, exists)
	}
}

// HasProgram reports whether a program of this name runs with a home, or has members that wait for its home.
func (s *State) HasProgram(name string) bool {
	_, x := s.program(name)
	if x == nil || x.IsState() {
		return false
	}
	processes, early := x.Count()
	return processes+early > 0
}

// HasState reports whether copies of a server have this name.
func (s *State) HasState(name string) bool {
	_, x := s.program(name)
	return x != nil && x.IsState()
}

// HasRoots reports whether a copy has joined the state of this name.
func (s *State) HasRoots(name string) bool {
	_, x := s.program(name)
	return x != nil && x.HasRoots()
}

// IsProgramHome reports whether a program of this name runs, with the session as its home.
func (s *State) IsProgramHome(name string, session machine.Session) bool {
	_, x := s.program(name)
	return x != nil && x.IsHome(session)
}

// RunningPrograms yields the programs that have a run or a state, by name. The caller must not change them. Of
// more than maxCandidates programs some are left out.
func (s *State) RunningPrograms() iter.Seq2[string, *program.Machine] {
	return func(yield func(string, *program.Machine) bool) {
		for o := range s.census.candidates[proto.KindProgram] {
			x := o.stateMachine.(*wovenProgram)
			if name, ok := strings.CutPrefix(o.name, proto.ProgramPrefix); ok && x.Running() && !yield(name, &x.Machine) {
				return
			}
		}
	}
}

// program returns the object and the machine of a program, or nil.
func (s *State) program(name string) (*object, *wovenProgram) {
	o := s.names[proto.ProgramPrefix+name]
	if o == nil || o.kind != proto.KindProgram {
		return nil, nil
	}
	return o, o.stateMachine.(*wovenProgram)
}
