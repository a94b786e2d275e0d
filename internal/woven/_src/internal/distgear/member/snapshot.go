package member

// This file brings a new member up to date.

import (
	"internal/distgear/protocol"
	"runtime"
)

// sendSnapshot sends the shared memory as it is after a commit: later writes have left twins, and
// maps and channels change only under the lock.
func sendSnapshot(to uint32) {
	commit()

	// First the settings, and the state that no commit carries.
	var w protocol.Writer
	w.Uint(uint64(runFeatures))
	for _, text := range settings.text {
		w.Text(text)
	}
	encodePagingSettings(&w)
	encodePathSettings(&w)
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
	})
	w = append(w, takeBody(&draft.output, &draft.objects, &draft.memory, &draft.maps, &draft.channels)...)
	send(&protocol.Message{Kind: protocol.Snapshot, Process: to, Body: w})
}

// applySnapshot reads what sendSnapshot writes. Afterwards the member has joined.
func applySnapshot(body []byte) {
	r := protocol.Reader{Rest: body}
	r.Uint() // the features, which adoptFeatures has read
	configure(r.Text(), r.Text(), r.Text())
	configurePaging(r.Text(), r.Uint())
	configurePaths(r.Text(), r.Text(), r.Text())
	noteReady(protocol.Home)
	for _, process := range decodeProcesses(&r) {
		noteReady(process)
	}
	commitCounts = decodeCounts(&r)

	*clockStart = runtime.DGNow() - int64(r.Uint())
	applyRecords(protocol.Home, &r)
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
