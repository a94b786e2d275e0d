package scrape

import (
	"context"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
)

var sampleProblems = []ledger.Problem{
	{Hub: "h1", Kind: "damage", Text: "one file"},
	{Hub: "h1", Kind: "damage", Text: "another file"},
	{Hub: "h2", Kind: "memory", Warning: true},
}

func TestScrape_ProblemsOfHubs(t *testing.T) {
	var s Scrape
	s.AddCluster(t.Context(), func(context.Context, ledger.Query) (ledger.Inspection, error) {
		return ledger.Inspection{Hub: &ledger.HubStatus{Problems: sampleProblems}}, nil
	}, nil)

	expectLines(t, &s, `
distgear_hub_problems{hub="h1",kind="damage",severity="critical"} 2
distgear_hub_problems{hub="h2",kind="memory",severity="warning"} 1`)
}
