package copies

// This file fills the lazy maps of the one active copy ahead of their use, as far as memory allows. That copy gets all
// requests, and a round trip under the program's lock for each key would keep it slow for minutes after a take-over. So it
// would keep an heir that has to remove a good part of the entries.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

// A warmer scans one map after the other, with at most one query open.
type warmer struct {
	maps   []*lazyMap // the first is being scanned
	scan   *query     // of the first, or nil
	isOpen bool       // the hub has yet to answer the scan's latest query

	clears, losses uint64 // of the first map, at the beginning of its scan
}

var warming warmer

// add has a map filled, unless it has been.
func (w *warmer) add(m *lazyMap) {
	if !m.isWarmed {
		m.isWarmed = true
		w.maps = append(w.maps, m)
		member.WakeAt(runtime.DGNow())
	}
}

// advance runs on the link's goroutine, in each of its turns.
func (w *warmer) advance() {
	// A query commits the draft, which must wait for the turns that are exposed.
	if len(w.maps) == 0 || w.isOpen || runtime.DGAwaitsJoin.Load() || arriving.isUnderWay || !member.MayCommit() {
		return
	}

	// The limit lies below the one at which maps shed their entries.
	if _, live := runtime.DGHeapSize(); shedding.ceiling != 0 && live > shedding.ceiling/3 || runtime.DGIsDraining() {
		w.maps, w.scan = nil, nil
		return
	}

	for len(w.maps) > 0 && (w.maps[0].shared.isFreed() || w.maps[0].missing != nil) {
		w.next()
	}
	if len(w.maps) == 0 {
		return
	}

	if m := w.maps[0]; w.scan == nil {
		w.scan, w.clears, w.losses = &query{of: m, warms: true}, m.clears, m.losses
	}
	w.isOpen = true
	w.scan.send(protocol.QueryEntries, nil)
}

func (w *warmer) next() { w.maps[0], w.maps, w.scan = nil, w.maps[1:], nil }

// applyAnswer caches the entries of an answer. Unlike a range, the scan runs beside the goroutines that change the map.
func (w *warmer) applyAnswer(found []byte) {
	m := w.scan.of
	w.isOpen = false
	if m.clears != w.clears {
		w.next()
		return
	}

	for r := (protocol.Reader{Rest: found}); len(r.Rest) > 0; {
		m.adopt(r.Entry())
	}
	if w.scan.cursor != 0 {
		return
	}

	if m.losses == w.losses && m.missing == nil {
		m.missing = map[string]bool{}
	}
	w.next()
}
