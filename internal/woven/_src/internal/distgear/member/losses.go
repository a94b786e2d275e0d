package member

// This file finds a process for each goroutine of a member that is gone. The hub sends all those to home.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

// An orphan waits at home until all its receipts are there.
type orphan struct {
	*task
	lostWith uint32
}

// A lossBook has the goroutines whose process is gone. Only home has orphans, and only a member has suspects.
type lossBook struct {
	orphans []orphan

	// unsettled has, for a process that is gone, the members that may yet accept an offer of it. No list is empty.
	unsettled map[uint32][]uint32

	leavers []uint32 // the members that are known to be leaving

	// exhausted has the capacity of each member that has run out of memory. A goroutine that was on its way there may
	// come home at any later time.
	exhausted map[uint32]int64

	lastWarning string // the goroutines of a pool are lost together, and one line does for all

	suspects []*task // the goroutines that were lost before, until they get further
}

var losses = lossBook{unsettled: map[uint32][]uint32{}, exhausted: map[uint32]int64{}}

// LossLimit returns the setting losses. Only home may ask.
func LossLimit() int {
	if limit := runtime.DGNumberSetting(protocol.EnvLosses); limit > 0 {
		return limit
	}
	return protocol.DefaultLosses
}

// noteShortage handles an obituary at home. It reports the cause at once, since the loss may end the program.
func (b *lossBook) noteShortage(process uint32, obituary protocol.Introduction) {
	b.exhausted[process] = obituary.Capacity
	b.warn(describeProcess(process) + " " + obituary.Shortage.Describe(obituary.Capacity))
}

func (b *lossBook) warn(line string) {
	if line != b.lastWarning {
		b.lastWarning = line
		runtime.DGWriteMessage([]byte("distgear: " + line + "\n"))
	}
}

// reportSettlement follows the end of another process. It tells home that this member will accept no further offer of it.
func reportSettlement(process uint32) {
	beginNote(ofSurvival, survivalSettled).Uint(uint64(process))
	endNoteTo(&draft.channels, protocol.Home)
	wake(protocol.Home)
	commitNow()
}

// awaitSettlement follows the end of a member at home. Its orphans wait until each other member has reported.
func (b *lossBook) awaitSettlement(process uint32) {
	b.leavers = lite.Without(b.leavers, process)
	b.unsettled[process] = append([]uint32(nil), peers.ready...)
	for lost := range b.unsettled {
		b.noteSettled(lost, process)
	}
}

func (b *lossBook) noteSettled(lost, member uint32) {
	b.unsettled[lost] = lite.Without(b.unsettled[lost], member)
	if len(b.unsettled[lost]) == 0 {
		delete(b.unsettled, lost)
	}
}

// placeOrphans is a part of home's service.
func (b *lossBook) placeOrphans() {
	b.orphans = lite.Filter(b.orphans, func(o orphan) bool {
		if o.ticket != 0 && (serving.servesStill(o.lostWith) || o.mayOffer && b.unsettled[o.lostWith] != nil) {
			return true
		}

		loss := placement.Loss{IsExcused: o.excused}
		loss.Memory, loss.OutOfMemory = b.exhausted[o.lostWith]
		o.redeemTicket()
		o.losses.Note(loss)
		o.findRefuge(o.lostWith, loss)
		return false
	})
}

// redeemTicket gives a goroutine that has come home the receipts that home has kept for it.
func (t *task) redeemTicket() {
	if t.ticket == 0 {
		return
	}

	// Both the sender and home may know of an accepted offer.
	if len(t.receipts) == 0 {
		t.receipts = receiptBook.kept[t.ticket]
	}
	if len(t.receipts) > 0 {
		t.losses = placement.Losses{} // it has got further since it last resumed
	}
	delete(receiptBook.kept, t.ticket)
	t.ticket = 0
}

// findRefuge places a goroutine whose member is gone or leaving, or ends the program. A warning precedes a start at
// home, since a process that is killed cannot say why.
func (t *task) findRefuge(from uint32, loss placement.Loss) {
	t.excused = t.losses.Count > 0 // until it has begun there

	fate, members := t.losses.Decide(loss, LossLimit(), ownCapacity(), t.listRooms())
	if fate != placement.ToMember {
		t.site.NoteDisplaced()
	}

	switch fate {
	case placement.ToMember:
		t.departTo(placer.Refuge(preferVacant(members)))
	case placement.ToHome:
		t.place()
	case placement.KeptAtHome:
		losses.warn(t.site.name + " continues at home, since it has lost as many members at the same point as the setting losses allows: " +
			lite.Decimal(LossLimit()))
		t.keepAtHome()
	case placement.LastTryAtHome:
		losses.warn(t.describeShortage(from) + "; it gets a last try at home")
		t.keepAtHome()
	case placement.NoRoom:
		fail(t.describeShortage(from) + "; add a larger machine, raise the limit on memory, or run fewer or smaller tasks at a time")
	}
}

// keepAtHome starts the goroutine at once, because a member could get one that waits.
func (t *task) keepAtHome() { placer.Resume(placementHost{}, &t.site.Site, t) }

func (t *task) describeShortage(in uint32) string {
	return t.site.name + " was in " + describeProcess(in) + " when that ran out of memory, and no process has more"
}

// listRooms returns the members that could take the goroutine.
func (t *task) listRooms() (rooms []placement.Room) {
	if t.site.readsMappings || t.site.AtHome && t.run != nil {
		return nil
	}
	for _, member := range peers.ready {
		if _, isDead := losses.exhausted[member]; !isDead && !lite.Contains(losses.leavers, member) {
			rooms = append(rooms, placement.Room{Process: member, Memory: peers.capacities[member]})
		}
	}
	return rooms
}

// preferVacant narrows a choice to a vacant member, if it has one. The others may only be between two tasks.
func preferVacant(members []uint32) []uint32 {
	for _, member := range moves.Vacant() {
		if lite.Contains(members, member) && placer.IdleProcessorsOf(member) > 0 {
			return []uint32{member}
		}
	}
	return members
}

// needsMemoryHere reports whether a goroutine has come for this process's memory, which another process lacks.
func (t *task) needsMemoryHere(other uint32) bool {
	return !leaving && t.losses.Shuns(peers.capacities[other], peers.capacities[self])
}

// beginAsSuspect precedes the first instruction of a goroutine that was lost before. It lets the next loss count, and
// releases the lock until the hub knows that.
func (t *task) beginAsSuspect() {
	t.family.last.excused = false
	t.family.updateRecord()
	commit()
	awaitHub()
	losses.suspects = append(losses.suspects, t)
}

// acquitSuspects is a part of a member's service. A goroutine that waits for others kills no process.
func (b *lossBook) acquitSuspects() {
	b.suspects = lite.Filter(b.suspects, func(t *task) bool {
		last := &t.family.last
		if !t.done && last.losses.Count > 0 && t.awaitsOthers() && t.family.relativesWait() {
			last.losses = placement.Losses{}
			t.family.updateRecord()
			commitNow()
		}
		return !t.done && last.losses.Count > 0
	})
	if len(b.suspects) > 0 {
		wakeAt(runtime.DGNow() + eventually)
	}
}

// awaitsOthers reports whether the goroutine has done nothing but wait since its checkpoint.
func (t *task) awaitsOthers() bool { return t.AwaitsOthers() || t.selects && t.Sleeps() }

// relativesWait follows awaitsOthers for one goroutine of the family, which may wait for the one that kills.
func (f *family) relativesWait() bool {
	if f.live == 1 {
		return true
	}

	waiting := 0
	for t := running; t != nil; t = t.next {
		if t.family == f && t.awaitsOthers() {
			waiting++
		}
	}
	return waiting == f.live
}
