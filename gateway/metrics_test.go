package gateway

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/shared"
)

func TestMetrics_Format(t *testing.T) {
	text := string(memoryMetrics([]shared.ObjectInfo{
		{Name: "a\"\\\n", Kind: "map", OnDisk: 12 << 30, DiskReads: 3},
		{Name: "distgear.program/a/b", Kind: "program", Program: &shared.ProgramInfo{LastCollection: time.Second / 4}},
		{Name: "small", Kind: "map", InMemory: 5},
		{Name: "z", Kind: "map", OnDisk: 1},
	}))

	for _, want := range []string{`
# TYPE distgear_map_disk_bytes gauge
distgear_map_disk_bytes{map="a\"\\\n"} 12884901888
distgear_map_disk_bytes{map="z"} 1
`, `
# TYPE distgear_map_faults_total counter
`, `
distgear_program_last_collection_seconds{program="a/b"} 0.25
`} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want once:%s\ngot:\n%s", want, text)
		}
	}
}

func TestMetrics_Route(t *testing.T) {
	if a := do(t, newHandler(nodeBackend{joined(t)}, Config{}, nil), "GET", "/metrics", ""); a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
	do(t, serve(&fake{}, Config{}), "GET", "/metrics", "").problem(t, 503, "unavailable", "never ran")
	do(t, serve(&fake{}, Config{Token: "t"}), "GET", "/metrics", "").problem(t, 401, "unauthorized", "never ran")
}
