package member

// This file brings a new member up to date.

import (
	"internal/distgear/wire"
	"runtime"
)

// sendSnapshot sends the shared memory as it is after a commit: the twins, and the maps and
// channels, which change only under the lock.
func sendSnapshot(to uint32) {
	commit()

	var w wire.Writer
	for _, text := range settings.text {
		w.Text(text)
	}
	w.Uint(uint64(len(others)))
	for _, process := range others {
		w.Uint(uint64(process))
	}
	commitCounts.encode(&w)

	encodeDirectory()
	for _, o := range objects[1:] {
		o.declare(&draft.objects)
		o.encodeContent()
		if c, ok := o.detail.(*channel); ok {
			c.encodeBuffer(0)
			c.encodeAllWaiters()
		}
	}
	w = append(w, takeBody(&draft.output, &draft.objects, &draft.memory, &draft.maps, &draft.channels)...)
	send(&wire.Message{Kind: wire.Snapshot, Process: to, Body: w})
}

func applySnapshot(body []byte) {
	r := wire.Reader{Rest: body}
	configure(r.Text(), r.Text(), r.Text())
	noteReady(wire.Home)
	for range r.Uint() {
		noteReady(uint32(r.Uint()))
	}
	commitCounts = decodeCounts(&r)

	*clockStart = runtime.DGNow() - int64(r.Uint())
	applyRecords(wire.Home, &r)
}
