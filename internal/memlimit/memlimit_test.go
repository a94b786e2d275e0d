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
