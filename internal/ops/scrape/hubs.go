package scrape

import (
	"cmp"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/certs"
)

// addHubs adds what each hub has reported of itself, and the certificates of nodes that are due for renewal.
func (s *Scrape) addHubs(status *ledger.HubStatus) {
	problems := slices.Clone(status.Problems)
	for _, p := range status.Directories {
		problems = append(problems, ledger.Problem{Hub: cmp.Or(p.Hub, status.Name), Kind: "directory"})
	}
	s.addProblems(problems)

	for _, hub := range status.Supplies {
		s.addSupplies(hub)
	}

	for _, b := range status.Backups {
		s.add("distgear_backup_age_seconds", "Time since the last moment that a continuous backup can restore, or since it began if there is none.",
			b.Age.Seconds(), "backup", b.Name)
	}

	nodes, _ := status.NodesWithDueCertificates()
	for _, n := range nodes {
		v := *n.Certificate
		s.add("distgear_node_certificate_due_timestamp_seconds", "When a certificate of a node or its gateway expires. Absent until it is due for renewal.",
			float64(v.NotAfter.Unix()), "node", n.Name, "of", subjectOf(v), "severity", severityOf(!v.Urgent(time.Unix(0, status.Time))))
	}
}

func (s *Scrape) addSupplies(hub ledger.Supplies) {
	if hub.MemoryLimit > 0 {
		s.add("distgear_hub_memory_used_bytes", "Memory that a hub compares with its limit.", float64(hub.MemoryUsed), "hub", hub.Hub)
		s.add("distgear_hub_memory_limit_bytes", "Memory that a hub's process may use.", float64(hub.MemoryLimit), "hub", hub.Hub)
	}
	if hub.Disk != nil {
		s.add("distgear_hub_disk_used_bytes", "Size of the files in a hub's directory.", float64(hub.Disk.Used), "hub", hub.Hub)
		s.add("distgear_hub_disk_free_bytes", "Free space on the disk of a hub's directory.", float64(hub.Disk.Free), "hub", hub.Hub)
	}
	for _, v := range hub.Certificates {
		s.add("distgear_hub_certificate_expiry_timestamp_seconds", "When the certificate of a hub, or of its authority, expires.",
			float64(v.NotAfter.Unix()), "hub", hub.Hub, "of", subjectOf(v))
	}
}

func subjectOf(v certs.Validity) string {
	if v.Authority {
		return "authority"
	}
	return "own"
}

func severityOf(warning bool) string {
	if warning {
		return "warning"
	}
	return "critical"
}

func (s *Scrape) addProblems(problems []ledger.Problem) {
	type series struct{ hub, kind, severity string }
	counts := map[series]int{}
	for _, p := range problems {
		counts[series{p.Hub, p.Kind, severityOf(p.Warning)}]++
	}

	for of, n := range counts {
		s.add("distgear_hub_problems", "Problems that a hub has detected in itself.", float64(n), "hub", of.hub, "kind", of.kind, "severity", of.severity)
	}
}
