package member

// This file brings a new member up to date.
//
// The hub takes only one Snapshot, and would have to hold it whole. So that message has nothing but the
// features of the run. The rest follows in pieces, which travel like goroutines: the hub hands those to
// one process only. Until it has the last, the member puts all other messages aside.

import (
	"internal/distgear/protocol"
	"runtime"
)

// The names that tell the parts of a snapshot from goroutines.
const (
	snapshotPieceName = "a piece of a snapshot"
	snapshotEndName   = "the end of a snapshot"
)

var (
	joiner    uint32         // during sendSnapshot, the member that it is for; otherwise 0
	postponed protocol.Queue // in a member that has not joined yet: whole messages, each behind a header
)

// sendSnapshot sends the shared memory as it is after a commit: later writes have left twins, and
// maps and channels change only under the lock.
func sendSnapshot(to uint32) {
	commit()

	var features protocol.Writer
	features.Uint(uint64(runFeatures))
	send(&protocol.Message{Kind: protocol.Greeting, Process: to, Body: features})

	joiner = to
	forwardPieces()

	// First the settings, and the state that no commit carries.
	var w protocol.Writer
	for _, text := range settings.text {
		w.Text(text)
	}
	encodePagingSettings(&w)
	encodePathSettings(&w)
	encodeLabels(&w)
	encodeProcesses(&w, others)
	commitCounts.encode(&w)

	// Then a commit that makes all objects from nothing. The draft is empty, and lends its sections.
	encodeChangesSoFar()
	encodeDirectory()
	encodeGodebug()
	table.each(func(o *object) {
		o.declare(&draft.objects)
		o.encodeContent()
		if c, ok := o.detail.(*channel); ok {
			c.encodeBuffer(0)
			c.encodeAllWaiters()
		}
		sendFullSections()
	})
	encodeSummedWords()
	finishPieces()
	w = append(w, takeBody(&draft.output, &draft.objects, &draft.memory, &draft.maps, &draft.channels)...)
	sendToJoiner(snapshotEndName, w)
	joiner = 0
}

// sendToJoiner sends a part of a snapshot. It counts as finished at once, so the hub keeps no copy.
func sendToJoiner(name string, body []byte) {
	part := protocol.Goroutine{ID: nextGoroutineID(), To: joiner, Name: name, Body: body}
	send(&protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{part}, Finished: []uint64{part.ID}})
}

func isOfSnapshot(g *protocol.Goroutine) bool {
	return g.Name == snapshotPieceName || g.Name == snapshotEndName
}

// postpone puts a message aside if it must wait for the end of the snapshot, and reports whether it has.
func postpone(m *protocol.Message, frame []byte) bool {
	switch {
	case joined, m.Kind == protocol.Welcome, m.Kind == protocol.Leave, m.Kind == protocol.End:
		return false
	case m.Kind == protocol.Start && isOfSnapshot(&m.Starts[0]):
		return false
	}

	postponed.Memory = blockMemory{}
	postponed.Put(frame)
	return true
}

// takePartOfSnapshot reads what sendToJoiner has sent.
func takePartOfSnapshot(part *protocol.Goroutine) {
	if isHome() {
		return // the hub returns what was meant for a member that is gone
	}
	if part.Name == snapshotPieceName {
		r := protocol.Reader{Rest: part.Body}
		r.Uint() // the clock, which the end sets
		applyEachRecord(protocol.Home, &r)
		return
	}

	applySnapshot(part.Body)
	for frame := postponed.Next(); frame != nil; frame = postponed.Next() {
		var m protocol.Message
		m.Parse(frame[protocol.HeaderSize:])
		handle(&m)
	}
	postponed.Clear()
}

// applySnapshot reads the end of what sendSnapshot writes. Afterwards the member has joined.
func applySnapshot(body []byte) {
	r := protocol.Reader{Rest: body}
	configure(r.Text(), r.Text(), r.Text())
	configurePaging(r.Text(), r.Uint())
	configurePaths(r.Text(), r.Text(), r.Text())
	decodeLabels(&r)
	noteReady(protocol.Home)
	for _, process := range decodeProcesses(&r) {
		noteReady(process)
	}
	commitCounts = decodeCounts(&r)

	*clockStart = runtime.DGNow() - int64(r.Uint())
	applyRecords(protocol.Home, &r)
	announceIfApart()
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
