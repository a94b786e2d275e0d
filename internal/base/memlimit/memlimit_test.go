package memlimit

import (
	"testing"
	"testing/fstest"
)

func TestRead(t *testing.T) {
	for _, c := range []struct {
		groups, file, limit string
		want                int64
	}{
		{"0::/\n", "memory.max", "max\n", 8192},
		{"0::/\n", "memory.max", "9000\n", 8192},
		{"0::/a/b\n", "a/memory.max", "5000\n", 5000},
		{"0::/a/b\n", "c/memory.max", "5000\n", 8192},
		{"5:cpu:/\n4:memory:/docker/1\n", "memory/memory.limit_in_bytes", "4000\n", 4000},
	} {
		got := Read(fstest.MapFS{
			"proc/meminfo":            {Data: []byte("MemTotal:     8 kB\nMemFree:   1 kB\n")},
			"proc/self/cgroup":        {Data: []byte(c.groups)},
			"sys/fs/cgroup/" + c.file: {Data: []byte(c.limit)},
		})
		if got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestCapacity(t *testing.T) {
	for limits, want := range map[string]int64{
		"": 8192,
		"Max data size   unlimited   unlimited   bytes\nMax address space   9000   9000   bytes\n": 8192,
		"Max data size   5000   unlimited   bytes\nMax address space   6000   6000   bytes\n":      5000,
		"Max stack size   10   10   bytes\nMax address space   6000   7000   bytes\n":              6000,
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 8 kB\n")}, "proc/7/limits": {Data: []byte(limits)}}
		if got := Capacity(root, 7); got != want {
			t.Errorf("%q: got %d, want %d", limits, got, want)
		}
	}
}

func TestKills(t *testing.T) {
	for groups, want := range map[string]int64{"0::/a\n": 2, "4:memory:/a\n0::/\n": 3, "0::/b\n": 9} {
		got := Kills(fstest.MapFS{
			"proc/self/cgroup":                          {Data: []byte(groups)},
			"proc/vmstat":                               {Data: []byte("pgfault 1\noom_kill 9\n")},
			"sys/fs/cgroup/a/memory.events":             {Data: []byte("oom 7\noom_kill 2\n")},
			"sys/fs/cgroup/memory/a/memory.oom_control": {Data: []byte("oom_kill_disable 0\noom_kill 3\n")},
		})
		if got != want {
			t.Errorf("%q: got %d, want %d", groups, got, want)
		}
	}
}
