package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestRunsShow_NeedsAndUntaken(t *testing.T) {
	const answer = `{"id": "r", "event": "order", "state": "stuck", "needs": ["pay zone=a"],
		"plans": [{"name": "1", "steps": [{"name": "book", "state": "stuck", "error": "no"}]}],
		"untaken": [{"name": "stop\u001b[2J\nnow", "value": {"why": "a\u001bb"}}, {"name": "empty"}],
		"journal": {"entries": [
			{"what": "omitted", "step": "book", "text": "9 failed attempts are not kept"},
			{"what": "signal not taken", "name": "stop\u001b[2J\nnow", "text": "7"}]}}`

	var rec runWithJournal
	if err := new(app).decode(json.RawMessage(answer), &rec); err != nil {
		t.Fatal(err)
	}
	text := rec.describe(func(text, _ string) string { return text })

	for _, want := range []string{
		"\nwaits   for a worker of pay zone=a",
		"it is tried again slowly, unless its failure is permanent",
		`[2J; now: {"why": "a\u001bb"}`,
		"\nuntaken signal empty\n",
		"book  omitted: 9 failed attempts are not kept",
		"did not take the signal stop",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("lacks %q", want)
		}
	}
	if t.Failed() || strings.Contains(text, "\x1b") || strings.Contains(text, "\nnow") {
		t.Errorf("%s", text)
	}
}
