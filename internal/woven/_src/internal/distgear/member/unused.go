package member

// This file tells a user who has started members that they were of no use, and why.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/exithook"
	"runtime"
)

// firstKept explains the first go statement whose goroutines were kept at home.
var firstKept string

func watchForUnusedMembers(modes string) {
	if settings.explain {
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
	if len(others) == 0 || table.hasVariables || saidHomebound {
		return
	}

	text := "distgear: no member has had any work: " + whyNothingTravelled() + "\n"
	if members := listMembers(others, describeProcess); members != "" {
		text += "\tidle: " + members + "\n"
	}
	runtime.DGWriteMessage([]byte(text))
}

// whyNothingTravelled returns the most telling reason why all goroutines have stayed at home.
func whyNothingTravelled() string {
	if homebound != "" {
		return homebound
	}
	if firstKept != "" {
		return firstKept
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
