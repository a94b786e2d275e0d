package member

// This file finds a process for each goroutine of a member that is gone. The hub sends all those to home.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// mostLosses is how often a goroutine is lost in one state until no further member gets it.
const mostLosses = 3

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

	suspects []*task // the goroutines that were lost before, until they get further
}

var losses = lossBook{unsettled: map[uint32][]uint32{}}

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

		o.redeemTicket()
		if !o.excused {
			o.losses++
		}
		if o.losses >= mostLosses {
			o.takeInAtHome()
		} else {
			o.findRefuge()
		}
		return false
	})
}

// takeInAtHome starts a goroutine that may have killed one member after the other, or may only have been unlucky. At home
// it does what it would in one process. The warning comes first, since a process that runs out of memory cannot say why.
func (t *task) takeInAtHome() {
	runtime.DGWriteMessage([]byte("distgear: " + t.site.name + " was lost with its process " + lite.Decimal(t.losses) +
		" times at the same point, and goes on at home; check whether it exhausts the memory of members\n"))
	t.place()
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
		t.losses = 0 // it has got further since it last resumed
	}
	delete(receiptBook.kept, t.ticket)
	t.ticket = 0
}

// findRefuge places a goroutine whose member is gone or leaving. Home comes last, which must not be killed too.
func (t *task) findRefuge() {
	t.excused = t.losses > 0 // until it has begun there

	members := lite.Filter(append([]uint32(nil), peers.ready...), func(member uint32) bool { return !lite.Contains(losses.leavers, member) })
	for _, member := range moves.Vacant() {
		if lite.Contains(members, member) && placer.IdleProcessorsOf(member) > 0 {
			members = []uint32{member} // the others may only be between two tasks
		}
	}

	if len(members) == 0 || t.site.readsMappings || t.site.AtHome && t.run != nil {
		t.place()
	} else {
		t.departTo(placer.Refuge(members))
	}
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
		if !t.done && last.losses > 0 && t.awaitsOthers() && t.family.relativesWait() {
			last.losses = 0
			t.family.updateRecord()
			commitNow()
		}
		return !t.done && last.losses > 0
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

//go:noinline
func lossesSoFar() int {
	if f := currentFamily(); f != nil {
		return f.last.losses
	}
	return 0
}
