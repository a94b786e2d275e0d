package member

// This file has the start and the end of a process, and its knowledge of the others.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// A programStart holds the program back until the process is ready. In a member it does so for good.
type programStart struct {
	awaited   int // at home; it counts home too, and falls below 0 with the members that come later
	semaphore uint32

	// processors is the sum over the processes with which the program began. It stays the same, because programs ask
	// twice and expect one answer. It is 0 until then, and in a copy.
	processors, cpus int
}

var beginning programStart

var (
	joined  bool // the process has its number and the settings; never cleared
	leaving bool // the hub has asked this member to leave; never cleared, and never set at home
)

// runSettings are those of home's launcher. They are constant once joined is set. A copy has none but verify.
type runSettings struct {
	text                  [4]string // the arguments of settings.configure, for greetings
	explain, verify, race bool
	activity              bool // somebody may watch the run: see activity.go
	progress              bool // see progress.go; activity implies it
	losses                bool // see farewell.go
	home, spread, repeat  []string
}

var settings runSettings

// configure applies home's settings: at home when the hub has welcomed it, in a member from the greeting.
func (s *runSettings) configure(modes, home, spread, repeat string) {
	list := lite.SplitList(modes)
	s.text = [...]string{modes, home, spread, repeat}
	s.explain = lite.Contains(list, protocol.ModeExplain)
	s.verify = lite.Contains(list, protocol.ModeVerify)
	s.race = lite.Contains(list, protocol.ModeRace)
	s.losses = lite.Contains(list, protocol.ModeLosses)
	s.activity = lite.Contains(list, protocol.ModeWatched)
	s.progress = s.activity || lite.Contains(list, protocol.ModeProgress)
	s.home, s.spread, s.repeat = lite.SplitList(home), lite.SplitList(spread), lite.SplitList(repeat)

	runtime.DGReportWrites = s.race
	runtime.DGSteps = lite.Contains(list, protocol.ModeSteps)
	configureSurvival(list)
	declareBundles()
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
		homebound.readUnseen(p)
	}
	homebound.readLayoutOfC()

	table = newTable()
	go serveLink()
	runtime.DGPark(&beginning.semaphore)
	if !runtime.DGIsCopy {
		prepareMachines()
	}
}

// countArrival counts a process that is ready, and lets the program begin after the last awaited one.
func (p *programStart) countArrival() {
	p.awaited--
	if p.awaited != 0 {
		return
	}

	// Nothing has run yet, so all members are idle.
	p.processors = runtime.DGProcessors() + placer.IdleProcessors()
	p.cpus = max(runtime.NumCPU(), p.processors)
	runtime.DGUnpark(&p.semaphore)
}

// Processors lets a program that starts a worker for each processor use the other processes too.
// It returns zeroes if the caller is to see this process alone.
func (upperHalf) Processors(caller uintptr) (processors, cpus int) {
	lock()
	defer unlock()
	if image.IsOfProgram(caller) && homebound.reason == "" {
		return beginning.processors, beginning.cpus
	}
	return 0, 0
}

func (p *roster) noteReady(process uint32) {
	if process != self && !lite.Contains(p.ready, process) {
		p.ready = append(p.ready, process)
		includeInProfile(process)
		beginning.countArrival()
	}
}

// noteLeft forgets a process of the run that has left or was lost.
func noteLeft(process uint32) {
	noteIdle(process, 0)
	peers.ready = lite.Without(peers.ready, process)
	delete(peers.capacities, process)
	reports.senders = lite.Without(reports.senders, process)
	moves.forgetFullSites(process)
	excuseCostsOfLoss(process)
	dropFromProfile(process)
	requests.abandon(process)
	serving.forget(process)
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
	if !leaving || !isDrained(runtime.DGNow()) || children.keepMember(runtime.DGNow()) {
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
	activity.sendAll(runtime.DGNow())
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

// dieWithoutLink ends a process whose link has broken. If the launcher was killed, the hub is not at fault, and the
// system is about to kill this process too.
func dieWithoutLink() {
	if runtime.DGParentIsExiting() {
		runtime.DGExit(protocol.ExitFatal)
	}
	die("the connection to the hub is lost")
}
