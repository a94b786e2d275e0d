package member

// This file gives all processes one working directory, and asks package pathmap whose file a path means.
//
// The members that home's launcher has started see what home sees, and use paths themselves. Any
// other member is apart, even on home's machine: it may have other mounts or another user. It sends
// its system calls to home, but for paths in local folders and those that describe its machine.

import (
	"internal/distgear/lite"
	"internal/distgear/pathmap"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
)

// Apart is set in a member that does not share home's files, before it runs any goroutine.
var Apart bool

// HasLocalFolders is set likewise, if the user has named any.
var HasLocalFolders bool

var (
	origin string      // the directory that this process was started in
	paths  pathmap.Map // unless Apart, it only says which files a goroutine would find in any process
)

// encodePathSettings writes home's part of the greeting.
func encodePathSettings(w *protocol.Writer) {
	w.Text(runtime.DGSetting(protocol.EnvLauncher))
	w.Text(runtime.DGSetting(protocol.EnvLocal))
	w.Text(origin)
}

// configurePaths applies what encodePathSettings has written.
func configurePaths(launcher, local, homeOrigin string) {
	Apart = launcher != runtime.DGSetting(protocol.EnvLauncher)
	for _, folder := range lite.SplitList(local) {
		paths.AddLocal(folder, homeOrigin, origin)
		HasLocalFolders = true
	}
}

// Locate is pathmap.Map.Locate for this process. The caller does not hold the lock.
func Locate(base, path string) (name, here string) {
	lock()
	defer unlock()
	return paths.Locate(base, path)
}

// IsInLocalFolder reports whether a name lies in a folder that the user has named. It needs no lock.
func IsInLocalFolder(name string) bool { return paths.IsLocal(name) }

// HoldsLocalFolder reports whether such a folder lies in a path. The caller does not hold the lock.
func HoldsLocalFolder(path string) bool {
	if !HasLocalFolders {
		return false
	}
	name, _ := Locate("", path)
	return paths.HoldsLocal(name)
}

// MeansHomesFile reports whether this process must leave a path to home.
func MeansHomesFile(path string) bool {
	if !Apart || !runtime.DGInMember() {
		return false
	}
	_, here := Locate("", path)
	return here == ""
}

// ownDirectory returns the working directory of this process, or "" if it has been removed.
func ownDirectory() string { return stringslite.TrimSuffix(string(runtime.DGDirectory()), "\x00") }

// DirectoryChanged makes the other processes follow a change of the working directory.
func DirectoryChanged() {
	if runtime.DGProcess != 0 && role.sharesSurroundings() {
		lock()
		encodeDirectory()
		unlock()
	}
}

// encodeDirectory adds the name of this process's working directory to the next commit.
func encodeDirectory() {
	name := ownDirectory()
	if Apart {
		name = paths.NameOf(name)
	}

	paths.Directory = name
	beginNote(ofDirectory).Text(name)
	endNoteToAll(&draft.output)
}

// applyDirectory follows another process into a working directory. A member that is apart cannot
// enter a directory of home's, and only remembers its name.
func applyDirectory(name string) {
	paths.Directory = name
	if !Apart {
		runtime.DGSetDirectory([]byte(name + "\x00"))
	} else if path, isOwn := paths.PathOf(name); isOwn {
		runtime.DGSetDirectory([]byte(path + "\x00"))
	}
}
