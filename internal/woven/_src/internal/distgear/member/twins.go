package member

// This file compares shared memory with its twins, and decides how long twins stay.
// runtime/distgear_twins.go keeps them.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// coolDownAfter is the number of comparisons that are worth as much as stopping the world.
	coolDownAfter = 4096

	// A twin is dropped when it was not used for a whole twinPeriod, unless there are only fewTwins.
	twinPeriod = 250 * millisecond
	fewTwins   = 512
)

var (
	comparisons int // since the last cool-down
	dropTwinsAt int64
)

// isFrugal reports whether GOGC is so small that every commit is to drop all the twins it can.
func isFrugal() bool {
	_, percent := runtime.DGCollectorState()
	return 0 <= percent && percent < 10
}

// change lets write, which must not release the lock, write anywhere in a shared memory object or
// variable. The next commit carries the changes.
func (o *object) change(write func()) {
	runtime.DGHeatRange(uintptr(o.address), o.size)
	write()
}

// compareHotCards encodes the changes of shared memory since the last commit.
func compareHotCards() {
	// A hot card is compared at every commit, written or not. Arming the cards again ends that, but
	// stops the world, so it waits until the comparisons have cost as much.
	cards := runtime.DGHotCards()
	worthCooling := comparisons+len(cards) > coolDownAfter+runtime.DGCoolDownCost()
	if worthCooling || settings.verify || isFrugal() {
		comparisons = -len(cards) // the last comparison of these cards does not count
		cards = runtime.DGCoolDown()
	}

	// Objects that become shared meanwhile are not compared: fillNewObjects sends them whole.
	firstNew := protocol.ID(self, objectsMade)
	for _, card := range cards {
		comparisons++
		runtime.DGEachAddress(card, func(address uintptr) {
			eachChangedOnCard(address, func(o *object) {
				if !o.madeHere() || o.id < firstNew {
					o.compareCard(address)
				}
			})
		})
	}
}

// eachChangedOnCard visits at least those objects that a write to the card has changed.
func eachChangedOnCard(address uintptr, visit func(*object)) {
	if !runtime.DGCardDiffers(address) {
		return
	}
	for _, v := range image.byPage[address/variablePage] {
		if v.object != nil {
			visit(v.object)
		}
	}
	for _, tag := range runtime.DGTagsOnCard(address) {
		if index := runtime.DGIndexOnCards(tag); index != 0 {
			visit(table.byIndex[index])
		}
	}
}

// compareCard encodes what the writes that began on a card have changed in the object.
func (o *object) compareCard(address uintptr) {
	start, end := uintptr(o.address), address+runtime.DGCardSize
	if start >= end || start+o.size <= address {
		return
	}

	low, high := max(address, start)-start, min(end-start, o.size)
	o.compare(low, high)

	// A small write may reach into the next card without marking it.
	if high < o.size {
		o.compare(high, min(high+runtime.DGSmallWrite, o.size))
	} else {
		comparisons++
	}
}

// compare encodes the changes in a range that lies on one card.
func (o *object) compare(low, high uintptr) {
	now := unsafe.Add(o.address, low)
	twin := runtime.DGTwin(now)
	if equal(now, twin, high-low) {
		return
	}

	w := &draft.memory
	before := len(*w)
	w.Byte(recordMemory)
	writeObject(w, o)
	empty := len(*w)
	o.encodeChanges(w, twin, low, high)
	if len(*w) == empty {
		*w = (*w)[:before] // only padding differs, or what each process has for itself
	} else {
		w.Byte(changeEnd)
	}
}

// dropUnusedTwins frees the twins of cards that are no longer written. It runs on the link's goroutine.
func dropUnusedTwins(now int64) {
	if now < dropTwinsAt || settings.verify {
		return
	}

	// Dropping looks at every goroutine, so a process with many does it less often.
	dropTwinsAt = now + twinPeriod + int64(runtime.DGCoolDownCost())*10*microsecond
	if runtime.DGCoolTwins() > fewTwins {
		runtime.DGDropTwins()
	}
}
