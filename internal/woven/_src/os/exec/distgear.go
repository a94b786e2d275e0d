package exec

// A child process sees the files of its machine. So a member that does not share home's files runs
// its commands at home, unless their working directory lies in a local folder. Home may send them on:
// see os/distgear_commands.go.

import (
	"internal/distgear/member"
	"unsafe"
)

// dgPlace returns the process in which the command runs, or 0 for this one.
func (c *Cmd) dgPlace() uint32 {
	switch {
	case c.Process != nil:
		return member.OwnerIfElsewhere(unsafe.Pointer(c.Process))
	case member.MeansHomesFile(c.Dir):
		return member.HomeIfElsewhere()
	}
	return 0
}

func dgCall(place uint32, f func()) { member.CallForCommand(place, f) }
