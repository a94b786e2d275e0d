package copies

// This file lets a copy that has joined take the turn to join again, after another copy has ended. The hub gives that
// turn to one copy at a time, with the roots and the live copies. So it also decides which copy inherits.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

// A laterTurnState follows the other copies. With one active copy only the first turn is taken.
type laterTurnState struct {
	isWanted bool // a copy has ended since the latest turn began
	isAsked  bool // from the request until the end of the turn

	// A copy that has retired is among the hub's until its process ends.
	copies, departed []uint64
}

var laterTurn laterTurnState

func (*server) NoteDeparture(process uint32) {
	laterTurn.departed = append(laterTurn.departed, uint64(process))
	laterTurn.isWanted = true
	laterTurn.askIfWanted()
}

// askIfWanted follows a departure, and the end of each turn.
func (l *laterTurnState) askIfWanted() {
	hasReason := settings.hasLeftovers || duties.urgent != nil && shutdown.beganAt == 0
	if runtime.DGHasOneActive || !hasReason && !runtime.DGAwaitsJoin.Load() {
		l.departed = nil
		return
	}

	if l.isWanted && !l.isAsked && !runtime.DGAwaitsJoin.Load() && !answers.hasRetired {
		l.isAsked = true
		member.Send(&protocol.Message{Kind: protocol.Enter})
		member.Flush()
	}
}

// noteCopies begins each turn.
func (l *laterTurnState) noteCopies(copies []uint64) {
	l.isWanted, l.copies = false, copies
	l.departed = lite.Filter(l.departed, func(process uint64) bool { return lite.Contains(copies, process) })
}

// serves reports whether a copy had a part in the state when the turn began, and has not left since.
func (l *laterTurnState) serves(process uint32) bool {
	return process == thisCopy.number || lite.Contains(l.copies, uint64(process)) && !lite.Contains(l.departed, uint64(process))
}

// take runs on a goroutine of its own, which does not hold the lock.
func (l *laterTurnState) take(roots map[string]protocol.Root) {
	member.Lock()
	defer member.Unlock()

	if settings.hasLeftovers && !answers.hasRetired {
		settings.eraseLeftovers(roots)
	}
	if shutdown.beganAt == 0 {
		heir.claim(roots)
	}

	// The hub has passed on the turn of a copy that has retired.
	if !answers.hasRetired {
		member.Send(&protocol.Message{Kind: protocol.Enter, Write: true})
		member.Flush()
	}
	l.isAsked = false
	l.askIfWanted()
}
