package member

// This file lets home know whether any member has a goroutine. While none has, home's changes concern no other process.
//
// Home counts the goroutines that it has sent to each member. A member that has had none for a moment says how many it has
// got from home. If it then gets one from another member, it says so at once. Home may thus take the members for empty
// wrongly, but only until that note arrives.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
)

// emptyAfter spares a member the note between two of its tasks.
const emptyAfter = 20 * millisecond

// An occupancy is that of the members at home, and in a member its own.
type occupancy struct {
	sent     map[uint32]uint64 // by home, to each member
	occupied []uint32

	wasOccupied map[uint32]bool // at any time

	received   uint64 // from home
	isOccupied bool   // as far as home knows, or is going to
	emptySince int64  // 0 unless isOccupied is set, and the member has no goroutine
}

var occupants = occupancy{sent: map[uint32]uint64{}, wasOccupied: map[uint32]bool{}}

// noteDeparture is for any process.
func (o *occupancy) noteDeparture(to uint32) {
	if atHome {
		o.sent[to]++
		o.wasOccupied[to] = true
		o.occupied = append(lite.Without(o.occupied, to), to)
	}
}

// neverOccupied returns, at home, the members that have not had a goroutine.
func (o *occupancy) neverOccupied() (members []uint32) {
	for _, member := range peers.ready {
		if !o.wasOccupied[member] {
			members = append(members, member)
		}
	}
	return members
}

// noteArrival runs in a member.
func (o *occupancy) noteArrival(sender uint32) {
	wasOccupied := o.isOccupied
	o.isOccupied, o.emptySince = true, 0
	if sender == protocol.Home {
		o.received++
	} else if !wasOccupied {
		o.tellHome()
	}
}

// review is a part of a member's service on the link's goroutine.
func (o *occupancy) review(now int64) {
	if !o.isOccupied || families.count() > 0 {
		o.emptySince = 0
		return
	}

	if o.emptySince == 0 {
		o.emptySince = now
	}
	if now < o.emptySince+emptyAfter {
		wakeAt(o.emptySince + emptyAfter)
		return
	}
	o.isOccupied, o.emptySince = false, 0
	o.tellHome()
}

func (o *occupancy) tellHome() {
	w := beginNote(ofPlacement, placementOccupancy)
	w.Uint(uint64(self))
	w.Bool(o.isOccupied)
	w.Uint(o.received)
	commitNoteToHome()
}

// apply reads what tellHome writes.
func (o *occupancy) apply(r *protocol.Reader) {
	member, isOccupied, received := uint32(r.Uint()), r.Bool(), r.Uint()
	o.wasOccupied[member] = true
	o.occupied = lite.Without(o.occupied, member)
	if isOccupied || received != o.sent[member] {
		o.occupied = append(o.occupied, member)
	}
}

// membersAreEmpty reports whether all goroutines are at home, as far as home has heard.
func (o *occupancy) membersAreEmpty() bool {
	for _, member := range o.occupied {
		if lite.Contains(peers.ready, member) {
			return false
		}
	}
	return true
}
