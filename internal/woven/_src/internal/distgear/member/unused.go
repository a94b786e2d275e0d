package member

// This file tells a user who has started members that they were of no use, and why.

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

	var busiest *site
	for _, s := range sites {
		if !s.AtHome && !s.forCaller && (busiest == nil || s.Arrived() > busiest.Arrived()) {
			busiest = s
		}
	}
	if busiest == nil {
		return "the program has started no goroutine of its own"
	}
	if obstacle, _ := busiest.obstacle(); obstacle != "" && busiest.Arrived() > runtime.DGProcessors() {
		return busiest.name + " stays at home: " + obstacle
	}
	return "home had processors for all goroutines of " + busiest.name + "; the setting spread sends them away"
}
