package fsm

import (
	"hash/crc32"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
)

// A digest is computed by a snapshot that hashes its records instead of keeping them, so it covers whatever snapshots
// contain. The hashes are added up, because replicas write records and elements in different orders.

// The sections of a digest, apart from one for each proto.Kind.
const (
	sectionCluster  = 0 // times, tokens, members and quarantines
	sectionSessions = int(proto.KindEnd)
	sectionOutputs  = sectionSessions + 1 // since the check before; 0 at a replica that has not seen them all
	numSections     = sectionOutputs + 1
)

// sectionName returns what a section covers, for people.
func sectionName(section int) string {
	switch section {
	case sectionCluster:
		return "the cluster's own records"
	case sectionSessions:
		return "sessions"
	case sectionOutputs:
		return "outputs for nodes"
	}
	return "objects of kind " + proto.Kind(section).String()
}

// digest has a sum of hashes for each section.
type digest struct {
	sums    [numSections]uint64
	section int // to which snapshot.end adds its record
	bytes   int // encoded so far
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// hashBytes returns a hash of a seed and b. It finds accidents, and does not withstand an attacker.
func hashBytes(seed uint64, b []byte) uint64 {
	return mix(seed + mix(uint64(crc32.Checksum(b, castagnoli))|uint64(len(b))<<32))
}

// mix is the finalizer of SplitMix64. Without it, differences between elements could cancel each other in a sum.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// addRecord adds a record of a snapshot.
func (d *digest) addRecord(record []byte) {
	d.sums[d.section] += hashBytes(0, record)
	d.bytes += len(record)
}

// digestSink is the machine.DigestSink of one frozen object.
type digestSink struct {
	snapshot *snapshot
	kind     proto.Kind
	seed     uint64 // of the object's name
	hasHead  bool
}

func (x *snapshot) newDigestSink(o *object) *digestSink {
	return &digestSink{snapshot: x, kind: o.kind, seed: hashBytes(0, []byte(o.name))}
}

// Begin implements machine.Sink.
func (p *digestSink) Begin() []byte { return p.snapshot.out }

// End implements machine.Sink.
func (p *digestSink) End(part []byte) {
	if !p.hasHead {
		p.hasHead = true
		p.Element(0, part)
	}
	p.snapshot.digest.bytes += len(part)
	p.snapshot.out = part[:0]
}

// Element implements machine.DigestSink.
func (p *digestSink) Element(place uint64, element []byte) {
	p.snapshot.digest.sums[p.kind] += hashBytes(p.seed+place, element)
}

var _ machine.DigestSink = (*digestSink)(nil)

// tableDigestSink is the digestSink of an object's table, whose parts are lists of keys and values.
type tableDigestSink struct{ *digestSink }

// End implements table.Sink.
func (p tableDigestSink) End(part []byte) {
	for r := binenc.NewReader(part); len(r.Rest()) > 0; {
		key, value, counts := r.Bytes(), r.Bytes(), true
		if p.kind == proto.KindExecutor {
			key, value, counts = archive.Comparable(key, value)
		}
		if counts {
			p.Element(hashBytes(0, key), value)
		}
	}

	p.hasHead = true // a table has none
	p.digestSink.End(part)
}

// digestOutput adds the latest output of a session to those that the next check compares. Most outputs have left
// their outboxes by then.
func (s *State) digestOutput(ses *session, encoded []byte) {
	if s.cfg.Compared && ses.id != proto.NoSession { // a read that bypasses the log has no session
		s.outputSum += hashBytes(mix(uint64(ses.id))+ses.out.last, encoded)
	}
}
