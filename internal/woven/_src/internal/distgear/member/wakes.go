package member

// This file says whom a commit wakes.
//
// A process gets its part of each commit, in one order. But it needs that only before the next thing
// that lets one of its goroutines go on, and waking a process costs a hundred times as much as
// applying a commit. So a commit names the processes that may be waiting for it. For the others
// the hub keeps it back, until it has another message for them or 50 to 100 ms have passed.
//
// If a commit fails to name a process, that is only a delay. Grants and Starts wake their receivers
// by themselves, so objects, memory and maps wake no process.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// wakes is a part of the draft.
var wakes struct {
	all       bool
	processes []uint32
}

// wake has the next commit reach a process at once. It does not ask for that commit.
func wake(process uint32) {
	if process != self && !lite.Contains(wakes.processes, process) {
		wakes.processes = append(wakes.processes, process)
	}
}

// wakeAll has the next commit reach all processes at once.
func wakeAll() { wakes.all = true }

// addressCommit completes the draft's message with whom it wakes.
func addressCommit(m *protocol.Message) {
	if !wakes.all {
		m.SetWakes(wakes.processes)
	}
	wakes.all, wakes.processes = false, wakes.processes[:0]

	if listening.told && listening.goroutines == 0 && runtime.DGNow() >= listening.until {
		listening.told = false
		m.Needs = protocol.StopListening
	}
}

// listening is for goroutines that wait for a commit whose sender cannot know of them. Meanwhile the
// hub keeps nothing back from this process.
var listening struct {
	goroutines int
	until      int64 // for goroutines that poll
	told       bool  // the hub knows; the first commit after the need has ended takes it back
}

// beginListening precedes such a wait, and endListening follows it.
func beginListening() {
	listening.goroutines++
	tellListening()
}

func endListening() { listening.goroutines-- }

// listenForPolls follows an operation that has not waited, and may be tried again soon.
func listenForPolls() {
	listening.until = runtime.DGNow() + eventually
	tellListening()
}

func tellListening() {
	if !listening.told {
		listening.told = true
		send(&protocol.Message{Kind: protocol.Commit, Needs: protocol.Listen})
		serviceNow()
	}
}
