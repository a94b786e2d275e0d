package member

// This file tells the user of a member that was lost. No launcher can: that of the member may be dead or far away,
// and that of home does not learn whether the member has left in good order.

import (
	"internal/distgear/lite"
	"runtime"
)

// sendFarewell is the last message of a member that leaves.
func sendFarewell() {
	if settings.losses {
		beginNote(ofFarewell)
		commitNoteToHome()
	}
}

// reportLoss handles a Left at home. The hub sends End in its place if the program cannot go on.
func (p *roster) reportLoss(process uint32) {
	if settings.losses && lite.Contains(p.ready, process) && !lite.Contains(p.farewells, process) {
		runtime.DGWriteMessage([]byte("distgear: " + describeProcess(process) + " was lost; the program continues\n"))
	}
	p.farewells = lite.Without(p.farewells, process)
}
