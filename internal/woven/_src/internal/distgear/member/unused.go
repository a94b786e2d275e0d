package member

// This file tells a user who has started members that they are of no use, and why.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/exithook"
	"runtime"
)

func watchForUnusedMembers(modes string) {
	if settings.explain {
		explainedSince = runtime.DGNow()
		renewLastWords()
		exithook.Add(exithook.Hook{F: explainAtExit, RunOnFailure: true})
	} else if lite.Contains(lite.SplitList(modes), protocol.ModeUnused) {
		exithook.Add(exithook.Hook{F: reportUnusedMembers})
	}
}

func reportUnusedMembers() {
	lock()
	defer unlock()

	// The variables are shared when the first goroutine travels.
	if len(peers.ready) == 0 || table.hasVariables || homebound.wasSaid || children.haveTravelled {
		return
	}

	text := "distgear: no member has had any work: " + whyNothingTravelled() + "\n"
	if members := peers.listMembers(peers.ready, describeProcess); members != "" {
		text += "\tidle: " + members + "\n"
	}
	runtime.DGWriteMessage([]byte(text))
}

// whyNothingTravelled returns the most telling reason why all goroutines have stayed at home.
func whyNothingTravelled() string {
	if homebound.reason != "" {
		return homebound.reason
	}
	if homebound.firstKept != "" {
		return homebound.firstKept
	}

	busiest := busiestSite(func(s *site) int64 {
		if s.AtHome || s.forCaller {
			return 0
		}
		return 1 + int64(s.Arrived())
	})
	if busiest == nil {
		return "the program has started no goroutine of its own"
	}
	if obstacle, _ := busiest.obstacle(); obstacle != "" && busiest.Arrived() > runtime.DGProcessors() {
		return busiest.name + " stays at home: " + obstacle
	}
	return "home had processors for all goroutines of " + busiest.name + "; the setting spread sends them away"
}

// unusedAfter is the time after which a member that has never had a goroutine is reported, if other processes compute.
const unusedAfter = 5000 * millisecond

// unusedSince has the members that may yet be reported. It has 0 for the others.
var unusedSince = map[uint32]int64{}

// warnOfUnusedMembers follows each of home's measurements of the load. A job may run for days, so it cannot wait for the end.
func warnOfUnusedMembers(now int64) {
	// On a busy machine, a goroutine that only computes gets a small part of a core.
	othersCompute := loads.total(now) >= 100 && !children.haveTravelled
	for _, member := range peers.ready {
		since, isKnown := unusedSince[member]
		switch {
		case occupants.wasOccupied[member], isKnown && since == 0:
			unusedSince[member] = 0
		case !isKnown || !othersCompute:
			unusedSince[member] = now
		case now >= since+unusedAfter:
			unusedSince[member] = 0
			warn(describeProcess(member) + " gets no work: " + whyNoMoreTravels())
		}
	}
}

// whyNoMoreTravels returns why an idle member gets nothing, although others may have.
func whyNoMoreTravels() string {
	busiest := busiestSite(func(s *site) int64 { return int64(s.Live + s.Waiting()) })
	switch {
	case homebound.reason != "":
		return homebound.reason
	case busiest == nil || busiest.Live+busiest.Waiting() <= runtime.DGProcessors():
		return "no goroutine waits for a processor at home; a pool keeps its size when machines join, so start it with more workers"
	case busiest.reason != "":
		return busiest.name + " stays at home: " + busiest.reason
	}
	obstacle, _ := busiest.obstacleOfPlacement()
	return busiest.name + " stays at home: " + obstacle
}
