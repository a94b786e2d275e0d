package launch

// This file tells the user of a copy's embedded databases, whose files are no part of the state.
//
// The launcher looks at the copy's descriptors from outside. Hooks in package syscall would miss a database in C, and
// a list of libraries would miss the next one.

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// findingOfDatabases is the code under which `distgear check` reports the same.
const findingOfDatabases = "embedded-database"

// warnOfDatabases names each embedded database of a process once, until ctx ends. Most servers open theirs at the
// start, so it looks ever more rarely: a look takes a system call for each socket.
func warnOfDatabases(ctx context.Context, w io.Writer, name string, pid int) {
	const firstPause, longestPause = 250 * time.Millisecond, 4 * time.Minute

	named := map[string]bool{}
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}

		for _, path := range openDatabases(pid) {
			if !named[path] {
				named[path] = true
				_, _ = fmt.Fprintf(w, "distgear: %s uses %s as an embedded database does. That is not part of the state, "+
					"so each copy has its own unless all use the same files; if this is intended, add %s to accept: in distgear.yaml\n", name, path, findingOfDatabases)
			}
		}
	}
}

// acceptsDatabases reports whether the settings accept that finding, for any database.
func (s Sharing) acceptsDatabases() bool {
	return slices.ContainsFunc(s.Accept, func(entry string) bool {
		code, _, _ := strings.Cut(entry, ":")
		return code == findingOfDatabases
	})
}

// openDatabases returns the paths of the databases that a process has open. It leaves out what it cannot read.
func openDatabases(pid int) (paths []string) {
	process := filepath.Join("/proc", strconv.Itoa(pid))
	descriptors, _ := os.ReadDir(filepath.Join(process, "fd"))
	for _, descriptor := range descriptors {
		link := filepath.Join(process, "fd", descriptor.Name())
		path, _ := os.Readlink(link)
		if !filepath.IsAbs(path) || strings.HasSuffix(path, " (deleted)") { // a socket or pipe; a temporary file
			continue
		}
		if isInherited(descriptor.Name(), path) {
			continue
		}

		details, _ := os.ReadFile(filepath.Join(process, "fdinfo", descriptor.Name()))
		if isDatabase(link, details) {
			paths = append(paths, strings.TrimSuffix(path, "-shm")) // SQLite has its locks in that file
		}
	}
	return paths
}

// isInherited reports whether the launcher passes this descriptor on to its children. A copy has not opened such a
// file: it is, for example, the lock of a flock command that started the launcher.
func isInherited(descriptor, path string) bool {
	if own, _ := os.Readlink(filepath.Join("/proc/self/fd", descriptor)); own != path {
		return false
	}

	details, _ := os.ReadFile(filepath.Join("/proc/self/fdinfo", descriptor))
	return openFlags(details)&syscall.O_CLOEXEC == 0
}

// These match lines of a file in /proc/PID/fdinfo.
var (
	lineOfFlags = regexp.MustCompile(`(?m)^flags:\s+([0-7]+)$`)
	lineOfLock  = regexp.MustCompile(`(?m)^lock:.* (READ|WRITE) `)
)

// openFlags returns the flags of a descriptor, given its file in /proc/PID/fdinfo.
func openFlags(details []byte) (flags int64) {
	if line := lineOfFlags.FindSubmatch(details); line != nil {
		flags, _ = strconv.ParseInt(string(line[1]), 8, 64)
	}
	return flags
}

// isDatabase reports whether a descriptor has a lock under which the process may write. Embedded databases keep other
// processes out with one. Only SQLite gives its locks back between transactions, and is known by its first bytes.
func isDatabase(link string, details []byte) bool {
	const headerOfSQLite = "SQLite format 3\x00"

	mayWrite := openFlags(details)&syscall.O_ACCMODE == syscall.O_RDWR
	if lock := lineOfLock.FindSubmatch(details); lock != nil {
		return mayWrite || string(lock[1]) == "WRITE"
	}

	if info, err := os.Stat(link); !mayWrite || err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.OpenFile(link, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // by now it may be anything
	if err != nil {
		return false
	}
	defer file.Close() //nolint:errcheck // only read

	var header [len(headerOfSQLite)]byte
	_, err = file.ReadAt(header[:], 0)
	return err == nil && string(header[:]) == headerOfSQLite
}
