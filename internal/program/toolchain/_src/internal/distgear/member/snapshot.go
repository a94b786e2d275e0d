package member

// This file brings a new member up to date.

import (
	"internal/distgear/wire"
	"runtime"
)

// sendSnapshot sends the shared memory as it is after a commit: later writes have left twins, and
// maps and channels change only under the lock.
func sendSnapshot(to uint32) {
	commit()

	var w wire.Writer
	w.Uint(uint64(runFeatures))
	for _, text := range settings.text {
		w.Text(text)
	}
	encodePagingSettings(&w)
	encodePathSettings(&w)
	encodeProcesses(&w, others)
	commitCounts.encode(&w)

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
	send(&wire.Message{Kind: wire.Snapshot, Process: to, Body: w})
}

func applySnapshot(body []byte) {
	r := wire.Reader{Rest: body}
	r.Uint() // the features, which adoptFeatures has read
	configure(r.Text(), r.Text(), r.Text())
	configurePaging(r.Text(), r.Uint())
	configurePaths(r.Text(), r.Text(), r.Text())
	noteReady(wire.Home)
	for _, process := range decodeProcesses(&r) {
		noteReady(process)
	}
	commitCounts = decodeCounts(&r)

	*clockStart = runtime.DGNow() - int64(r.Uint())
	applyRecords(wire.Home, &r)
}

func encodeProcesses(w *wire.Writer, processes []uint32) {
	w.Uint(uint64(len(processes)))
	for _, process := range processes {
		w.Uint(uint64(process))
	}
}

func decodeProcesses(r *wire.Reader) (processes []uint32) {
	for range r.Uint() {
		processes = append(processes, uint32(r.Uint()))
	}
	return processes
}
