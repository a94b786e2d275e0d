package member

// This file measures how busy each process is. Members send that to home, so home's report has all machines however
// their members were started. None of it releases the lock.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

const (
	// A member sends nothing while it uses less than leastLoad thousandths of a core, or while it is stuck: the hub finds
	// a deadlock only among silent processes. Home takes a member for idle after loadLasts without news.
	leastLoad = 20
	loadLasts = 3 * reportEvery
)

// A processLoad is one measurement of a process.
type processLoad struct {
	millicores, processors, cpus uint64
	at                           int64 // by the clock of the process that keeps it
}

// A loadBook has the latest measurement of this process, and at home those of the members.
type loadBook struct {
	own             processLoad
	cpu, ofChildren int64 // at own.at
	members         map[uint32]processLoad
}

var loads = loadBook{members: map[uint32]processLoad{}}

// measure takes each command that this package follows to keep one core busy, as placement does. Of other child
// processes the kernel tells when they end.
func (b *loadBook) measure(now int64) {
	cpu, ofChildren := runtime.DGCPUOfProcess()
	used := cpu - b.cpu
	if len(ListedCommands) == 0 && runningChildren == 0 {
		used += ofChildren - b.ofChildren
	}
	b.cpu, b.ofChildren = cpu, ofChildren

	millicores := 1000 * int64(runningChildren)
	if len(ListedCommands) > 0 {
		millicores = 1000 * int64(children.machines.Running(protocol.Home)+children.hosted) // a member counts its own as Home too
	}
	if b.own.at != 0 {
		millicores += 1000 * used / max(now-b.own.at, 1)
	}
	if millicores < leastLoad {
		millicores = 0
	}
	b.own = processLoad{uint64(min(millicores, 1000*int64(runtime.NumCPU()))), uint64(runtime.DGProcessors()), uint64(runtime.NumCPU()), now}
}

// sendIfDue is a part of a member's service.
func (b *loadBook) sendIfDue(now int64) {
	isFirst := b.own.at == 0
	if !settings.progress || !isFirst && now < b.own.at+reportEvery {
		return
	}
	b.measure(now)

	w := beginNote()
	if isFirst || b.own.millicores > 0 && link.stuckAt != link.received {
		w.Byte(ofPlacement)
		w.Byte(placementLoad)
		w.Uint(uint64(self))
		w.Uint(b.own.millicores)
		w.Uint(b.own.processors)
		w.Uint(b.own.cpus)
	}
	if schedule.commitAt == 0 { // otherwise the counts must not overtake their checkpoints
		progress.encodeCounts(w)
	}
	commitNoteToHome()
}

// apply reads what sendIfDue writes.
func (b *loadBook) apply(r *protocol.Reader) {
	from := uint32(r.Uint())
	b.members[from] = processLoad{r.Uint(), r.Uint(), r.Uint(), runtime.DGNow()}
}

// total returns the thousandths of a core that all processes use, as of the last report.
func (b *loadBook) total(now int64) (millicores uint64) {
	for _, load := range b.members {
		if now < load.at+loadLasts {
			millicores += load.millicores
		}
	}
	return millicores
}

// report returns one entry for each label, so a machine that has come back has its old place.
func (b *loadBook) report(now int64) (machines []protocol.Load) {
	b.measure(now)
	b.members[self] = b.own

	var processes []uint32
	for process := range b.members {
		processes = append(processes, process)
	}
	lite.SortBy(processes, func(a, b uint32) bool { return a < b })

	places := map[string]int{}
	for _, process := range processes {
		label, load := peers.labelOf(process), b.members[process]
		if _, isKnown := places[label]; !isKnown {
			places[label] = len(machines)
			machines = append(machines, protocol.Load{Label: label})
		}
		if process != self && !lite.Contains(peers.ready, process) {
			continue
		}

		// Each process has a processor, even if the machine has fewer cores than processes.
		m := &machines[places[label]]
		m.Processes++
		m.Processors = max(m.Processors, min(m.Processors+load.processors, load.cpus))
		if now < load.at+loadLasts {
			m.Millicores += load.millicores
		}
	}
	return machines[:min(len(machines), protocol.MaxLoads)]
}
