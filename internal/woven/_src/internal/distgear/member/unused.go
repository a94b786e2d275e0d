package member

// This file tells a user who has started members that they were of no use, and why.

import (
	"internal/distgear/protocol"
	"internal/runtime/exithook"
	"runtime"
)

// firstKept explains the first go statement whose goroutines were kept at home.
var firstKept string

func watchForUnusedMembers(modes string) {
	if contains(splitList(modes), protocol.ModeUnused) && !settings.explain {
		exithook.Add(exithook.Hook{F: reportUnusedMembers})
	}
}

func reportUnusedMembers() {
	lock()
	defer unlock()

	// The variables are shared when the first goroutine travels.
	if len(others) > 0 && !image.shared && !saidHomebound {
		runtime.DGWriteOutput(2, []byte("distgear: no member has had any work: "+whyNothingTravelled()+"\n"))
	}
}

func whyNothingTravelled() string {
	if homebound != "" {
		return homebound
	}
	if firstKept != "" {
		return firstKept
	}

	var busiest *site
	for _, s := range sites {
		if !s.atHome && !s.forCaller && (busiest == nil || s.arrived > busiest.arrived) {
			busiest = s
		}
	}
	switch {
	case busiest == nil:
		return "the program has started no goroutine of its own"
	case busiest.arrived > runtime.DGProcessors() && busiest.verdict == chatty:
		return busiest.name + " stays at home: its goroutines are short, or synchronise too often"
	}
	return "home had processors for all goroutines of " + busiest.name + "; the setting spread sends them away"
}
