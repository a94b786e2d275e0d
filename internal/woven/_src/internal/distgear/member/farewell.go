package member

// This file tells the user of a member that was lost. No launcher can: that of the member may be dead or far away,
// and that of home does not learn whether the member has left in good order.

import (
	"internal/distgear/lite"
	"runtime"
)

// farewells has, at home, the members that are exiting because they were asked to.
var farewells []uint32

// sendFarewell is the last message of a member that leaves.
func sendFarewell() {
	if settings.losses {
		beginNote(ofFarewell)
		commitNoteToHome()
	}
}

// reportLoss handles a Left at home. The hub sends End in its place if the program cannot go on.
func reportLoss(process uint32) {
	if settings.losses && lite.Contains(others, process) && !lite.Contains(farewells, process) {
		runtime.DGWriteMessage([]byte("distgear: " + describeProcess(process) + " was lost; the program goes on\n"))
	}
	farewells = lite.Without(farewells, process)
}
