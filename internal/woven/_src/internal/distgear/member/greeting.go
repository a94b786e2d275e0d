package member

// This file tells a new member the state of the run that is no object. It gets objects from the hub, with
// its first goroutine.

import (
	"internal/distgear/protocol"
	"runtime"
)

// greet answers a Joined at home.
func greet(member uint32) {
	commit() // the member would get the notes of the draft twice

	var w protocol.Writer
	w.Uint(uint64(runFeatures))
	for _, text := range settings.text {
		w.Text(text)
	}
	Paging.EncodeSettings(&w)
	encodePathSettings(&w)
	encodeMachineSettings(&w)
	peers.encodeLabels(&w)
	encodeProcesses(&w, peers.ready)
	race.commits.encode(&w)

	// The draft is empty, and lends a section.
	changes.encodeAll()
	encodeDirectory()
	encodeGodebug()
	encodeDirectStreams()
	send(&protocol.Message{Kind: protocol.Greeting, Process: member, Body: append(w, draft.takeBody(&draft.output)...)})
}

// applyGreeting reads what greet writes. Afterwards the member has joined.
func applyGreeting(body []byte) {
	r := protocol.Reader{Rest: body}
	r.Uint() // the features, which adoptFeatures has read
	settings.configure(r.Text(), r.Text(), r.Text(), r.Text())
	Paging.DecodeSettings(&r)
	configurePaths(r.Text(), r.Text(), r.Text())
	configureMachines(&r)
	peers.decodeLabels(&r)
	peers.noteReady(protocol.Home)
	for _, process := range decodeProcesses(&r) {
		peers.noteReady(process)
	}
	race.commits = decodeCounts(&r)

	*runtime.DGClockStart = runtime.DGNow() - int64(r.Uint())
	arriving.conclude(protocol.Home, r.Rest)
	lazyArrays.askFor(lazyInMember)
	announceIfApart()
	announceProcessors()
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
