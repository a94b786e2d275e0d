package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/distgear/distgear/record"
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
		"it is retried with backoff, unless its failure is permanent",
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

func TestRunsShow_AdvisesOnlyWhatHelpsAParkedRun(t *testing.T) {
	for _, c := range []struct {
		id, reason  string
		adopt, fork bool
	}{
		{"r", `plan "1" has another shape than the journal of run r says`, true, true},
		{"r/1/pay/do", `plan "1" has another shape than the journal of run r/1/pay/do says`, true, false},
		{"r", `the journal of run r has a plan "2", and this handler returned without coming to it`, false, true},
		{"r", "the input does not fit its type main.Order", false, true},
		{"r", "the signal paid does not fit its type main.Payment", true, true},
	} {
		text := describeWaits(record.Run{ID: record.RunID(c.id), State: record.Parked, Error: c.reason})
		if strings.Contains(text, "runs adopt") != c.adopt || strings.Contains(text, "runs fork") != c.fork || !strings.Contains(text, "unless the event has Rollback") {
			t.Errorf("run %s:%s", c.id, text)
		}
	}
}
