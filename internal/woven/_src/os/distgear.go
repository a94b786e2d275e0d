package os

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// dgStandardFiles makes these objects each process's own, like all that a private variable points
// to at the start. The variables Stdin, Stdout and Stderr are shared.
var dgStandardFiles [6]any // package member finds it among the variables

func init() {
	dgStandardFiles = [...]any{Stdin, Stdout, Stderr, Stdin.file, Stdout.file, Stderr.file}
}

// dgIsStandard reports whether the file is a standard stream, whose number means the same in every process.
func (f *File) dgIsStandard() bool {
	return dgStandardFiles[0] == f || dgStandardFiles[1] == f || dgStandardFiles[2] == f
}

// dgRequireHere precedes Fd. It ends the program if the file's descriptor belongs to another process, unless
// it can return a duplicate.
func (f *File) dgRequireHere() (duplicate uintptr, ok bool) {
	if f == nil {
		return 0, false
	}
	if !f.dgIsStandard() {
		f.pfd.DGGoHomeForDescriptor()
		runtime.DGNoteDescriptor()
	}
	if duplicate, ok = f.pfd.DGDuplicateForProgram(); ok {
		if f.nonblock {
			f.pfd.SetBlocking()
		}
		return duplicate, true
	}

	if f.pfd.Sysfd > 2 {
		member.RequireHere(unsafe.Pointer(f.file), "the descriptor of a file")
		f.pfd.DGKeepPosition()
	}
	f.pfd.DGBeforeFd()
	return 0, false
}

func newFile(fd int, name string, kind newFileKind, nonBlocking bool) *File {
	f := newFileNative(fd, name, kind, nonBlocking)
	if kind == kindOpenFile {
		f.pfd.DGOpenedByPath()
	}
	return f
}

// Executable returns the file of a built program, whose woven half runs from memory.
func Executable() (path string, err error) {
	if member.Apart && member.MeansHomesFile("/") {
		member.AtHome(func() { path, err = Executable() })
		return path, err
	}
	if path := runtime.DGSetting("DISTGEAR_WOVEN_EXECUTABLE"); path != "" {
		return path, nil
	}
	return ExecutableNative()
}
