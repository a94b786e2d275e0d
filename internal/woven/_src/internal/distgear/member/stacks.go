package member

// This file prints the goroutines of the members when home gets SIGQUIT. Go then prints those of home,
// and ends it. runtime/distgear_quit.go takes the signal, and does not rely on this file to finish.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
)

const (
	// stacksPatience is how long home waits for the members' answers.
	stacksPatience = 2000 * millisecond

	// mostStacks is the number of bytes at which the stacks of one member are cut off.
	mostStacks = 16 << 20
)

// A quitState is home's state from the signal on. Home asks the members once, and never leaves that state.
type quitState struct {
	deadline int64           // 0 until the members have been asked
	members  []*memberStacks // by ascending number
}

var quitting quitState

type memberStacks struct {
	process  uint32
	answered bool
	text     []byte
}

// serveQuit runs in each turn of the link's goroutine.
func serveQuit(now int64) {
	if !runtime.DGQuitIsPostponed() {
		return
	}
	if quitting.deadline == 0 {
		askForStacks(now)
	}

	for _, m := range quitting.members {
		if !m.answered && lite.Contains(peers.ready, m.process) && now < quitting.deadline {
			wakeAt(quitting.deadline)
			return
		}
	}
	finishQuit()
}

func askForStacks(now int64) {
	quitting.deadline = now + stacksPatience
	runtime.DGPostponeQuit(quitting.deadline)

	for _, process := range peers.ready {
		quitting.members = append(quitting.members, &memberStacks{process: process})
		sendNotice(process, []byte{noticeStacksWanted})
	}
	lite.SortBy(quitting.members, func(a, b *memberStacks) bool { return a.process < b.process })
}

// sendStacks answers home.
func sendStacks() {
	var text []byte
	for size := 64 << 10; len(text) == cap(text) && size <= mostStacks; size *= 4 {
		text = make([]byte, size)
		text = text[:runtime.Stack(text, true)]
	}
	if len(text) == mostStacks {
		text = append(text, "\n...the other goroutines are left out\n"...)
	}

	// The first stack is that of this goroutine, and says nothing about the program.
	_, rest, _ := stringslite.Cut(string(text), "\n\n")
	sendNotice(protocol.Home, append([]byte{noticeStacks}, rest...))
}

func takeStacks(from uint32, text []byte) {
	for _, m := range quitting.members {
		if m.process == from {
			m.answered, m.text = true, append([]byte(nil), text...)
		}
	}
}

// finishQuit prints the answers that have come, and lets the signal take its course. It does nothing
// unless a signal is postponed.
func finishQuit() {
	if !runtime.DGTakeQuit() {
		return
	}

	for _, m := range quitting.members {
		if !m.answered {
			runtime.DGWriteMessage([]byte("distgear: " + describeProcess(m.process) + " has not responded, so its goroutines are missing\n\n"))
			continue
		}
		printStacksHeading(m.process)
		runtime.DGWriteMessage(append(m.text, '\n'))
	}
	printStacksHeading(self)
	runtime.DGQuit()
}

func printStacksHeading(process uint32) {
	runtime.DGWriteMessage([]byte("distgear: the goroutines of " + describeProcess(process) + ":\n\n"))
}
