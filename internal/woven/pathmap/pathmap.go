// Package pathmap decides whose file a path means in a member of a woven program that does not share
// home's files: home's, or that of the member's own machine. It is pure, is compiled into every woven
// program, and therefore imports nothing.
//
// The name of a file is its absolute path at home, cleaned without looking at links. Every file is
// home's, but for those in local folders, which the user names, and those that describe a machine.
package pathmap

// A folder is each machine's own. A relative one lies in the directory that each process was started
// in, so its path here may differ from its name. Both are clean and absolute.
type folder struct{ name, path string }

var (
	// machineFolders describe a machine. Most are what the standard library reads for name lookup,
	// certificates and time zones.
	machineFolders = [...]string{
		"/proc", "/sys", "/dev",
		"/etc/hostname", "/etc/machine-id", "/etc/os-release",
		"/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf", "/etc/mdns.allow", "/etc/services", "/etc/protocols",
		"/etc/ssl/certs", "/etc/ssl/cert.pem", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/certs", "/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust",
		"/etc/localtime", "/etc/zoneinfo", "/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/usr/lib/locale/TZ",
	}

	// programFolders lie within those, and yet belong to the program.
	programFolders = [...]string{
		"/dev/shm", "/dev/fd", "/dev/stdin", "/dev/stdout", "/dev/stderr", "/dev/tty",
		"/proc/self/cwd", "/proc/self/root", "/proc/self/fd/0", "/proc/self/fd/1", "/proc/self/fd/2",
	}
)

// A Map is one member's view of the files. Its zero value has no local folders.
type Map struct {
	Directory string // the name of the program's working directory

	local []folder
}

// AddLocal adds a local folder. homeOrigin and origin are the directories in which home and this
// process were started.
func (m *Map) AddLocal(path, homeOrigin, origin string) {
	m.local = append(m.local, folder{name: join(homeOrigin, path), path: join(origin, path)})
}

// Locate returns the name of a path that begins in the folder named base, or if that is empty in the
// working directory. If the file is this machine's own, it also returns the path to use here.
func (m *Map) Locate(base, path string) (name, here string) {
	if base == "" {
		name = join(m.Directory, path)
	} else {
		name = join(base, path)
	}

	own, isOwn := m.ownFolderOf(name)
	if !isOwn {
		return name, ""
	}

	here = move(name, own.name, own.path)
	switch {
	case m.worksHere(base, path, own, here):
		return name, path // not cleaned, so that the kernel follows its links
	case path != "" && path[len(path)-1] == '/':
		return name, here + "/" // the slash demands a directory
	}
	return name, here
}

// worksHere reports whether a path into a folder of this machine leads, as it stands, to the file here.
func (m *Map) worksHere(base, path string, own folder, here string) bool {
	switch {
	case path == "":
		return false
	case path[0] == '/':
		return own.name == own.path
	case base != "" || !liesIn(m.Directory, own.name):
		return false
	}

	// The process follows the program's working directory only into its own folders. And a path may
	// leave the folder and come back, through directories that have other names here.
	directory, entered := m.PathOf(m.Directory)
	return entered && join(directory, path) == here
}

// PathOf returns the path here of a name, and reports whether the file is this machine's own.
func (m *Map) PathOf(name string) (path string, isOwn bool) {
	own, isOwn := m.ownFolderOf(name)
	if !isOwn {
		return "", false
	}
	return move(name, own.name, own.path), true
}

// NameOf returns the name of a clean, absolute path of this machine. It undoes PathOf.
func (m *Map) NameOf(path string) string {
	for _, local := range m.local {
		if liesIn(path, local.path) {
			return move(path, local.path, local.name)
		}
	}
	return path
}

// IsLocal reports whether a name lies in a local folder.
func (m *Map) IsLocal(name string) bool {
	for _, local := range m.local {
		if liesIn(name, local.name) {
			return true
		}
	}
	return false
}

// HoldsLocal reports whether a local folder lies in the folder of a name.
func (m *Map) HoldsLocal(name string) bool {
	for _, local := range m.local {
		if liesIn(local.name, name) {
			return true
		}
	}
	return false
}

// ownFolderOf returns the folder of this machine that a name lies in. The user's word counts first.
func (m *Map) ownFolderOf(name string) (own folder, found bool) {
	for _, local := range m.local {
		if liesIn(name, local.name) {
			return local, true
		}
	}
	for _, ofProgram := range &programFolders {
		if liesIn(name, ofProgram) {
			return folder{}, false
		}
	}
	for _, ofMachine := range &machineFolders {
		if liesIn(name, ofMachine) {
			return folder{ofMachine, ofMachine}, true
		}
	}
	return folder{}, false
}

// liesIn reports whether a name is that of a directory, or of something in it.
func liesIn(name, directory string) bool {
	n := len(directory)
	if len(name) < n || name[:n] != directory {
		return false
	}
	return len(name) == n || name[n] == '/' || directory == "/"
}

// move returns where a name that lies in one directory would lie in another.
func move(name, from, to string) string { return join(to, "./"+name[len(from):]) }

// join returns the clean, absolute form of a path that begins in a clean, absolute directory.
func join(directory, path string) string {
	joined := directory // without a slash at its end, so the root is empty
	if directory == "/" || path != "" && path[0] == '/' {
		joined = ""
	}

	for path != "" {
		var part string
		part, path = cutFirstPart(path)
		switch part {
		case "", ".":
		case "..":
			joined = withoutLastPart(joined)
		default:
			joined += "/" + part
		}
	}

	if joined == "" {
		return "/"
	}
	return joined
}

func cutFirstPart(path string) (part, rest string) {
	for i := range len(path) {
		if path[i] == '/' {
			return path[:i], path[i+1:]
		}
	}
	return path, ""
}

func withoutLastPart(path string) string {
	for i := len(path) - 1; i > 0; i-- {
		if path[i] == '/' {
			return path[:i]
		}
	}
	return ""
}
