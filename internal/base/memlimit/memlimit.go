// Package memlimit finds out how much memory Linux allows this process.
//
//	bytes := memlimit.Read(os.DirFS("/"))
//
// A file that is missing or malformed sets no limit, so the result on other systems is zero.
package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Read returns the least of the machine's memory and the limits of this process's control
// group and its ancestors, in bytes. Zero means unknown. root is the root of the file system.
func Read(root fs.FS) int64 {
	read := func(elements ...string) string {
		data, _ := fs.ReadFile(root, path.Join(elements...))
		return string(data)
	}
	var limits []int64
	add := func(number string, unit int64) {
		if n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64); err == nil && n > 0 {
			limits = append(limits, n*unit)
		}
	}

	_, total, _ := strings.Cut(read("proc/meminfo"), "MemTotal:")
	total, _, _ = strings.Cut(total, "kB")
	add(total, 1024)

	for line := range strings.Lines(read("proc/self/cgroup")) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(line, ":")
		for group, below := path.Join("/", group), ""; group != below; group, below = path.Dir(group), group {
			if controllers == "" {
				add(read("sys/fs/cgroup", group, "memory.max"), 1)
				add(read("sys/fs/cgroup", group, "memory.high"), 1)
			} else if slices.Contains(strings.Split(controllers, ","), "memory") {
				add(read("sys/fs/cgroup/memory", group, "memory.limit_in_bytes"), 1)
			}
		}
	}

	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// Capacity is Read for a process in the same control group, and also counts its Rlimit.
func Capacity(root fs.FS, pid int) int64 {
	ofGroup, ofProcess := Read(root), Rlimit(root, pid)
	if ofGroup == 0 || ofProcess == 0 {
		return max(ofGroup, ofProcess)
	}
	return min(ofGroup, ofProcess)
}

// Rlimit returns the lesser of a process's limits on data and address space, in bytes, or zero if it has neither.
func Rlimit(root fs.FS, pid int) (least int64) {
	for _, name := range []string{"Max data size", "Max address space"} {
		if limit, ok := readNumber(root, path.Join("proc", strconv.Itoa(pid), "limits"), name); ok && (least == 0 || limit < least) {
			least = limit
		}
	}
	return least
}

// Kills returns how many processes the kernel has killed for lack of memory: in this process's control group if that
// keeps a count, and otherwise on the whole machine.
func Kills(root fs.FS) int64 {
	var files []string
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		if controllers, group, _ := strings.Cut(line, ":"); controllers == "" {
			files = append(files, path.Join("sys/fs/cgroup", group, "memory.events"))
		} else if slices.Contains(strings.Split(controllers, ","), "memory") {
			files = append(files, path.Join("sys/fs/cgroup/memory", group, "memory.oom_control"))
		}
	}

	for _, file := range append(files, "proc/vmstat") {
		if kills, ok := readNumber(root, file, "oom_kill"); ok {
			return kills
		}
	}
	return 0
}

// readNumber returns the number that follows a name at the start of a line.
func readNumber(root fs.FS, file, name string) (number int64, ok bool) {
	data, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(data)) {
		if rest, found := strings.CutPrefix(line, name+" "); found {
			digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			number, err := strconv.ParseInt(digits, 10, 64)
			return number, err == nil
		}
	}
	return 0, false
}
