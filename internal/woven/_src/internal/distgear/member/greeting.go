package member

// This file tells a new member the state of the run that is no object. It gets objects from the hub, with
// its first goroutine.

import (
	"internal/distgear/protocol"
	"runtime"
)

// A member gets arrays lazily from lazyInMember bytes on. What reaches home is mostly a result that it is
// going to read whole, so there only a much larger one is worth the wait at its first use.
const lazyInMember, lazyAtHome = 1 << 20, 32 << 20

// lazyFrom is the size that this process has told the hub, or 0.
var lazyFrom uintptr

// greet answers a Joined at home.
func greet(member uint32) {
	commit() // the member would get the notes of the draft twice

	var w protocol.Writer
	w.Uint(uint64(runFeatures))
	for _, text := range settings.text {
		w.Text(text)
	}
	encodePagingSettings(&w)
	encodePathSettings(&w)
	encodeLabels(&w)
	encodeProcesses(&w, others)
	commitCounts.encode(&w)

	// The draft is empty, and lends a section.
	encodeChangesSoFar()
	encodeDirectory()
	encodeGodebug()
	encodeDirectStreams()
	send(&protocol.Message{Kind: protocol.Greeting, Process: member, Body: append(w, takeBody(&draft.output)...)})
}

// applyGreeting reads what greet writes. Afterwards the member has joined.
func applyGreeting(body []byte) {
	r := protocol.Reader{Rest: body}
	r.Uint() // the features, which adoptFeatures has read
	configureRun(r.Text(), r.Text(), r.Text(), r.Text())
	configurePaging(pagingInMember{}, r.Text(), r.Uint())
	configurePaths(r.Text(), r.Text(), r.Text())
	decodeLabels(&r)
	noteReady(protocol.Home)
	for _, process := range decodeProcesses(&r) {
		noteReady(process)
	}
	commitCounts = decodeCounts(&r)

	*runtime.DGClockStart = runtime.DGNow() - int64(r.Uint())
	arriving.conclude(protocol.Home, r.Rest)
	askForLazyArrays(lazyInMember)
	announceIfApart()
}

// askForLazyArrays precedes the first object that the hub sends this process.
func askForLazyArrays(from uintptr) {
	if canBeLazy() {
		lazyFrom = from
		w := protocol.Writer{protocol.RecordLazy}
		w.Uint(uint64(from))
		commitRecordsOnly(w)
	}
}

func encodeProcesses(w *protocol.Writer, processes []uint32) {
	w.Uint(uint64(len(processes)))
	for _, process := range processes {
		w.Uint(uint64(process))
	}
}

func decodeProcesses(r *protocol.Reader) (processes []uint32) {
	for range r.Uint() {
		processes = append(processes, uint32(r.Uint()))
	}
	return processes
}
