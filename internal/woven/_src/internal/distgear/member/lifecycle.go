package member

// This file has the start and the end of a process, and its knowledge of the others.

import (
	"internal/distgear/protocol"
	"runtime"
)

var (
	joined  bool // the process has its number and the shared memory
	leaving bool

	// Home waits for some members before it runs the program.
	awaitedMembers int
	mayBegin       uint32 // a semaphore

	// allProcessors is the sum over the processes with which the program began. It stays the same,
	// because programs ask twice and expect one answer.
	allProcessors, allCPUs int
)

// settings are those of home's launcher.
var settings struct {
	text                  [3]string
	explain, verify, race bool
	home, spread          []string
}

func configure(modes, home, spread string) {
	list := splitList(modes)
	settings.text = [...]string{modes, home, spread}
	settings.explain = contains(list, protocol.ModeExplain)
	settings.verify = contains(list, protocol.ModeVerify)
	settings.race = contains(list, protocol.ModeRace)
	settings.home, settings.spread = splitList(home), splitList(spread)

	runtime.DGReportWrites = settings.race
	runtime.DGTwinAll = settings.verify
	runtime.DGProcess, collection.Self = self, self
	joined = true
}

func (upperHalf) Join(packages []*runtime.DGPackage) {
	paths.origin = ownDirectory()
	readImage(packages)
	table = newTable()
	go serveLink()
	runtime.DGPark(&mayBegin)
}

func welcome(process uint32) {
	if self = process; !isHome() {
		return
	}
	configure(runtime.DGSetting(protocol.EnvModes), runtime.DGSetting(protocol.EnvHome), runtime.DGSetting(protocol.EnvSpread))
	configurePagingAtHome()
	rememberUmask()
	watchForUnusedMembers(runtime.DGSetting(protocol.EnvModes))
	awaitedMembers = runtime.DGNumberSetting(protocol.EnvMembers) + 1
	countArrival()
}

func countArrival() {
	if awaitedMembers--; awaitedMembers != 0 {
		return
	}
	allProcessors = runtime.DGProcessors()
	for _, idle := range idleProcesses {
		allProcessors += idle.processors
	}
	allCPUs = max(runtime.NumCPU(), allProcessors)
	runtime.DGUnpark(&mayBegin)
}

// Processors lets a program that starts a worker for each processor use the other processes too.
func (upperHalf) Processors(caller uintptr) (processors, cpus int) {
	lock()
	defer unlock()
	if isOfProgram(caller) && homebound == "" {
		return allProcessors, allCPUs
	}
	return 0, 0
}

func noteReady(process uint32) {
	if process != self && !contains(others, process) {
		others = append(others, process)
		countArrival()
	}
}

func noteLeft(process uint32) {
	noteIdle(process, 0)
	others = without(others, process)
	for _, c := range table.unbuffered {
		c.forget(process)
	}
}

// leaveIfPossible ends a member that was asked to leave, once all its goroutines have finished or
// can start again elsewhere.
func leaveIfPossible() {
	if !leaving {
		return
	}
	if indispensable == 0 {
		commit()
	}
	if indispensable == 0 {
		write()
		runtime.DGExit(0)
	}
}

func (upperHalf) Exit(code int) {
	lock()
	end(code&0xff, "")
}

// Crash sends the output of a member that is about to die of a panic, and keeps the lock, so that
// nothing else leaves the process.
func (upperHalf) Crash() {
	lock()
	commitOutputOnly()
	write()
}

// fail ends the program as after a panic.
func fail(reason string) { end(protocol.ExitFatal, "distgear: "+reason+"\n") }

// end ends the program. The text goes to home's standard error.
func end(code int, text string) {
	if !isHome() {
		commitOutputOnly()
		send(&protocol.Message{Kind: protocol.End, Count: uint64(code), Body: []byte(text)})
		write()
	}
	exit(code, []byte(text))
}

func exit(code int, text []byte) {
	if !isHome() {
		runtime.DGExit(0)
	}
	runtime.DGWriteOutput(2, text)
	runtime.DGExit(code)
}

// die ends a process that cannot tell the others.
func die(reason string) {
	runtime.DGWriteOutput(2, []byte("distgear: "+reason+"\n"))
	runtime.DGExit(protocol.ExitFatal)
}
