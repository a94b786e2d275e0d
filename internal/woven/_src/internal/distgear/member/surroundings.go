package member

// This file gives all processes one clock, and prints their explanations at home.

import "runtime"

var explained = map[string]bool{}

// explain prints a line, once in the whole program, if the user has asked for explanations.
func explain(line string) {
	if !settings.explain || explained[line] {
		return
	}
	explained[line] = true
	role.explain(line)
}

// readClock returns the time of the monotonic clock, as package time has it.
func readClock() int64 { return runtime.DGNow() - *runtime.DGClockStart }

// advanceClock follows a commit of another process, so that time never runs backwards between processes.
func advanceClock(to int64) {
	if behind := to - readClock(); behind > 0 {
		*runtime.DGClockStart -= behind
	}
}
