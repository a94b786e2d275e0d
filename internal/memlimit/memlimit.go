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
