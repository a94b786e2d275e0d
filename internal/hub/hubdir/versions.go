package hubdir

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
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
	r.settleVersion(path)
	return r.versions()
}

// settleVersion makes the last version of a hub that runs, or was killed, depend on the sizes of the store's files.
// A copy that was made after the kill then has the version of its source, and one that was made before does not.
func (r *Record) settleVersion(path string) {
	if !r.Changing || len(r.Versions) == 0 {
		return
	}

	sum := crc32.NewIEEE()
	names, _ := broker.StoredFiles(path) // Open reports a store that cannot be read
	for _, name := range names {
		file, _ := describeFile(path, name, false)
		_, _ = fmt.Fprintln(sum, name, file.Size) // a hash cannot fail
	}
	r.Versions[len(r.Versions)-1] += int64(sum.Sum32() >> 8) // at most 17 ms, so it is still a time
}

// handoverName is the file that says which ledger is known to have had which version of the directory.
const handoverName = "distgear.handover"

func handoverText(ledgerID uint64, version int64) string { return fmt.Sprintln(ledgerID, version) }

// RecordHandover records in the directory at path that a ledger descends from one of its versions. That ledger's
// hub forgets it after maxVersions starts, or when it is restored from a backup.
func RecordHandover(path string, ledgerID uint64, version int64) {
	if !WasHandedOver(path, ledgerID, version) {
		// Without the file, a later check refuses the directory.
		_ = os.WriteFile(filepath.Join(path, handoverName), []byte(handoverText(ledgerID, version)), 0o600)
	}
}

// WasHandedOver reports whether the last RecordHandover had these arguments.
func WasHandedOver(path string, ledgerID uint64, version int64) bool {
	text, _ := os.ReadFile(filepath.Join(path, handoverName)) // most directories have none
	return string(text) == handoverText(ledgerID, version)
}

// Versions returns the versions that the directory had when it was opened.
func (d *Dir) Versions() Versions { return d.found.versions() }

// beginVersion continues the descent in a new record. writeRecord sets the new version.
func (d *Dir) beginVersion(ctx context.Context) {
	d.record.Versions = d.Versions()
	if d.hasOwnVersion = ctx.Value(inspectionKey{}) == nil; d.hasOwnVersion {
		kept := d.record.Versions[max(len(d.record.Versions)+1-maxVersions, 0):]
		d.record.Versions, d.record.Changing = append(slices.Clone(kept), kept.Latest()), true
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
