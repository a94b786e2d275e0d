package gateway

import (
	"context"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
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

// checkStates adds what the hub finds wrong with the states of copies.
func (b nodeBackend) checkStates(ctx context.Context, h *shared.Health) {
	if h.Alone {
		return
	}

	answer, err := nodeapi.Of(b.node).Inspect(ctx, ledger.Query{What: ledger.StateHealth})
	if err != nil {
		h.Notes = append(h.Notes, shared.Finding{Code: "suspect", What: "the states of copies were not checked: " + err.Error(), Do: "ask again"})
	}
	if answer.States == nil {
		return
	}

	for _, f := range answer.States.Findings {
		h.Findings = append(h.Findings, shared.Finding{Code: f.Code, What: f.What, Do: f.Do})
	}
	for _, f := range answer.States.Notes {
		h.Notes = append(h.Notes, shared.Finding{Code: f.Code, What: f.What, Do: f.Do})
	}
	if answer.States.More {
		h.Notes = append(h.Notes, shared.Finding{
			Code: "suspect", What: "further findings or notes about states were left out", Do: "fix these first; `distgear state list` lists all states",
		})
	}
}
