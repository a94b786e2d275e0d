package gateway

import (
	"context"

	"github.com/distgear/distgear/internal/programhub/status"
	"github.com/distgear/distgear/shared"
)

// maxCheckedStates is the length of the hub's longest list.
const maxCheckedStates = 1000

// findParkedWork returns no findings if the hub does not answer, which only makes a doctor's report shorter.
func (b nodeBackend) findParkedWork(ctx context.Context) (findings []shared.Finding) {
	answer, err := b.askAboutState(ctx, status.StateRequest{Verb: status.ListStates, Limit: maxCheckedStates})
	if err != nil || answer.List == nil {
		return nil
	}

	for _, s := range answer.List.States {
		if s.Parked != nil {
			findings = append(findings, shared.Finding{Code: "parked", What: s.Parked.Describe(s.Name), Do: s.Parked.Advice()})
		}
	}
	return findings
}
