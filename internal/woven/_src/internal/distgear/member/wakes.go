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

// A wakeList has the processes that a commit reaches at once. It never has this one.
type wakeList struct {
	all       bool
	processes []uint32
}

// wake has the next commit reach a process at once. It does not ask for that commit.
func wake(process uint32) {
	if process != self && !lite.Contains(draft.wakes.processes, process) {
		draft.wakes.processes = append(draft.wakes.processes, process)
	}
}

// wakeAll has the next commit reach all processes at once.
func wakeAll() { draft.wakes.all = true }

// address completes the draft's message with whom it wakes.
func (d *draftCommit) address(m *protocol.Message) {
	if !d.wakes.all {
		m.SetWakes(d.wakes.processes)
	}
	d.wakes.all, d.wakes.processes = false, d.wakes.processes[:0]

	if listening.told && listening.goroutines == 0 && runtime.DGNow() >= listening.until {
		listening.told = false
		m.Needs = protocol.StopListening
	}
}

// listeners are the goroutines that wait for a commit whose sender cannot know of them. Meanwhile the
// hub keeps nothing back from this process: told is set while there are any.
type listeners struct {
	goroutines int
	until      int64 // for goroutines that poll
	told       bool  // the hub knows; the first commit after the need has ended takes it back
}

var listening listeners

// begin precedes such a wait, and listening.end follows it.
func (l *listeners) begin() {
	l.goroutines++
	l.tell()
}

func (l *listeners) end() { l.goroutines-- }

// notePoll follows an operation that has not waited, and may be tried again soon.
func (l *listeners) notePoll() {
	l.until = runtime.DGNow() + eventually
	l.tell()
}

func (l *listeners) tell() {
	if !l.told {
		l.told = true
		send(&protocol.Message{Kind: protocol.Commit, Needs: protocol.Listen})
		serviceNow()
	}
}
