package shared

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/fault"
)

func TestHealth_Problems(t *testing.T) {
	status := &ledger.HubStatus{Problems: []ledger.Problem{
		{Hub: "h1", Kind: "quarantine", Text: "a map is frozen", Remedy: "lift it", Detail: "panic: secret"},
		{Hub: "h2", Kind: "memory", Text: "nearly full", Warning: true},
		{Hub: "h2", Kind: "quarantine", Text: "a map is frozen", Remedy: "lift it", Detail: "panic: secret"},
	}}

	var h Health
	h.checkProblems(t.Context(), status)
	if want := []Finding{{"quarantine", "h1, h2: a map is frozen", "lift it", "panic: secret"}}; !slices.Equal(h.Findings, want) {
		t.Errorf("findings: %q, want %q", h.Findings, want)
	}
	if want := []Finding{{"low-memory", "h2: nearly full", "read the hub's log", ""}}; !slices.Equal(h.Notes, want) {
		t.Errorf("notes: %q, want %q", h.Notes, want)
	}

	var ofObserver Health
	ofObserver.checkProblems(fault.Withholding(t.Context()), status)
	if got := ofObserver.Findings[0].Detail; got != fault.Withheld {
		t.Errorf("an observer gets the detail %q", got)
	}
}
