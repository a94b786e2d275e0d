package member

// This file warms a copy that begins to read under many locks of one kind, such as those of a cache's shards. Each request
// misses only one of them, so no trail becomes a sweep, and each lock would cost its own ledger rounds.
//
// The copy asks for the right to read under them all. It does so once for a kind, and only if one batch has the whole kind. To
// do it whenever many reads have missed would keep taking tokens from the copies that write.

import (
	"internal/distgear/together"
	"runtime"
)

// warmAfter is the number of first reads of one kind after which the copy asks for the rest.
const warmAfter = 32

// firstReads counts, for each kind, the locks that a reader has missed before the copy has ever had them.
var firstReads = map[together.Kind]int{}

// noteRead follows noteNeed for a read lock. The trail may be nil.
func (tr *trail) noteRead(t *token) {
	isFirst := t.held == noRight && t.arrivedAt == 0 && len(t.waiters) == 0
	if tr == nil || !isFirst || tr.isSweep() || runtime.DGAwaitsJoin.Load() {
		return
	}

	k := &tr.kin
	if firstReads[k.kind]++; firstReads[k.kind] != warmAfter {
		return
	}

	wasListed := kindred.lists[k.layout] != nil
	if kindred.listOf(k.layout).elements*uint64(k.count) <= together.AtOnce {
		(*passOfTrail)(tr).Guess(0, together.AtOnce)
	}

	// Only a sweep is worth keeping the list up to date.
	if !wasListed {
		delete(kindred.lists, k.layout)
	}
}
