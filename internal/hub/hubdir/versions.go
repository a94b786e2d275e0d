package hubdir

import (
	"context"
	"slices"
	"time"
)

// maxVersions is how many versions a record remembers.
const maxVersions = 100

// Versions is the descent of a directory, oldest first. Each hub that uses the directory adds one version: the time at
// which it last wrote the record, in ns since 1970. A copy or a restore inherits the versions of its source. So a
// hub can tell whether another directory is its source as it was copied, or was used again afterwards.
//
// Version 0 stands for all uses by releases that record no versions.
type Versions []int64

// Latest returns the version of the directory's content.
func (v Versions) Latest() int64 {
	if len(v) == 0 {
		return 0
	}
	return v[len(v)-1]
}

// Includes reports whether a directory is known to descend from a version.
func (v Versions) Includes(version int64) bool { return version != 0 && slices.Contains(v, version) }

// Excludes reports whether a directory is known not to descend from a version. A version that precedes all of v may
// have been forgotten, or precede the backup from which the directory was restored.
func (v Versions) Excludes(version int64) bool {
	return len(v) > 0 && version > v[0] && !v.Includes(version)
}

// VersionsOfBackup returns the Versions of a backup of a running hub. That hub's directory gets a later version.
func VersionsOfBackup(made time.Time) Versions { return Versions{made.UnixNano()} }

// versions returns nil for a directory without a record.
func (r *Record) versions() Versions {
	switch {
	case len(r.Versions) > 0:
		return r.Versions
	case !r.Backup.IsZero():
		return VersionsOfBackup(r.Backup)
	case r.Cluster != "":
		return Versions{0}
	}
	return nil
}

// ReadVersions returns the Versions of the directory at path, without locking it.
func ReadVersions(path string) Versions {
	r, _, _ := readRecord(path) // Open reports a record that cannot be read
	return r.versions()
}

// Versions returns the versions that the directory had when it was opened.
func (d *Dir) Versions() Versions { return d.found.versions() }

// beginVersion continues the descent in a new record. writeRecord sets the new version.
func (d *Dir) beginVersion(ctx context.Context) {
	d.record.Versions = d.Versions()
	if d.hasOwnVersion = ctx.Value(inspectionKey{}) == nil; d.hasOwnVersion {
		kept := d.record.Versions[max(len(d.record.Versions)+1-maxVersions, 0):]
		d.record.Versions = append(slices.Clone(kept), kept.Latest())
	}
}

// renewVersion gives the record a version that is higher than all before, even if the clock was set back.
func (d *Dir) renewVersion() {
	if v := d.record.Versions; d.hasOwnVersion {
		v[len(v)-1] = max(time.Now().UnixNano(), v.Latest()+1)
	}
}

type inspectionKey struct{}

// ForInspection returns a context for starting a hub that accepts no work, and so adds no version to its directory.
func ForInspection(ctx context.Context) context.Context {
	return context.WithValue(ctx, inspectionKey{}, true)
}
