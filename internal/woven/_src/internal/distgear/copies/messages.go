package copies

// This file has the ways in which a copy speaks to the user.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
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

// NoteUseOfDescriptor reports the use of another copy's poll.FD. It is the purpose of inherited work to find the sockets
// of a dead copy closed, but what it writes to a file is lost. The caller does not hold the lock.
func NoteUseOfDescriptor(descriptor unsafe.Pointer) {
	member.Lock()
	o := objectAt(descriptor)
	isExpected := runtime.DGInherits && o != nil && member.HasEnded(protocol.Maker(o.ID())) && typeinfo.QualifiedName(o.Type()) == "net.netFD"
	member.Unlock()

	if !isExpected {
		WarnOfOtherCopys("file or socket, which acts as if it were closed")
	}
}

// WarnOfOtherCopys reports the use of a thing that another copy has made. The caller does not hold the lock.
func WarnOfOtherCopys(thing string) {
	member.Lock()
	warnOnce(image.DescribeCaller() + " uses another copy's " + thing)
	member.Unlock()
}
