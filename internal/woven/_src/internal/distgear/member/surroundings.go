package member

// This file gives all processes one standard output and one clock.

import (
	"internal/distgear/protocol"
	"runtime"
)

// mostOutput is the number of bytes of output from which a member commits at once.
const mostOutput = 32 << 10

// Output has home write to its standard output or error, before anything that follows in the
// order of the program's synchronisation.
func Output(fd int, text []byte) {
	lock()
	awaitRelatives()
	noteEffect("")
	for ; len(text) > pieceSize; text = text[pieceSize:] {
		encodeOutput(fd, text[:pieceSize])
		sendFullSections()
	}
	encodeOutput(fd, text)

	if len(draft.output) >= mostOutput {
		commitNow()
	} else {
		commitWhenIdle(soon)
	}
	if runtime.DGCheckpoints {
		checkpoint()
	}
	unlock()
}

func (upperHalf) Output(fd int, text []byte) { Output(fd, text) }

func encodeOutput(fd int, text []byte) {
	beginNote(ofOutput, byte(fd)).Bytes(text)
	endNoteTo(&draft.output, protocol.Home)
	wake(protocol.Home)
}

var explained = map[string]bool{}

// explain prints a line, once in the whole program, if the user has asked for explanations.
func explain(line string) {
	if !settings.explain || explained[line] {
		return
	}
	explained[line] = true

	if isHome() {
		runtime.DGWriteOutput(2, []byte("distgear: "+line+"\n"))
		return
	}

	// This may be called while another note is open.
	body := protocol.Writer{ofExplanation}
	body.Text(line)
	draft.output.Note(protocol.Note{To: protocol.Home, Body: body})
	wake(protocol.Home)
	commitWhenIdle(eventually)
}

// clockStart is what package time subtracts from the machine's monotonic clock. A process moves it
// whenever a commit shows a later time than its own, so time never runs backwards between processes.
var clockStart = new(int64)

// SetClock is called by package time.
func SetClock(start *int64) { clockStart = start }

func readClock() int64 { return runtime.DGNow() - *clockStart }

func advanceClock(to int64) {
	// The clocks of copies begin at their machines' wall times. One that is far off must not expire all sessions.
	const mostSkew = 10_000 * millisecond
	if behind := to - readClock(); behind > 0 && (!isCopy || behind < mostSkew) {
		*clockStart -= behind
	}
}
