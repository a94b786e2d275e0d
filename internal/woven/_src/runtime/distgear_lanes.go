package runtime

// This file lets a step own cards, so that its writes to them take the barrier's fast path.
//
// A lane is a set of three of the seven dgLaneBits. An owned card has only those of its owner's lane, and the
// owner stops at all others. No lane contains another, so a goroutine passes exactly its own cards and the private
// ones. Other goroutines mark their writes to an owned card, and the rest of its changes are the owner's.
//
// dgHotLock guards all of this. No two steps own the same byte.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
)

const (
	// A step claims a card after dgClaimAfter slow writes to it. If that fails, it tries again when the count has
	// gone round.
	dgClaimAfter = 4

	// dgSlowWriteCost is about the time of a write that is marked, in nanoseconds.
	dgSlowWriteCost = 25
)

var (
	// DGCheckpoints is set in a member that takes checkpoints. It implies DGSteps.
	DGCheckpoints bool

	// DGCostOfSteps grows by an estimate of the nanoseconds that goroutines spend on marks.
	DGCostOfSteps atomic.Int64

	// DGUnsettled is set while hot cards may have changes that are in no step. An owner would hold those back.
	DGUnsettled atomic.Bool

	dgLaneIsTaken [dgLaneBits]bool
)

// dgOwns reports whether a short write lies on cards of the goroutine's step.
func (gp *g) dgOwns(w dgWrite) bool {
	lane := gp.dg.step.lane
	return lane != 0 && w.size-1 < DGCardSize &&
		dgCards[dgCardAt(w.start)]&dgLaneBits == lane && dgCards[dgCardAt(w.start+w.size-1)]&dgLaneBits == lane
}

// dgCountSlowWrite is a part of the slow path of a barrier, and claims the card if more writes are likely.
func (gp *g) dgCountSlowWrite(card uint32) (claimed bool) {
	if !DGCheckpoints || gp.dg.stopsAt == dgUnwatched {
		return false
	}

	const reportFrom = 50e3
	step := &gp.dg.step
	if step.cost += dgSlowWriteCost; step.cost > reportFrom {
		DGCostOfSteps.Add(int64(step.cost))
		step.cost = 0
	}

	count := &step.slowWrites[card*0x9e3779b1>>28]
	*count++
	followsOwnCard := *count == 1 && step.lane != 0 && dgCards[(card-1)%DGCardCount]&dgLaneBits == step.lane
	if *count != dgClaimAfter && !followsOwnCard {
		return false
	}

	lock(&dgHotLock)
	if claimed = gp.dgMayClaim(card) && gp.dgTakeLane(); claimed {
		dgEachClaim(card, func(address uintptr, words int) {
			marks := gp.dgMarksLocked(address, DGOwned)
			for i := range words {
				marks.bytes[i] = ^uint64(0)
			}
		})
		atomic.Store8(&dgCards[card], dgCards[card]&dgCool|step.lane)
		*count = 0
	}
	unlock(&dgHotLock)
	return claimed
}

// dgEachClaim visits what the writes to a card can reach, as a card's address and the first words of its DGMask.
func dgEachClaim(card uint32, visit func(address uintptr, words int)) {
	DGEachAddress(card, func(address uintptr) {
		visit(address, len(DGMask{}))
		if next := address + DGCardSize; dgIsSharedAddress(next-1) && dgIsSharedAddress(next) {
			visit(next, DGSmallWrite/64)
		}
	})
}

func (gp *g) dgMayClaim(card uint32) bool {
	state := dgCards[card]
	may := DGCheckpoints && dgCoolState(card) == dgArmed && !dgAlwaysAllHot && (state == dgArmed || state == dgHot)
	dgEachClaim(card, func(address uintptr, words int) {
		if dgIsWritable(address) && (DGUnsettled.Load() || address < firstmoduledata.end && len(dgNamedByAssembly) > 0) {
			may = false
		}
		for m := dgMarksOn(address); m != nil; m = m.onTwin {
			for i := 0; i < words && m.writer.ptr() != gp && !m.isExact() && !gp.dgHasInherited(m); i++ {
				may = may && m.bytes[i] == 0
			}
		}
	})
	return may
}

// dgTakeLane reports whether the step has a lane, or has got one.
func (gp *g) dgTakeLane() bool {
	step := &gp.dg.step
	for lane := uint8(1); step.lane == 0 && lane < dgLaneBits; lane++ {
		if sys.OnesCount64(uint64(lane)) == 3 && !dgLaneIsTaken[lane] {
			dgLaneIsTaken[lane] = true
			step.lane, gp.dg.stopsAt = lane, dgLaneBits&^lane
		}
	}
	return step.lane != 0
}

// dgLeaveLane gives back the step's cards and its lane. Its marks stay.
func (gp *g) dgLeaveLane() {
	step := &gp.dg.step
	if step.lane == 0 {
		return
	}

	lock(&dgHotLock)
	for m := step.marks; m != nil; m = m.nextOfStep {
		if card := dgCardAt(m.card); dgCards[card] == step.lane {
			dgCards[card] = dgHot
		} else if dgCards[card] == step.lane|dgCool {
			dgCards[card] = dgCoolState(card)
		}
	}
	dgLaneIsTaken[step.lane] = false
	step.lane, gp.dg.stopsAt = 0, dgWatched
	unlock(&dgHotLock)
}

// dgDisown takes the part of a new shared object that lies on one card out of all claims.
func dgDisown(address, size uintptr) {
	if card := dgCardAt(address); dgCards[card] != dgPrivate {
		dgCards[card] |= dgLaneBits
	}
	for m := dgMarksOn(address); m != nil; m = m.onTwin {
		for at := address % DGCardSize; m.origin == DGOwned && at < address%DGCardSize+size; at++ {
			m.bytes[at/64] &^= 1 << (at % 64)
		}
	}
}

// DGSwitchCheckpoints turns checkpoints and steps on or off in a running member. What open steps have written is
// left to the next commit, and so is an effect. The caller holds the upper half's lock.
func DGSwitchCheckpoints(on bool) {
	world := stopTheWorld(stwUnknown)
	DGCheckpoints, DGSteps = on, on
	DGUnsettled.Store(true)
	clear(dgTokens[:])

	forEachGRace(func(gp *g) {
		gp.dgLeaveLane()
		gp.dg.stopsAt = dgWatched

		step := &gp.dg.step
		for m := step.marks; m != nil; m = m.nextOfStep {
			DGHeat(dgCardAt(m.card))
			m.bytes = DGMask{}
		}
		clear(step.vague[:])
		if on && gp.dg.task != nil && (gp.dg.unseenDepth > 0 || gp.dg.leafCount > 0) {
			step.beginSweeping() // that call has marked nothing
		}
		if step.open || len(dgNamedByAssembly) > 0 || dgIsSharedAddress(gp.dg.copying.start) {
			gp.dgNoteEffect()
		}
	})
	startTheWorld(world)
}
