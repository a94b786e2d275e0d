package ledger

import (
	"slices"

	"github.com/distgear/distgear/internal/net/certs"
)

// Supplies describes what a hub can run out of.
type Supplies struct {
	Hub          string           `json:"hub"`
	MemoryUsed   int64            `json:"memory_used,omitempty"`  // bytes
	MemoryLimit  int64            `json:"memory_limit,omitempty"` // bytes; 0: not known
	Disk         *DiskUse         `json:"disk,omitempty"`         // nil without a directory, or if it is not known
	Certificates []certs.Validity `json:"certificates,omitempty"`
}

// DiskUse describes the disk of a hub's directory, in bytes.
type DiskUse struct {
	Used int64 `json:"used"` // by the files in the directory
	Free int64 `json:"free"`
}

// maxListedCertificates bounds NodesWithDueCertificates: all nodes of a large cluster may share one certificate.
const maxListedCertificates = 16

// NodesWithDueCertificates returns the nodes whose certificates end first, of those that are due for renewal,
// and the number of further ones. It omits a hub's node for a certificate that the hub reports itself.
func (s *HubStatus) NodesWithDueCertificates() (nodes []NodeStatus, more int) {
	for _, n := range s.Nodes {
		if n.Certificate != nil && !s.hubReports(n.Name, *n.Certificate) {
			nodes = append(nodes, n)
		}
	}

	slices.SortStableFunc(nodes, func(a, b NodeStatus) int { return a.Certificate.NotAfter.Compare(b.Certificate.NotAfter) })
	listed := min(len(nodes), maxListedCertificates)
	return nodes[:listed], len(nodes) - listed
}

func (s *HubStatus) hubReports(name string, v certs.Validity) bool {
	endsAlike := func(other certs.Validity) bool { return other.NotAfter.Equal(v.NotAfter) }
	return slices.ContainsFunc(s.Supplies, func(hub Supplies) bool {
		return hub.Hub == name && slices.ContainsFunc(hub.Certificates, endsAlike)
	})
}
