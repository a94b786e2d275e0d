package scrape

import "github.com/distgear/distgear/internal/ledger"

func (s *Scrape) addProblems(problems []ledger.Problem) {
	type series struct{ hub, kind, severity string }
	counts := map[series]int{}
	for _, p := range problems {
		severity := "critical"
		if p.Warning {
			severity = "warning"
		}
		counts[series{p.Hub, p.Kind, severity}]++
	}

	for of, n := range counts {
		s.add("distgear_hub_problems", "Problems that a hub has detected in itself.", float64(n), "hub", of.hub, "kind", of.kind, "severity", of.severity)
	}
}
