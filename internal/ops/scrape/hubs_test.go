package scrape

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/certs"
)

// troubledHubs returns a status with all series of hubs.
func troubledHubs() *ledger.HubStatus {
	ending := certs.Validity{NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1000, 0)}
	return &ledger.HubStatus{
		Time: time.Unix(950, 0).UnixNano(),
		Problems: []ledger.Problem{
			{Hub: "h1", Kind: "damage", Text: "one file"},
			{Hub: "h1", Kind: "damage", Text: "another file"},
			{Hub: "h2", Kind: "memory", Warning: true},
			{Hub: "h2", Kind: "backup"},
		},
		Directories: []ledger.DirectoryProblem{{Hub: "h3"}},
		Supplies: []ledger.Supplies{
			{Hub: "h1", MemoryUsed: 1, MemoryLimit: 2, Disk: &ledger.DiskUse{Used: 3, Free: 4}, Certificates: []certs.Validity{ending}},
			{Hub: "h2", Certificates: []certs.Validity{{Authority: true, NotAfter: time.Unix(5000, 0)}}},
		},
		Backups: []ledger.BackupStatus{{Name: "s3://b", Age: 90 * time.Second}},
		Nodes:   []ledger.NodeStatus{{Name: "h1", State: "alive", Certificate: &ending}, {Name: "app", State: "alive", Certificate: &ending}},
	}
}

func TestScrape_Hubs(t *testing.T) {
	var s Scrape
	s.AddCluster(t.Context(), func(context.Context, ledger.Query) (ledger.Inspection, error) {
		return ledger.Inspection{Hub: troubledHubs()}, nil
	}, nil)

	expectLines(t, &s, `
distgear_hub_problems{hub="h1",kind="damage",severity="critical"} 2
distgear_hub_problems{hub="h2",kind="memory",severity="warning"} 1
distgear_hub_problems{hub="h3",kind="directory",severity="critical"} 1
distgear_hub_memory_used_bytes{hub="h1"} 1
distgear_hub_memory_limit_bytes{hub="h1"} 2
distgear_hub_disk_used_bytes{hub="h1"} 3
distgear_backup_age_seconds{backup="s3://b"} 90
distgear_hub_disk_free_bytes{hub="h1"} 4
distgear_hub_certificate_expiry_timestamp_seconds{hub="h1",of="own"} 1000
distgear_hub_certificate_expiry_timestamp_seconds{hub="h2",of="authority"} 5000
distgear_node_certificate_due_timestamp_seconds{node="app",of="own",severity="warning"} 1000`)
	if samples := s.Families["distgear_node_certificate_due_timestamp_seconds"].Samples; len(samples) != 1 {
		t.Errorf("the certificate of a hub also counts as its node's: %v", samples)
	}
}
