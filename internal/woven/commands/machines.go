package commands

// This file chooses the machine for a command.

// Home is the number of the process in which the program began.
const Home = 1

// Machines counts the commands that run on each machine. A process stands for its machine. The zero value has none.
//
// No command waits for a processor. The program has decided how many run at once, and one may need another to go on.
type Machines struct{ list []*machine }

type machine struct {
	process             uint32
	processors, running int
	refused             map[string]bool // the kinds of command that it cannot run
	hasRetired          bool
}

func (m *Machines) find(process uint32) *machine {
	for _, each := range m.list {
		if each.process == process {
			return each
		}
	}
	m.list = append(m.list, &machine{process: process, refused: map[string]bool{}})
	return m.list[len(m.list)-1]
}

// AddProcessors adds to the processors of a machine.
func (m *Machines) AddProcessors(process uint32, processors int) {
	m.find(process).processors += processors
}

// HasOthers reports whether there has ever been a machine beside home's.
func (m *Machines) HasOthers() bool {
	m.find(Home)
	return len(m.list) > 1
}

// Refuse keeps a kind of command from a member.
func (m *Machines) Refuse(process uint32, kind string) { m.find(process).refused[kind] = true }

// Retire keeps all further commands from a member.
func (m *Machines) Retire(process uint32) { m.find(process).hasRetired = true }

// HasRetired reports whether Retire was called for a member.
func (m *Machines) HasRetired(process uint32) bool { return m.find(process).hasRetired }

// Choose returns the process with the fewest commands for each processor, among home and the ready members. Home
// wins a tie, so commands that run one after the other stay there.
func (m *Machines) Choose(kind string, ready []uint32) uint32 {
	best := m.find(Home)
	for _, each := range m.list {
		if each.running*best.processors >= best.running*each.processors || each.refused[kind] || each.hasRetired {
			continue
		}
		for _, process := range ready {
			if process == each.process {
				best = each
			}
		}
	}
	return best.process
}

// Running returns the number of commands on a machine.
func (m *Machines) Running(process uint32) int { return m.find(process).running }

// Count notes that a command begins on a machine, or with -1 that one has ended.
func (m *Machines) Count(process uint32, commands int) { m.find(process).running += commands }
