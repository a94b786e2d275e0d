package memlimit

import (
	"testing"
	"testing/fstest"
)

func TestGroup_Room(t *testing.T) {
	for name, c := range map[string]struct {
		limit, swap, stat string
		want              int64 // -1 means unknown
	}{
		"the cache is room":        {"1000", "0", "active_anon 100\ninactive_anon 200\nactive_file 300\ninactive_file 400\n", 700},
		"lazily freed memory too":  {"1000", "0", "anon 900\nactive_anon 100\ninactive_file 800\n", 900},
		"locked memory, sockets":   {"1000", "0", "unevictable 100\nsock 10\n", 890},
		"the kernel's memory":      {"1000", "0", "kernel 100\nslab_reclaimable 60\npagetables 30\n", 960},
		"that of an older kernel":  {"1000", "0", "slab_reclaimable 60\npagetables 30\nkernel_stack 2\nslab_unreclaimable 3\n", 965},
		"no figures":               {"1000", "0", "", 1000},
		"no limit":                 {"max", "0", "active_anon 100\n", -1},
		"a group that may swap on": {"1000", "max", "active_anon 1000\n", -1},
	} {
		room, limit := KilledTogether(fstest.MapFS{
			"proc/self/cgroup":                 {Data: []byte("0::/a\n")},
			"proc/meminfo":                     {Data: []byte("SwapTotal:    8 kB\n")},
			"sys/fs/cgroup/a/memory.oom.group": {Data: []byte("1\n")},
			"sys/fs/cgroup/a/memory.max":       {Data: []byte(c.limit + "\n")},
			"sys/fs/cgroup/a/memory.swap.max":  {Data: []byte(c.swap + "\n")},
			"sys/fs/cgroup/a/memory.stat":      {Data: []byte(c.stat)},
		}).Room()
		if limit == 0 {
			room = -1
		}
		if room != c.want {
			t.Errorf("%s: got %d, want %d", name, room, c.want)
		}
	}
}
