package member

// This file keeps the books of the child processes that the setting commands lets run on other machines. Package os
// starts them, and relays their streams.
//
// A command travels without its goroutine. A goroutine beside its command would have pipes, and helpers that wait at
// them, so it could take no checkpoint, and a loss would end the program whatever the setting repeat says.

import (
	"internal/distgear/commands"
	"internal/distgear/lite"
	"internal/distgear/pathmap"
	"internal/distgear/protocol"
	"internal/runtime/exithook"
	"runtime"
)

// Package commands cannot import the protocol, so it has the number of home a second time.
var _ [commands.Home]byte = [protocol.Home]byte{}

// ListedCommands has the entries of the setting. It is constant once the process runs code of the program.
var ListedCommands []string

// ServeCommand is set by package os. It runs in the process that has the child, on a goroutine of its own, and returns
// at least one byte.
var ServeCommand func(request []byte) (answer []byte)

// A commandBook has what this process knows of commands.
type commandBook struct {
	// These are for home.
	machines commands.Machines
	away     int               // the commands that members have, and that have not ended
	matched  map[string]bool   // the entries that have covered a command
	starters map[*task]Starter // for each call that acts for a member's goroutine
	tallies  []*commandTally
	local    pathmap.Map // the local folders, which otherwise only members know
	hasLocal bool

	haveTravelled bool // a member has run a command to its end

	// These count the children that a member has for home, and those among them that cannot start again.
	hosted, indispensable int
	hasRetired            bool // the member has told home that it takes no more
}

var children = commandBook{matched: map[string]bool{}, starters: map[*task]Starter{}}

func (b *commandBook) prepare() {
	b.machines.AddProcessors(protocol.Home, runtime.DGProcessors())
	for _, folder := range lite.SplitList(runtime.DGSetting(protocol.EnvLocal)) {
		b.local.AddLocal(folder, origin, origin)
		b.hasLocal = true
	}
	if len(ListedCommands) == 0 {
		return
	}

	exithook.Add(exithook.Hook{F: func() { Exclusively(b.warnAtExit) }})
	if len(CommonFolders) == 0 {
		warn("commands has no effect without common: list the commands' working directory there, which all machines must mount")
	}
}

func (b *commandBook) warnAtExit() {
	for _, entry := range ListedCommands {
		if !b.matched[entry] && b.machines.HasOthers() {
			warn("commands lists " + entry + ", which has matched no command; -explain shows those that the program starts")
		}
	}
	if b.away > 0 {
		warn("the program has not waited for " + counted(int64(b.away), "command") + " on other machines, where nothing outlives it")
	}
}

// announceProcessors follows the greeting. A member that shares home's files also shares its machine.
func announceProcessors() {
	if len(ListedCommands) > 0 {
		sendProcessors(runtime.DGProcessors())
	}
}

// sendProcessors says with 0 that the member retires.
func sendProcessors(processors int) {
	w := protocol.Writer{noticeProcessors}
	w.Bool(Apart)
	w.Uint(uint64(processors))
	sendNotice(protocol.Home, w)
}

func (b *commandBook) noteProcessors(from uint32, r *protocol.Reader) {
	switch isApart, processors := r.Bool(), int(r.Uint()); {
	case !isApart:
		b.machines.AddProcessors(protocol.Home, processors)
	case processors == 0:
		b.machines.Retire(from)
	default:
		b.machines.AddProcessors(from, processors)
	}
}

// HasRetired reports whether a member has said that it has no command that cannot start again, and takes none.
func HasRetired(process uint32) (has bool) {
	Exclusively(func() { has = children.machines.HasRetired(process) })
	return has
}

// FollowsCommands reports whether package os has to tell this package of child processes.
func FollowsCommands() bool {
	return len(ListedCommands) > 0 || settings.explain || HasLocalFolders || children.hasLocal
}

// StaysWithGoroutine reports whether a command with that working directory runs in whichever process starts it. The
// caller does not hold the lock.
func StaysWithGoroutine(dir string) bool {
	if !HasLocalFolders && !children.hasLocal {
		return false
	}
	name, _ := Locate("", dir)
	return paths.IsLocal(name) || children.local.IsLocal(name)
}

const onlyWaitsForCommands = "it waits for commands, whose machines are chosen separately"

// waitsForCommands reports whether the site stays at home for that reason. The helpers of its goroutines stay with them.
func (s *site) waitsForCommands() bool { return s.reason == onlyWaitsForCommands }

func (s *site) needsTaskForCommands() bool {
	return len(ListedCommands) > 0 && (s.repeats || s.waitsForCommands())
}

// A Starter describes the goroutine that starts a command.
type Starter struct {
	Repeats bool   // the command may run twice
	place   string // of its go statement; "" for main, and for a goroutine that has no task
}

// AdviceOnRepeating says how the user can let the command run twice.
func (s Starter) AdviceOnRepeating() string {
	if s.place == "" {
		return "list the goroutine that starts it in the setting repeat, or all if that is the main goroutine"
	}
	return "list " + s.place + ", the go statement of its goroutine, in the setting repeat"
}

// BeginCommand runs at home, before the caller starts a command that some entries cover. It describes the caller, or
// the goroutine for which the caller acts.
func BeginCommand(entries []string) Starter {
	const littleWork = 20 * millisecond

	lock()
	defer unlock()
	for _, entry := range entries {
		children.matched[entry] = true
	}

	// To send such a goroutine away gains nothing, and the command's output would cross the network twice.
	t := currentTask()
	if t != nil && !t.site.AtHome && !t.site.Spread && t.allWork() < littleWork {
		t.site.keepAtHome(onlyWaitsForCommands)
	}

	starter, isLent := children.starters[t]
	if !isLent && t != nil {
		starter = Starter{Repeats: t.site.repeats || t.job != nil && t.job.site.repeats, place: t.site.place}
	}
	starter.Repeats = starter.Repeats || lite.Contains(settings.repeat, "all")
	return starter
}

// CallForCommand is Call for a method of exec.Cmd. It lends the call the caller's Starter.
func CallForCommand(process uint32, f func()) {
	var starter Starter
	if len(ListedCommands) > 0 {
		withFamily(func(t *task, _ *family) { starter = Starter{Repeats: t.repeats(), place: t.site.place} })
	}

	if starter == (Starter{}) {
		Call(process, "command", f)
		return
	}
	Call(process, "command", func() {
		Exclusively(func() { children.starters[currentTask()] = starter })
		f()
		Exclusively(func() { delete(children.starters, currentTask()) })
	})
}

// TakeMachine returns the process whose machine is to run a command. If that is a member, the command counts for it
// until CountCommand.
func TakeMachine(kind string) (process uint32) {
	lock()
	defer unlock()

	process = children.machines.Choose(kind, peers.ready)
	if process != protocol.Home {
		children.count(process, 1)
	}
	return process
}

// CountCommand notes that a command begins on a process's machine, or with -1 that one has ended.
func CountCommand(process uint32, n int) { Exclusively(func() { children.count(process, n) }) }

func (b *commandBook) count(process uint32, n int) {
	b.machines.Count(process, n)
	if process != protocol.Home {
		b.away += n
	}
}

// RefuseMachine keeps TakeMachine from giving a member a kind of command again.
func RefuseMachine(process uint32, kind string) {
	Exclusively(func() { children.machines.Refuse(process, kind) })
}

// AskHost has a process run ServeCommand. It returns nil if that process is gone. The caller does not hold the lock.
func AskHost(process uint32, request []byte) []byte {
	if process == protocol.Home {
		return ServeCommand(request)
	}
	return askMember(process, append([]byte{commandRequest}, request...))
}

// HostCommand reports whether this process takes a child for home. If so, it stays until DismissCommand.
func HostCommand(repeats bool) (takes bool) {
	Exclusively(func() {
		if takes = !leaving; takes {
			children.countHosted(repeats, 1)
		}
	})
	return takes
}

// DismissCommand ends what HostCommand has begun.
func DismissCommand(repeats bool) { Exclusively(func() { children.countHosted(repeats, -1) }) }

func (b *commandBook) countHosted(repeats bool, n int) {
	b.hosted += n
	if !repeats {
		b.indispensable += n
	}
}

// keepMember reports whether a member that was asked to leave has to wait for its children.
func (b *commandBook) keepMember(now int64) bool {
	// A start may be on its way, and home must not take the missing answer for the loss of that command.
	if len(ListedCommands) > 0 && b.indispensable == 0 && !b.hasRetired {
		b.hasRetired = true
		sendProcessors(0)
	}

	keeps := b.indispensable > 0 || b.hosted > 0 && now < moves.graceEndsAt
	if keeps {
		wakeAt(now + eventually)
	}
	return keeps
}

// IsLeaving reports whether this member was asked to leave.
func IsLeaving() (is bool) {
	Exclusively(func() { is = leaving })
	return is
}

// GoUntracked starts a goroutine that serves the process. It is no part of the program, and never travels.
func GoUntracked(f func()) {
	lock()
	go f()
	unlock()
}

// FailForCommand ends the program.
func FailForCommand(reason string) {
	lock()
	fail(reason)
}
