package runlog

import (
	"math"

	"github.com/distgear/distgear/internal/binenc"
)

// The tags of a run's extension, which is part of its snapshot and precedes its leases. Hubs that know no
// extension refuse a snapshot with one, so the ledger sets these fields only at a level that they
// cannot reach.
const tagRaisedVersion = 1

// SetRaisedVersion records the version of the event that has raised the run.
func (r *Run) SetRaisedVersion(version uint64) { r.version = uint32(min(version, math.MaxInt32)) }

// Extension returns the run's extension, or nil if no field of it is set.
func (r *Run) Extension() []byte {
	if r.version == 0 {
		return nil
	}
	return binenc.AppendUintField(nil, tagRaisedVersion, uint64(r.version))
}

// RaisedVersion returns the version that SetRaisedVersion has recorded in an extension, or 0.
func RaisedVersion(extension []byte) int {
	return int(min(binenc.UintField(extension, tagRaisedVersion), math.MaxInt32))
}
