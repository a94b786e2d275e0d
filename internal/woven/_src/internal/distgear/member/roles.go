package member

// This file has the roles of a process. Each has a file of its own: role_home.go, role_member.go and role_copy.go.

import (
	"internal/distgear/protocol"
	"runtime"
)

// A processRole is what sets home, a member and a copy of a server apart. Its methods are called with the lock held.
type processRole interface {
	// sharedPackages chooses those whose variables can become shared. It precedes the hub's Welcome.
	sharedPackages(all []*runtime.DGPackage) []*runtime.DGPackage

	// configure follows the hub's Welcome.
	configure()

	// handle acts on a message whose meaning depends on the role. It gets the message by value, since a
	// pointer would move every message to the heap.
	handle(m protocol.Message)

	// followClock takes the time at which another process has made a commit.
	followClock(latest int64)

	// serve is the middle of service: it decides what leaves the process, and commits if that is due.
	serve(m moment, onLink bool)

	// check tests the invariants that hold only in this role.
	check()

	// exit ends the program from this process, and does not return. The text goes to the user.
	exit(code int, text string)

	// crash precedes the end of the process by a panic.
	crash()

	// explain and trace bring a line of -explain, or of GODEBUG=gctrace=1, to the user.
	explain(line string)
	trace(line string)

	// adviceOnMisplaced tells the user what to do about a goroutine that needs what only another process has.
	// The task is nil if the goroutine is not tracked.
	adviceOnMisplaced(t *task) string

	// sharesSurroundings reports whether the processes pose as one: whether they have the same working
	// directory, umask, limits and GODEBUG, and change each other's finalizers.
	sharesSurroundings() bool
}

// role is chosen before any code of the program runs: for a copy by BecomeCopy, and otherwise by
// the hub's Welcome. A process that the hub turns away before that ends as quietly as a member.
var role processRole = memberRole{}

// atHome and inMember are for the fast paths, and for code that both sides of a run share but for a line of
// bookkeeping. The role's configure sets one of them, and in a copy neither.
var atHome, inMember bool

// welcome takes the number that the hub has given this process.
func welcome(process uint32) {
	self, peers.labels[process] = process, ownLabel()
	peers.capacities[process] = ownCapacity()
	if process == protocol.Home { // the hub gives that number to no copy
		role = homeRole{}
	}
	role.configure()
}

// partOfRun has what home and members have in common.
type partOfRun struct{}

func (partOfRun) sharedPackages(all []*runtime.DGPackage) []*runtime.DGPackage { return all }

func (partOfRun) followClock(latest int64) { advanceClock(latest) }
func (partOfRun) sharesSurroundings() bool { return true }

func (partOfRun) handle(m *protocol.Message) {
	switch m.Kind {
	case protocol.Commit:
		peers.noteIntroduction(m)
	case protocol.Idle:
		noteIdle(m.Process, int(m.Count))
	case protocol.Notice:
		handleNotice(m.Process, m.Body)
	case protocol.Sync:
		link.endWaitForHub()
	}
}

// runsMain has what home and copies have in common: the process has its own output and exit code.
type runsMain struct{}

func (runsMain) crash()              {}
func (runsMain) explain(line string) { runtime.DGWriteMessage([]byte("distgear: " + line + "\n")) }
func (runsMain) trace(line string)   { runtime.DGWriteMessage([]byte(line)) }

func (runsMain) exit(code int, text string) {
	finishQuit()
	runtime.DGStopIfDying()
	runtime.DGSayLastWords()
	writeCauseOfEnd([]byte(text))
	runtime.DGExit(code)
}

// exitAsTold handles the hub's End.
func (r runsMain) exitAsTold(m *protocol.Message) {
	r.exit(int(m.Count), protocol.AddLabel(string(m.Body), peers.labelOf))
}
