package os

import (
	"internal/distgear/member"
	"unsafe"
)

// dgStandardFiles makes these objects each process's own, like all that a private variable points
// to at the start. The variables Stdin, Stdout and Stderr are shared.
var dgStandardFiles [6]any

func init() {
	dgStandardFiles = [...]any{Stdin, Stdout, Stderr, Stdin.file, Stdout.file, Stderr.file}
}

// dgRequireHere ends the program if the file's descriptor belongs to another process.
func (f *File) dgRequireHere() {
	if f != nil && f.pfd.Sysfd > 2 {
		member.RequireHere(unsafe.Pointer(f.file), "the descriptor of a file")
	}
}
