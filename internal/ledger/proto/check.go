package proto

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A Check is one comparison of the replicas' states (docs/adr/replica-checks.md). It takes two entries. At the
// first, each replica begins to compute a digest of its state. The second has the writer's digest.
type Check struct {
	Release uint64   // identifies the writer's program; replicas of other releases take no part
	ID      uint64   // is the same in both entries
	Digest  []uint64 // empty in the first entry
}

// AppendCheck appends an EntryCluster with a check.
func AppendCheck(b []byte, c *Check) []byte {
	field := binary.AppendUvarint(binary.AppendUvarint(nil, c.Release), c.ID)
	for _, sum := range c.Digest {
		field = binary.AppendUvarint(field, sum)
	}
	return appendClusterField(b, TagCheck, field)
}

// ParseCheck returns the check in an extension, and reports whether there is one.
func ParseCheck(extension []byte) (c Check, ok bool) {
	field, ok := binenc.Field(extension, TagCheck)
	r := binenc.NewReader(field)
	c.Release, c.ID = r.Uvarint(), r.Uvarint()
	for len(r.Rest()) > 0 {
		c.Digest = append(c.Digest, r.Uvarint())
	}
	return c, ok && !r.Bad()
}

// appendClusterField appends an EntryCluster that has one field.
func appendClusterField(b []byte, tag uint64, field []byte) []byte {
	return binenc.AppendField(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), tag, field)
}
