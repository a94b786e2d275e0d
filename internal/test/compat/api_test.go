package compat

import (
	"os"
	"strings"
	"testing"
)

// widened has the lines of a frozen list that read differently today and still take every program that compiled:
// a function that takes more options at its end, a type that has become an alias of itself elsewhere, a name of an internal package. Each has its present
// form.
var widened = map[string]string{
	"pkg distgear, func (n *Node) Room() *room.Room":                      "pkg distgear, func (n *Node) Room() *nodeapi.Node",
	"pkg hub, func (h *Hub) Server() *engine.Server":                      "pkg hub, func (h *Hub) Server() *broker.Server",
	"pkg shared, const BrokenAbandoned BrokenReason = barriers.Abandoned": "pkg shared, const BrokenAbandoned BrokenReason = machine.Abandoned",
	"pkg shared, const BrokenFailed BrokenReason = barriers.Failed":       "pkg shared, const BrokenFailed BrokenReason = machine.Failed",
	"pkg shared, const BrokenLost BrokenReason = barriers.Lost":           "pkg shared, const BrokenLost BrokenReason = machine.Lost",
	"pkg shared, const BrokenReset BrokenReason = barriers.WasReset":      "pkg shared, const BrokenReset BrokenReason = machine.WasReset",
}

// TestAPI finds everything that the public packages had at the first kept state in the present list.
// (internal/test/deps compares that list, api.txt, with the code.)
func TestAPI(t *testing.T) {
	present := map[string]bool{}
	for _, line := range lines(t, "../../../api.txt") {
		present[line] = true
	}
	for _, line := range lines(t, "testdata/api-1.txt") {
		if strings.HasPrefix(line, "pkg distgear, const Version = ") { // what a release changes
			continue
		}
		now := line
		if w, ok := widened[line]; ok {
			now = w
		}
		if !present[now] {
			t.Errorf("programs that use this no longer compile: %s", line)
		}
	}
}

func lines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			all = append(all, line)
		}
	}
	return all
}
