// Package rounds decides when the processes of a woven program may free a shared object. It is a
// pure state machine, which is compiled into every woven program and therefore imports nothing.
//
// Home leads a round of three steps:
//
//  1. Every process commits, says that it is quiet, and sends no further commit. Its goroutines go on.
//  2. When a process has heard that from all, no pointer is on its way. It surveys its heap, reports
//     the objects that it does not reach, and commits as usual again.
//  3. Home frees what all have reported. Nothing can lead to such an object again.
//
// Home calls a round off when a process joins or leaves.
package rounds

const home = 1

// Kind says what a Step means.
type Kind byte

// The kinds of steps.
const (
	Request Kind = iota // a member asks for a round
	Begin               // lists the members that take part; home is quiet
	Quiet
	Report // lists the objects that a member does not reach
	Free   // lists the objects that no process reaches
	CallOff
)

// A Step travels at the end of a commit, to all other processes.
type Step struct {
	Kind  Kind
	Round uint64
	List  []uint64 // ascending
}

// Process is what a State needs of its process. Lists of objects are ascending IDs.
type Process interface {
	// Commit sends all changes, all goroutines that leave, and the queued steps.
	Commit()

	// Send sends a step at once, in a commit without changes.
	Send(Step)

	// Queue adds a step to the next commit, and asks for that commit.
	Queue(Step)

	// Sync asks the hub for an answer, which the process passes to State.Synced.
	Sync(round uint64)

	// Survey returns the objects that the process does not reach. An object with changes that are
	// not committed counts as reached, as does a goroutine that the hub could start again.
	Survey() []uint64

	// Free makes objects private.
	Free(objects []uint64)
}

type phase uint8

const (
	resting phase = iota
	mustFallQuiet
	quiet
	awaitingReports // at home only
)

// State is one process's view of the rounds. Its lists are replaced and never changed, so a copy of
// a State is independent of the original.
type State struct {
	Self      uint32 // the number of the process
	Requested bool   // a round was asked for, or called off

	phase   phase
	round   uint64
	awaited []uint64 // the processes that are not known to be quiet

	// At home only.
	members []uint64
	reports int
	garbage []uint64 // the objects that are in all reports so far
}

// Resting reports whether the process takes part in no round.
func (s *State) Resting() bool { return s.phase == resting }

// Quiet reports whether the process must not commit.
func (s *State) Quiet() bool { return s.phase == quiet }

// Begin begins a round. The process must be home, and resting.
func (s *State) Begin() {
	s.round++
	s.phase, s.awaited = mustFallQuiet, append([]uint64{home}, s.members...)
	s.Requested, s.reports = false, 0
}

// FallQuiet does the first step, if it is due.
func (s *State) FallQuiet(p Process) {
	if s.phase != mustFallQuiet {
		return
	}

	p.Commit() // by itself, because the hub sends the goroutines of a commit behind its body
	s.phase = quiet
	if s.Self != home {
		p.Send(Step{Kind: Quiet, Round: s.round})
		return
	}
	p.Send(Step{Kind: Begin, Round: s.round, List: s.members})
	p.Sync(s.round)
}

// Synced takes the hub's answer to Sync. Before that, goroutines that home has sent to a dead
// member may be on their way back.
func (s *State) Synced(round uint64) {
	if round == s.round {
		s.awaited = without(s.awaited, home)
	}
}

// MayReport reports whether the second step is due.
func (s *State) MayReport() bool { return s.phase == quiet && len(s.awaited) == 0 }

// Report does the second step. A member's report travels in a full commit, so that home frees
// nothing before the hub knows which goroutines have finished meanwhile.
func (s *State) Report(p Process) {
	if s.Self == home {
		s.phase = awaitingReports
		s.countReport(p, p.Survey())
		return
	}
	s.phase = resting
	p.Queue(Step{Kind: Report, Round: s.round, List: p.Survey()})
}

func (s *State) countReport(p Process, unreached []uint64) {
	if s.reports++; s.reports > 1 {
		unreached = intersection(s.garbage, unreached)
	}
	if s.reports <= len(s.members) {
		s.garbage = unreached
		return
	}

	s.phase, s.garbage = resting, nil
	p.Queue(Step{Kind: Free, Round: s.round, List: unreached})
	p.Free(unreached)
}

// SetMember notes that a process has joined or left. Processes join in the order of their numbers.
func (s *State) SetMember(p Process, process uint32, present bool) {
	if s.Self != home {
		return
	}
	if s.members = without(s.members, process); present {
		s.members = append(s.members, uint64(process))
	}
	if s.phase != resting {
		s.phase, s.Requested, s.garbage = resting, true, nil
		p.Queue(Step{Kind: CallOff, Round: s.round})
	}
}

// Receive takes a step of another process.
func (s *State) Receive(p Process, from uint32, step Step) {
	current := step.Round == s.round && s.phase != resting

	switch step.Kind {
	case Request:
		s.Requested = true
	case Begin:
		s.phase, s.round, s.awaited = mustFallQuiet, step.Round, without(step.List, s.Self)
	case Quiet:
		if current {
			s.awaited = without(s.awaited, from)
		}
	case Report:
		if current && s.Self == home {
			s.countReport(p, step.List)
		}
	case Free:
		p.Free(step.List)
	case CallOff:
		s.phase = resting
	}
}

func without(processes []uint64, process uint32) (rest []uint64) {
	for _, other := range processes {
		if other != uint64(process) {
			rest = append(rest, other)
		}
	}
	return rest
}

func intersection(a, b []uint64) []uint64 {
	both := make([]uint64, 0, min(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] < b[0]:
			a = a[1:]
		case a[0] > b[0]:
			b = b[1:]
		default:
			both, a, b = append(both, a[0]), a[1:], b[1:]
		}
	}
	return both
}
