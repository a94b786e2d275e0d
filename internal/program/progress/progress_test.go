package progress

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
)

// Later releases must go on reading this.
const stored = `{"pools": [
	{"name": "the function literal in a.org/b/c.Run", "place": "c.go:7", "unit": "tasks", "done": 1500, "per_second": 12.4, "left": 4500, "final": true},
	{"name": "main.f", "place": "m.go:9", "unit": "goroutines", "done": 1, "per_second": 0.1, "left": 8}],
	"machines": [{"name": "lion", "processes": 1, "processors": 8, "cpu": 6}, {"name": "tiger"}]}`

func TestSnapshot_InWords(t *testing.T) {
	var s Snapshot
	if s.Summary() != "" || s.Lines(80) != nil {
		t.Error("an empty snapshot has text")
	}
	if err := json.Unmarshal([]byte(stored), &s); err != nil {
		t.Fatal(err)
	}

	want := []string{
		"c.go:7 c.Run  [###---------] 25%  1,500 tasks done, 12/s, 4,500 left, about 6 min",
		"m.go:9 main.f  1 goroutine done, 6.0/min, at least 8 left",
		"CPU  lion 75% of 8 | tiger gone",
	}
	if got := s.Lines(0); !slices.Equal(got, want) || s.Summary() != "1,500 done, 4,500 left" {
		t.Errorf("got %q and %q", got, s.Summary())
	}
	if got := s.Lines(50)[0]; got != "c.go:7  1,500 tasks done, 12/s, 4,500 left" {
		t.Errorf("in 50 columns: %q", got)
	}

	s = Snapshot{Machines: append(slices.Repeat(s.Machines, 9), status.Machine{Name: "sloth", Processes: 1, Processors: 8, CPU: 2})}
	if got := s.Lines(80); !slices.Equal(got, []string{"CPU  10 machines 70% of 80 | 9 gone", "     least busy: sloth 25% of 8"}) {
		t.Errorf("many machines: %q", got)
	}
}

func TestSnapshot_TextStaysText(t *testing.T) {
	const text = "a\x1b[2J\n\u009b\u202e世界"
	s := Snapshot{Pools: []status.Pool{{Name: text, Place: text, Unit: text}}, Machines: []status.Machine{{Name: text}}}
	for width := 1; width < 80; width++ {
		for _, line := range s.Lines(width) {
			if strings.ContainsAny(line, "\x1b\n\u009b\u202e") || columns(line) > width {
				t.Fatalf("in %d columns: %q", width, line)
			}
		}
	}
}
