package member

// This file compares shared memory with its twins, and decides how long twins stay.
// runtime/distgear_twins.go keeps them.

import (
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// coolDownAfter is the number of comparisons that are worth as much as stopping the world.
	coolDownAfter = 4096

	// prefetchDistance is how many cards before its comparison a card begins to be loaded.
	prefetchDistance = 4

	// A twin is dropped when it was not used for a whole twinPeriod, unless there are only fewTwins.
	twinPeriod = 250 * millisecond
	fewTwins   = 512
)

// A twinPace decides when hot cards are armed again, and when twins are dropped.
type twinPace struct {
	// These count since the last cool-down.
	comparisons int // that have found no change
	cardsSeen   int // the hot cards that the last commit has compared

	dropAt int64
}

var twins twinPace

// A changeRecord describes the last record that compare has written, so that it can go on with it.
type changeRecord struct {
	object     uint64 // the ID, or 0
	chunk      uintptr
	start, end int // in draft.memory
	count      int // of all so far
}

var latestChange changeRecord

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
func (p *twinPace) compareHotCards() {
	// A hot card is compared at every commit, written or not. Arming the cards again ends that, but
	// stops the world, so it waits until the comparisons in vain have cost as much. A card that has just
	// become hot is expected to add to those; one that changes again and again stays hot.
	cards := runtime.DGHotCards()
	worthCooling := p.comparisons+len(cards)-p.cardsSeen > coolDownAfter+runtime.DGCoolDownCost()
	cools := worthCooling || settings.verify || isFrugal()
	if cools {
		cards = runtime.DGCoolDown()
		defer runtime.DGEndCoolDown()
	}

	// Objects that become shared meanwhile are not compared: fillNewObjects sends them whole.
	firstNew := protocol.ID(self, table.made)
	latestChange.object = 0
	defer exposeSweepers(latestChange.count)
	for i, card := range cards {
		if ahead := i + prefetchDistance; ahead < len(cards) {
			runtime.DGPrefetchCard(cards[ahead])
		}

		nextFollows := i+1 < len(cards) && cards[i+1] == card+1
		before, work := latestChange.count, 1
		runtime.DGEachAddress(card, func(address uintptr) {
			eachChangedOnCard(address, func(o *object) {
				work++
				if !o.madeHere() || o.id < firstNew {
					o.compareCard(address, nextFollows)
				}
			})
		})

		if latestChange.count == before {
			p.comparisons += work
		} else {
			sendFullSections()
		}
	}

	p.cardsSeen = len(cards)
	if cools {
		p.comparisons, p.cardsSeen = 0, 0
	}
}

// eachChangedOnCard visits at least those objects that a write to the card has changed.
func eachChangedOnCard(address uintptr, visit func(*object)) {
	if !runtime.DGCardDiffers(address) {
		return
	}

	tags := runtime.DGTagsOnCard(address)
	if tags == nil {
		for _, v := range image.VariablesNear(address) {
			if v.Index != 0 {
				visit(table.at(v.Index))
			}
		}
	}
	for _, tag := range tags {
		if index := runtime.DGIndexOnCards(tag); index != 0 {
			visit(table.at(index))
		}
	}
}

// compareCard encodes what the writes that began on a card have changed in the object.
// nextFollows says that the commit compares the next card too.
func (o *object) compareCard(address uintptr, nextFollows bool) {
	start, end := uintptr(o.address), address+runtime.DGCardSize
	if start >= end || start+o.size <= address {
		return
	}

	low, high := max(address, start)-start, min(end-start, o.size)
	o.compareHot(low, high)

	// A small write may reach into the next card without marking it.
	if high < o.size && !nextFollows {
		o.compareHot(high, min(high+runtime.DGSmallWrite, o.size))
	}
}

func (o *object) compareHot(low, high uintptr) {
	if runtime.DGSteps {
		before := latestChange.count
		if steps.sweeping {
			o.compareSwept(low, high)
		} else {
			o.compareUnmarked(low, high, false)
		}
		if statistics.find != nil && !runtime.DGIsAbsent(uintptr(o.address)+low) {
			o.compareCountersUnderVagueMarks(low, high)
		}
		if runtime.DGCheckpoints {
			o.exposeIfNamedByAssembly(before)
		}
	} else {
		o.compare(low, high)
	}
}

// compare encodes the changes in a range that lies on one card.
func (o *object) compare(low, high uintptr) {
	if runtime.DGIsAbsent(uintptr(o.address) + low) {
		return
	}
	if len(table.sums) > 0 {
		low = o.compareSums(low, high)
	}
	if low < high {
		o.compareValues(low, high)
	}
}

// compareValues is compare for a range without summed words.
func (o *object) compareValues(low, high uintptr) {
	if statistics.find != nil {
		low = o.compareCounters(low, high)
	}
	if low < high {
		o.compareAbsolute(low, high)
	}
}

// compareAbsolute is compare for a range without summed words and counters.
func (o *object) compareAbsolute(low, high uintptr) {
	now := unsafe.Add(o.address, low)
	twin := runtime.DGTwin(now)
	if diff.Equal(now, twin, high-low) {
		return
	}

	keptBefore := draft.keep(o)

	// The changes of many cards of an object make one record, within a chunk: each has its own holders.
	w, chunk := &draft.memory, low/protocol.ChunkSize
	before, start := len(*w), latestChange.start
	follows := latestChange.object == o.id && latestChange.chunk == chunk && latestChange.end == before
	if follows && (o.layout.plain || before-start < diff.LongRecord) {
		*w = (*w)[:before-1]
	} else {
		start = before
		w.Record(protocol.RecordMemory, o.id)
	}

	empty := len(*w)
	form.EncodeChanges(w, o, twin, low, high)
	changed := len(*w) > empty // not if only padding differs, or what each process has for itself
	w.Byte(protocol.ChangeEnd)
	if !changed {
		*w = (*w)[:before]
		draft.undoKeep(keptBefore)
		return
	}
	latestChange.object, latestChange.chunk, latestChange.start, latestChange.end = o.id, chunk, start, len(*w)
	latestChange.count++
}

// dropAllIdleTwins frees the twins of all cards that are not hot.
func dropAllIdleTwins() {
	if !settings.verify {
		runtime.DGDropTwins()
		runtime.DGDropTwins() // the first has found them used
	}
}

// dropUnused frees the twins of cards that are no longer written, and spare blocks. It runs
// on the link's goroutine.
func (p *twinPace) dropUnused(now int64) {
	if now < p.dropAt || settings.verify {
		return
	}
	blocks.dropSpare()

	// Dropping looks at every goroutine, so a process with many does it less often.
	p.dropAt = now + twinPeriod + int64(runtime.DGCoolDownCost())*10*microsecond
	if runtime.DGCoolTwins() > fewTwins {
		runtime.DGDropTwins()
	}
}
