package member

// This file says whose file a path means, and gives all processes one working directory.
//
// The members that home's launcher has started see what home sees, and use paths themselves. Any
// other member is apart, even on home's machine: it may have other mounts or another user. It sends
// its system calls to home, but for paths in local folders and those that describe its machine.
//
// The name of a file is its absolute path at home, cleaned without looking at links.

import (
	"internal/bytealg"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
)

// Apart is set in a member that does not share home's files, before it runs any goroutine.
var Apart bool

// A localFolder is each machine's own. A relative one lies in the directory that each process was
// started in, so its path here may differ from its name.
type localFolder struct{ name, path string }

var paths struct {
	origin    string // the directory that this process was started in
	directory string // if Apart, the name of the working directory
	local     []localFolder
}

var (
	// machineFolders describe a machine. Most are what the standard library reads for name lookup,
	// certificates and time zones.
	machineFolders = []string{
		"/proc", "/sys", "/dev",
		"/etc/hostname", "/etc/machine-id", "/etc/os-release",
		"/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf", "/etc/mdns.allow", "/etc/services", "/etc/protocols",
		"/etc/ssl/certs", "/etc/ssl/cert.pem", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/certs", "/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust",
		"/etc/localtime", "/etc/zoneinfo", "/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/usr/lib/locale/TZ",
	}

	// programFolders lie within those, and yet belong to the program.
	programFolders = []string{
		"/dev/shm", "/dev/fd", "/dev/stdin", "/dev/stdout", "/dev/stderr", "/dev/tty",
		"/proc/self/cwd", "/proc/self/root", "/proc/self/fd/0", "/proc/self/fd/1", "/proc/self/fd/2",
	}
)

// encodePathSettings writes home's part of the snapshot.
func encodePathSettings(w *protocol.Writer) {
	w.Text(runtime.DGSetting(protocol.EnvLauncher))
	w.Text(runtime.DGSetting(protocol.EnvLocal))
	w.Text(paths.origin)
}

func configurePaths(launcher, local, homeOrigin string) {
	Apart = launcher != runtime.DGSetting(protocol.EnvLauncher)
	for _, folder := range splitList(local) {
		paths.local = append(paths.local, localFolder{joinPath(homeOrigin, folder), joinPath(paths.origin, folder)})
	}
}

// Locate returns the name of a path that begins in the folder base, or if that is empty in the
// working directory. If the file is this machine's own, it also returns the path to use here.
func Locate(base, path string) (name, here string) {
	lock()
	defer unlock()

	absolute := stringslite.HasPrefix(path, "/")
	if base == "" {
		name = joinPath(paths.directory, path)
	} else {
		name = joinPath(base, path)
	}

	folder, isOwn := ownFolderOf(name)
	switch {
	case !isOwn:
		return name, ""
	case path != "" && (absolute && folder.name == folder.path || !absolute && base == "" && liesIn(paths.directory, folder.name)):
		return name, path
	case stringslite.HasSuffix(path, "/"):
		return name, movePath(name, folder.name, folder.path) + "/"
	}
	return name, movePath(name, folder.name, folder.path)
}

// MeansHomesFile reports whether this process must leave a path to home.
func MeansHomesFile(path string) bool {
	if !Apart || !runtime.DGInMember() {
		return false
	}
	_, here := Locate("", path)
	return here == ""
}

func ownFolderOf(name string) (folder localFolder, found bool) {
	for _, folder := range paths.local {
		if liesIn(name, folder.name) {
			return folder, true
		}
	}
	for _, folder := range programFolders {
		if liesIn(name, folder) {
			return localFolder{}, false
		}
	}
	for _, folder := range machineFolders {
		if liesIn(name, folder) {
			return localFolder{folder, folder}, true
		}
	}
	return localFolder{}, false
}

// liesIn reports whether a name is that of a folder, or of something in it.
func liesIn(name, folder string) bool {
	rest, ok := stringslite.CutPrefix(name, folder)
	return ok && (rest == "" || rest[0] == '/' || folder == "/")
}

// movePath returns where a name that lies in one folder would lie in another.
func movePath(name, from, to string) string { return joinPath(to, "./"+name[len(from):]) }

// joinPath returns the clean, absolute form of a path that begins in a clean, absolute folder.
func joinPath(folder, path string) string {
	if folder == "/" || stringslite.HasPrefix(path, "/") {
		folder = ""
	}
	for path != "" {
		var part string
		switch part, path, _ = stringslite.Cut(path, "/"); part {
		case "", ".":
		case "..":
			folder = folder[:max(bytealg.LastIndexByteString(folder, '/'), 0)]
		default:
			folder += "/" + part
		}
	}

	if folder == "" {
		return "/"
	}
	return folder
}

// ownDirectory returns the working directory of this process, or "" if it has been removed.
func ownDirectory() string { return stringslite.TrimSuffix(string(runtime.DGDirectory()), "\x00") }

// DirectoryChanged makes the other processes follow a change of the working directory.
func DirectoryChanged() {
	if runtime.DGProcess != 0 {
		lock()
		encodeDirectory()
		unlock()
	}
}

func encodeDirectory() {
	name := ownDirectory()
	for _, folder := range paths.local {
		if Apart && liesIn(name, folder.path) {
			name = movePath(name, folder.path, folder.name)
			break
		}
	}

	paths.directory = name
	draft.output.Byte(recordDirectory)
	draft.output.Text(name)
}

func applyDirectory(name string) {
	paths.directory = name
	if folder, isOwn := ownFolderOf(name); !Apart {
		runtime.DGSetDirectory([]byte(name + "\x00"))
	} else if isOwn {
		runtime.DGSetDirectory([]byte(movePath(name, folder.name, folder.path) + "\x00"))
	}
}
