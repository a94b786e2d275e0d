package memlimit

import (
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// A Group is a control group of version 2 with memory.oom.group. When its memory runs out, the kernel kills all of its
// processes at once.
type Group struct {
	root fs.FS
	dir  string
}

// KilledTogether returns the control group of this process, or nil unless that has memory.oom.group.
func KilledTogether(root fs.FS) *Group {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			if g := (&Group{root, path.Join("sys/fs/cgroup", name)}); g.read("memory.oom.group") == "1" {
				return g
			}
		}
	}
	return nil
}

func (g *Group) read(file string) string {
	data, _ := fs.ReadFile(g.root, path.Join(g.dir, file))
	return strings.TrimSpace(string(data))
}

// Room returns the group's limit, and how much of it is free or can be reclaimed, in bytes. It errs towards more room.
// Both are zero if the group has no limit, or may swap and so outlive its limit.
func (g *Group) Room() (room, limit int64) {
	limit, err := strconv.ParseInt(g.read("memory.max"), 10, 64)
	if err != nil {
		return 0, 0
	}
	if g.read("memory.swap.max") != "0" {
		if swap, _ := readNumber(g.root, "proc/meminfo", "SwapTotal:"); swap > 0 {
			return 0, 0
		}
	}

	stat := map[string]int64{}
	for line := range strings.Lines(g.read("memory.stat")) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		stat[name], _ = strconv.ParseInt(number, 10, 64)
	}

	// The figures of memory.stat lag behind memory.current, so subtracting the cache from that would take a growing
	// cache for a shortage. Unlike "anon", the lists include shared memory, and leave out what has been freed lazily.
	pages := stat["active_anon"] + stat["inactive_anon"] + stat["unevictable"]
	kernel := max(stat["kernel"]-stat["slab_reclaimable"], stat["kernel_stack"]+stat["pagetables"]+stat["slab_unreclaimable"]) // "kernel" is from Linux 5.18
	return max(limit-pages-kernel-stat["sock"], 0), limit
}

// Largest returns the ID of the group's process with the most resident memory, or zero.
func (g *Group) Largest() (pid int) {
	var most int64
	for id := range strings.FieldsSeq(g.read("cgroup.procs")) {
		statm, _ := fs.ReadFile(g.root, path.Join("proc", id, "statm"))
		if sizes := strings.Fields(string(statm)); len(sizes) > 1 {
			if resident, _ := strconv.ParseInt(sizes[1], 10, 64); resident > most {
				most = resident
				pid, _ = strconv.Atoi(id)
			}
		}
	}
	return pid
}
