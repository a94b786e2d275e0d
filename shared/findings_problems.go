package shared

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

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
	h.checkNodeCertificates(s)
}

// checkNodeCertificates adds the certificates of nodes and gateways that are due for renewal.
func (h *Health) checkNodeCertificates(s *ledger.HubStatus) {
	now := time.Unix(0, s.Time)
	nodes, more := s.NodesWithDueCertificates()
	for _, n := range nodes {
		add := h.addNote
		if n.Certificate.Urgent(now) {
			add = h.addFinding
		}
		text, remedy := n.Certificate.Describe(now)
		add("certificate", "node "+n.Name+": "+text, remedy)
	}

	if more > 0 {
		h.addNote("certificate", fmt.Sprintf("the TLS certificates of %d more nodes are due for renewal", more), "renew them too")
	}
}

// problemCode returns the code of the finding for a kind of problem.
func problemCode(kind string) string {
	if kind == "memory" { // that code means that the ledger has no directory
		return "low-memory"
	}
	return kind
}
