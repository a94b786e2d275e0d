package shared

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/fault"
)

// checkProblems adds the problems that the hubs have detected in themselves. A warning becomes a note.
func (h *Health) checkProblems(ctx context.Context, s *ledger.HubStatus) {
	if s == nil {
		return
	}

	// All hubs hold the same data, so they often have the same problem. It is listed once.
	var distinct []ledger.Problem
	hubsWith := map[ledger.Problem][]string{}
	for _, p := range s.Problems {
		hub := p.Hub
		p.Hub = ""
		if hubsWith[p] == nil {
			distinct = append(distinct, p)
		}
		hubsWith[p] = append(hubsWith[p], hub)
	}

	for _, p := range distinct {
		f := Finding{
			Code:   problemCode(p.Kind),
			What:   strings.Join(slices.Compact(hubsWith[p]), ", ") + ": " + p.Text,
			Do:     cmp.Or(p.Remedy, "read the hub's log"),
			Detail: fault.Quotable(ctx, p.Detail),
		}
		if p.Warning {
			h.Notes = append(h.Notes, f)
		} else {
			h.Findings = append(h.Findings, f)
		}
	}
}

// problemCode returns the code of the finding for a kind of problem.
func problemCode(kind string) string {
	if kind == "memory" { // that code means that the ledger has no directory
		return "low-memory"
	}
	return kind
}
