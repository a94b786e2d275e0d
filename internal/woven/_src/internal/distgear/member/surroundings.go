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
	runtime.DGNoteEffect()
	offset := len(draft.output)
	draft.output.Byte(recordOutput)
	draft.output.Byte(byte(fd))
	draft.output.Bytes(text)
	noteOutputForHome(offset)

	if len(draft.output) >= mostOutput {
		commitNow()
	} else {
		commitWhenIdle(soon)
	}
	unlock()
}

func (upperHalf) Output(fd int, text []byte) { Output(fd, text) }

func applyOutput(r *protocol.Reader) {
	if fd, text := r.Byte(), r.Bytes(); isHome() {
		runtime.DGWriteOutput(int(fd), text)
	}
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
	draft.output.Byte(recordNote)
	draft.output.Text(line)
	commitWhenIdle(eventually)
}

func applyNote(r *protocol.Reader) {
	if line := r.Text(); isHome() {
		explain(line)
	}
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
