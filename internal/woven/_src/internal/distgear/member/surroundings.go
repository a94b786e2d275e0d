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

// clockStart is what package time subtracts from the machine's monotonic clock. A process moves it
// whenever a commit shows a later time than its own, so time never runs backwards between processes.
var clockStart = new(int64)

// SetClock is called by package time.
func SetClock(start *int64) { clockStart = start }

func readClock() int64 { return runtime.DGNow() - *clockStart }

func advanceClock(to int64) {
	if behind := to - readClock(); behind > 0 {
		*clockStart -= behind
	}
}
