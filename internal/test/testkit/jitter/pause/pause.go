// Package pause delays goroutines at random. Only the copies that internal/test/testkit/jitter writes import it.
package pause

import (
	"math/rand/v2"
	"time"
)

// The n-th pass of a site within a window pauses with a chance of 2 in (n+1) × rarity × scale.
// So a site that is passed once is tried often, and a busy one does not slow the test down much.
const (
	window = 250 * time.Millisecond
	rarity = 3
)

// A pause lasts up to usual, or in one case of longRarity up to long.
const (
	usual      = 4 * time.Millisecond
	long       = 30 * time.Millisecond
	longRarity = 40
)

// target selects the goroutines of this process that pause.
var target = chooseTarget()

// scale makes the pauses of this process so many times longer, and so many times rarer. Some faults
// need many short pauses, and some one that outlasts a round trip.
var scale = chooseScale()

func chooseScale() int {
	if target != everyGoroutine {
		return 8 // the longest pauses, so that the other goroutines get far ahead
	}
	return 1 << rand.N(4)
}

// sites is used without a lock or atomics, which would order the goroutines and so hide their races
// from the race detector. A lost count does no harm.
var sites [1 << 16]struct{ window, passes uint32 }

// At may block the calling thread for some milliseconds.
//
//go:norace
func At(site uint16) {
	s := &sites[site]
	if now := uint32(time.Now().UnixNano() / int64(window)); now != s.window {
		s.window, s.passes = now, 0
	}
	s.passes++
	if rand.N((int(s.passes)+1)*rarity*scale/2) != 0 || !target.includesCaller() {
		return
	}

	limit := usual
	if rand.N(longRarity) == 0 {
		limit = long
	}
	sleep(rand.N(limit * time.Duration(scale)))
}
