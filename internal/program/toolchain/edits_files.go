package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withFileEdits puts the edits of fileEdits before others. Where both add statements to the start
// of a function, those for files run first.
func withFileEdits(others map[string][]patch.Edit) map[string][]patch.Edit {
	for pkg, edits := range fileEdits() {
		others[pkg] = append(edits, others[pkg]...)
	}
	return others
}

// fileEdits lists, by package, the edits for paths and for what else a process has for itself.
func fileEdits() map[string][]patch.Edit {
	return map[string][]patch.Edit{
		"syscall": {
			patch.AtStart("BytePtrFromString", "dgEffect()"), // every system call that takes a path
			patch.AtStart("Chdir", "defer dgDirectoryChanged()"),
			patch.AtStart("Fchdir", "defer dgDirectoryChanged()"),
		},
	}
}
