package member

// This file has the start and the end of a process, and its knowledge of the others.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

var (
	joined  bool // the process has its number and the settings; never cleared
	leaving bool // the hub has asked this member to leave; never cleared, and never set at home

	// Home waits for some members before it runs the program.
	awaitedMembers int    // counts home too, and falls below 0 with those that come later
	mayBegin       uint32 // a semaphore

	// allProcessors is the sum over the processes with which the program began. It stays the same,
	// because programs ask twice and expect one answer. In a copy it is 0.
	allProcessors, allCPUs int
)

// settings are those of home's launcher.
var settings struct {
	text                  [4]string // the arguments of configureRun, for greetings
	explain, verify, race bool
	activity              bool // somebody may watch the run: see activity.go
	losses                bool // see farewell.go
	notices               bool // the hub knows protocol.Notice
	home, spread, repeat  []string
}

// configureRun applies home's settings: at home when the hub has welcomed it, in a member from the greeting.
func configureRun(modes, home, spread, repeat string) {
	list := lite.SplitList(modes)
	settings.text = [...]string{modes, home, spread, repeat}
	settings.explain = lite.Contains(list, protocol.ModeExplain)
	settings.verify = lite.Contains(list, protocol.ModeVerify)
	settings.race = lite.Contains(list, protocol.ModeRace)
	settings.losses = lite.Contains(list, protocol.ModeLosses)
	settings.notices = lite.Contains(list, protocol.ModeNotices)
	settings.activity = lite.Contains(list, protocol.ModeWatched)
	settings.home, settings.spread, settings.repeat = lite.SplitList(home), lite.SplitList(spread), lite.SplitList(repeat)

	runtime.DGReportWrites = settings.race
	runtime.DGSteps = lite.Contains(list, protocol.ModeSteps)
	configureSurvival(list)
	openRuntime()
}

// openRuntime follows the settings. From then on the runtime's hooks call this package, and service sends.
func openRuntime() {
	runtime.DGTwinAll = settings.verify
	runtime.DGSetProcess(self)
	joined = true
}

// Join starts the link's goroutine, before any code of the program has run. At home it returns when
// the awaited members have come. In a member it never returns.
func (upperHalf) Join(packages []*runtime.DGPackage) {
	origin = ownDirectory()

	shared := role.sharedPackages(packages)
	image.Read(packages, shared)
	for _, p := range shared {
		readUnseen(p)
	}

	table = newTable()
	go serveLink()
	runtime.DGPark(&mayBegin)
}

// countArrival counts a process that is ready, and lets the program begin after the last awaited one.
func countArrival() {
	awaitedMembers--
	if awaitedMembers != 0 {
		return
	}

	// Nothing has run yet, so all members are idle.
	allProcessors = runtime.DGProcessors() + placer.IdleProcessors()
	allCPUs = max(runtime.NumCPU(), allProcessors)
	runtime.DGUnpark(&mayBegin)
}

// Processors lets a program that starts a worker for each processor use the other processes too.
// It returns zeroes if the caller is to see this process alone.
func (upperHalf) Processors(caller uintptr) (processors, cpus int) {
	lock()
	defer unlock()
	if image.IsOfProgram(caller) && homebound == "" {
		return allProcessors, allCPUs
	}
	return 0, 0
}

func noteReady(process uint32) {
	if process != self && !lite.Contains(others, process) {
		others = append(others, process)
		includeInProfile(process)
		countArrival()
	}
}

// noteLeft forgets a process of the run that has left or was lost.
func noteLeft(process uint32) {
	noteIdle(process, 0)
	others = lite.Without(others, process)
	reports.senders = lite.Without(reports.senders, process)
	dropFromProfile(process)
	requests.abandon(process)
	forgetServed(process)
	forgetOutputOf(process)
	forgetWaitersOf(process)
}

// forgetWaitersOf forgets the senders and receivers that a process has announced at channels without a buffer.
func forgetWaitersOf(process uint32) {
	for _, c := range table.unbuffered {
		c.get().forget(process)
	}
}

// leaveIfPossible ends a member that was asked to leave, once all its goroutines have finished or
// can start again elsewhere.
func leaveIfPossible() {
	if !leaving || !isDrained(runtime.DGNow()) {
		return
	}

	// The commit may report another family as seen, and then the member must stay for that.
	if len(families.indispensable) == 0 {
		commit()
	}
	if len(families.indispensable) > 0 {
		return
	}

	if sampler.running {
		stopSampler() // a later turn finds that its samples are sent
		return
	}
	sendAllActivity(runtime.DGNow())
	sendFarewell()
	write()
	runtime.DGExit(0)
}

// Exit is os.Exit, in any process. It does not return.
func (upperHalf) Exit(code int) {
	lock()
	reportLastWork()
	end(code&0xff, "")
}

// Crash is called in a process that is about to die of a panic. It keeps the lock, so that nothing else leaves the
// process.
func (upperHalf) Crash() {
	lock()
	role.crash()
}

// fail ends the program as after a panic.
func fail(reason string) { end(protocol.ExitFatal, "distgear: "+reason+"\n") }

// end ends the program. The text goes to home's standard error.
func end(code int, text string) { role.exit(code, text) }

// die ends a process that cannot tell the others.
func die(reason string) {
	runtime.DGSayLastWords()
	runtime.DGWriteMessage([]byte("distgear: " + reason + "\n"))
	runtime.DGExit(protocol.ExitFatal)
}
