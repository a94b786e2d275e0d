package runtime

// This file is the write barrier. It does not record what a goroutine writes, only where the upper
// half must look for changes.
//
// Memory is divided into cards. A card that holds shared memory is armed or hot. The first write
// to an armed card gives it a twin, makes it hot and lists it; further writes cost no more than
// those to private memory. Every commit compares the hot cards with their twins.
//
// Now and then the hot cards are armed again, with the world stopped. No goroutine then stands between
// its barrier and its store, because the compiler allows no preemption there. For writes of more than
// DGSmallWrite bytes see distgear_ranges.go, and for those of assembly and the kernel distgear_unseen.go.

import (
	"internal/runtime/atomic"
	"unsafe"
)

const (
	dgCardShift = 9

	// DGCardSize is the number of bytes on a card.
	DGCardSize = 1 << dgCardShift

	// DGCardCount is the number of cards. Addresses that are 4 GiB apart have the same card.
	DGCardCount = 1 << (32 - dgCardShift)

	// DGSmallWrite is the size of the greatest write that marks only the card on which it begins.
	DGSmallWrite = 64
)

// The states of a card. One that a step owns lacks some of dgLaneBits: see distgear_lanes.go.
const (
	dgLaneBits = 0x7f
	dgCool     = 0x80

	dgPrivate = 0
	dgHot     = dgLaneBits
	dgArmed   = dgLaneBits | dgCool
)

// The bits that a goroutine stops at. A watched one takes the slow path for hot cards too.
const (
	dgWatched   = dgArmed
	dgUnwatched = dgCool
)

var (
	dgCards [DGCardCount]uint8

	// dgHotLock guards the list of hot cards, which has each of them once, and the making of twins.
	dgHotLock  mutex
	dgHotCards [DGCardCount]uint32
	dgHotCount int

	// dgCooledCards is the result of DGCoolDown, which must not allocate while the world is stopped.
	dgCooledCards [DGCardCount]uint32

	// DGReportWrites makes the barrier log each write to shared memory for the upper half.
	DGReportWrites bool
)

// DGCard returns the card of an address.
//
//go:nosplit
func DGCard(p unsafe.Pointer) uint32 { return uint32(uintptr(p)) >> dgCardShift }

// DGHeat makes a card hot if it is armed.
func DGHeat(card uint32) {
	if dgCards[card]&dgCool == 0 {
		return
	}
	lock(&dgHotLock)
	if dgCards[card]&dgCool != 0 {
		dgHeatLocked(card)
	}
	unlock(&dgHotLock)
}

// dgHeatLocked makes a card hot that is not. dgHotLock must be held.
func dgHeatLocked(card uint32) {
	DGEachAddress(card, func(address uintptr) {
		dgUseTwin(address)
		if dgHoldsShared(address + DGCardSize) {
			dgUseTwin(address + DGCardSize) // a small write may reach into the next card
		}
	})

	// The state comes last, because it lets writes through on the fast path.
	dgHotCards[dgHotCount] = card
	dgHotCount++
	if state := dgCards[card]; state == dgPrivate {
		atomic.Store8(&dgCards[card], dgHot)
	} else {
		atomic.Store8(&dgCards[card], state&^dgCool)
	}
}

// DGIsHot reports whether a card is hot.
func DGIsHot(card uint32) bool { return int8(atomic.Load8(&dgCards[card])) > 0 }

// DGHotCards returns the hot cards. The list is valid until DGCoolDown.
func DGHotCards() []uint32 {
	lock(&dgHotLock)
	cards := dgHotCards[:dgHotCount]
	unlock(&dgHotLock)
	return cards
}

// dgCoolsDown is set while cards that are armed again may have changes which no comparison has found yet.
var dgCoolsDown bool

// DGEndCoolDown follows the comparison of the cards that DGCoolDown has returned.
func DGEndCoolDown() { dgCoolsDown = false }

// DGCoolDown arms the hot cards as far as it can, and returns them, to be compared one last time.
// It is a DGFence.
func DGCoolDown() []uint32 {
	world := stopTheWorld(stwUnknown)
	dgCoolsDown = true
	cards := dgCooledCards[:copy(dgCooledCards[:], dgHotCards[:dgHotCount])]
	if dgMayCoolDown() {
		for _, card := range cards {
			dgCards[card] = dgCoolState(card) & (dgCards[card] | dgCool) // it keeps its owner
		}
		dgHotCount = 0
		clear(dgHotObjects[:])
		dgReheatUnseen()
	}
	startTheWorld(world)
	return cards
}

// DGCoolDownCost returns the number of goroutines that DGCoolDown looks at.
func DGCoolDownCost() int { return int(atomic.Loaduintptr(&allglen)) }

// DGFence returns once every fast path that had begun has ended. A fast path checks and acts
// without a call between, and the runtime's code is preempted only at calls.
func DGFence() {
	if gomaxprocs > 1 {
		startTheWorld(stopTheWorld(stwUnknown))
	}
}
