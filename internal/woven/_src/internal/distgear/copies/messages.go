package copies

// This file has the ways in which a copy speaks to the user.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

// fail ends the copy as after a panic.
func fail(reason string) { member.End(protocol.ExitFatal, "distgear: "+reason+"\n") }

// refuseState ends the copy unless all reasons are empty.
func refuseState(reasons []string) {
	var text string
	for i, reason := range reasons {
		if reason != "" && !lite.Contains(reasons[:i], reason) {
			text += "\t" + reason + "\n"
		}
	}
	if text != "" {
		member.End(protocol.ExitRefused, "distgear: this build cannot use the state of its copies:\n"+text)
	}
}

// warned has the warnings that were printed.
var warned = map[string]bool{}

func warnOnce(line string) {
	if !warned[line] {
		warned[line] = true
		runtime.DGWriteMessage([]byte("distgear: " + line + "\n"))
	}
}

// WarnOfOtherCopys reports the use of a thing that another copy has made. The caller does not hold the lock.
func WarnOfOtherCopys(thing string) {
	member.Lock()
	warnOnce(image.DescribeCaller() + " uses another copy's " + thing)
	member.Unlock()
}
