// Package hubdir knows whose a hub's directory is, and refuses a start that would hide, split or
// lose its data. docs/adr/hub-directories.md has the reasons.
//
//	d, err := hubdir.Open(path, owner) // locks and verifies it; changes nothing that is stored
//	v, err := d.Judge(others)          // a hub of three: until the others' directories admit it
//	err = d.SetAside()                 // a hub of three, if d.Damage() is not nil
//	err = d.Begin(ctx, node)           // now a NATS server may open it, with d.Marks()
//	err = d.Scrub(pace).Confirm()      // from time to time
//	err = d.Seal()                     // when the server has stopped
//	d.Close()
//
// # What is known of a directory
//
// Four sources tell of a directory, in the order in which they are trusted:
//
//   - The files of JetStream name the cluster, the number of hubs, the identity of a replicated log
//     and the hubs that vote. Every release has written them.
//   - The note in the lock file says how the directory was left: open or sealed. Releases that keep
//     no record erase the note, so without one the record may be out of date.
//   - The record, distgear.json, names the hub and says how far the log had come. That of a sealed
//     directory also lists the files, and that of a backup has their checksums.
//   - The marks, distgear.marks, say how far each log had come when the hub last acknowledged a record.
//
// The record never runs ahead of the store, so a hub that is killed at any moment starts again. A
// record that cannot be written, as on a full disk, stops nothing.
package hubdir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// The states in the note of a lock file.
const (
	stateUnknown = ""       // a release without records was the last to use the directory
	stateOpen    = "open"   // a hub runs on it, or was killed
	stateSealed  = "sealed" // the record lists its files
)

// maxNote is how much of a lock file is read, in bytes.
const maxNote = 256

// Owner is the hub that a directory belongs to.
type Owner struct {
	Cluster string
	Hubs    int    // 1 or 3
	Hub     string // its name; it counts only among three, since a single hub's is often that of its host
}

// Dir is a hub's directory. It is not safe for concurrent use, except for Describe, Problems and Scrub.
type Dir struct {
	path  string
	owner Owner
	lock  *os.File // nil if the directory is only read

	stored broker.Stored // as found
	found  Record        // as found, without what may be out of date
	state  string
	former string // see Former
	damage error  // see Damage

	marks    *broker.Marks // nil before Begin
	record   Record        // as it is written
	recorded bool          // the record exists
	node     string

	hasOwnVersion bool // the last of record.Versions is this hub's
}

// Open creates a directory if necessary, locks it, and returns an error if owner must not start on
// it. The error says what to do. After nil, the caller must call Close.
func Open(path string, owner Owner) (*Dir, error) {
	_, err := os.Stat(filepath.Join(path, broker.LockName))
	lockWasMissing := errors.Is(err, fs.ErrNotExist)

	d := &Dir{path: path, owner: owner}
	if d.lock, err = broker.LockDir(path); err != nil {
		return nil, err
	}

	note, err := io.ReadAll(io.LimitReader(d.lock, maxNote))
	if err == nil {
		err = d.load(string(note), lockWasMissing)
	}
	if lockWasMissing && d.state != stateUnknown {
		_ = d.writeNote(d.state) // or the next start would take the new lock file for an older release's
	}
	if err = d.check(err); err != nil {
		d.Close()
		return nil, fmt.Errorf("directory %s: %w", path, err)
	}
	return d, nil
}

// load reads the sources, except for the marks.
func (d *Dir) load(note string, lockMissing bool) (err error) {
	d.former, d.state, _ = strings.Cut(note, "\n")
	if d.stored, err = broker.ReadStored(d.path); err != nil {
		return err
	}
	if d.found, d.recorded, err = readRecord(d.path); err != nil {
		return err
	}
	d.found.settleVersion(d.path)

	if lockMissing && d.recorded { // a copy that has not come as far as the lock file
		d.state = stateOpen
		if len(d.found.Files) > 0 {
			d.state = stateSealed
		}
	}
	if d.state != stateSealed {
		d.found.Files = nil
	}

	// An older release may have run under another name, or begun another log. It cannot have
	// shortened this one.
	if d.state == stateUnknown && !d.found.Salvage {
		was := d.found
		d.found = Record{}
		if log := d.stored.Streams[ledger.LogName(was.Cluster)]; log.Replicas == 1 && was.Log == identity(log) {
			d.found = Record{Cluster: was.Cluster, Hubs: was.Hubs, End: was.End}
		}
	}
	return nil
}

// log describes the files of the owner's log.
func (d *Dir) log() broker.StoredStream { return d.stored.Streams[ledger.LogName(d.owner.Cluster)] }

// Former returns the node that the previous hub passed to Begin. That hub has ended, or the
// directory would still be locked.
func (d *Dir) Former() string { return d.former }

// Begin records the owner, and breaks the seal. node is for the next hub: see Former. Begin fails
// only if the seal cannot be broken, which needs no room on the disk.
func (d *Dir) Begin(ctx context.Context, node string) error {
	d.node = node
	d.record = Record{Cluster: d.owner.Cluster, Hubs: d.owner.Hubs}
	if d.owner.Hubs > 1 {
		d.record.Hub = d.owner.Hub
	} else if d.found.Cluster == d.owner.Cluster {
		d.record.End = d.found.End
	}
	d.beginVersion(ctx)

	// A note vouches for the record. If one did, it is not erased: a kill would then void the marks.
	if d.state == stateUnknown || d.writeNote(stateOpen) != nil {
		d.state = stateUnknown
		if err := d.eraseNote(); err != nil {
			return fmt.Errorf("directory %s: %w", d.path, err)
		}
	}

	var err error
	d.marks, err = broker.OpenMarks(d.path, ledger.LogName(d.owner.Cluster), d.found.Marked)
	d.record.Marked = err == nil
	switch {
	case d.writeRecord() != nil:
		_ = d.eraseNote()                      // the record may be out of date
		_, _ = d.lock.WriteAt([]byte(node), 0) // as older releases do
	case d.state == stateUnknown:
		_ = d.writeNote(stateOpen) // without it the next start only checks less
	}
	return nil
}

// LogDescription returns the description for a log that a single hub creates in this directory. It
// makes a copy known as incomplete if the record is what it lacks.
func (d *Dir) LogDescription() string {
	if !d.recorded {
		return ""
	}
	return Recorded
}

// Advance records how far a single hub's store has come. All up to end must be on disk.
func (d *Dir) Advance(end End) error {
	end = End{max(end.Record, d.record.Record), max(end.Values, d.record.Values)}
	if end == d.record.End {
		return nil
	}
	d.record.End = end
	return d.writeRecord()
}

// Seal lists the files in the record, so that the next start finds out if a copy lacks any of them.
// No server may have the directory open.
func (d *Dir) Seal() error { return d.seal(false) }

func (d *Dir) seal(checksums bool) (err error) {
	if d.record.Files, err = listFiles(d.path, checksums); err != nil {
		return err
	}
	d.record.Changing = false
	if err := d.writeRecord(); err != nil {
		return err
	}
	return d.writeNote(stateSealed)
}

// Close unlocks the directory.
func (d *Dir) Close() {
	if d.marks != nil {
		d.marks.Close()
	}
	if d.lock != nil {
		broker.UnlockDir(d.lock)
	}
}

func (d *Dir) writeRecord() error {
	stored, err := broker.ReadStored(d.path)
	if err != nil {
		return err
	}

	d.renewVersion()
	d.record.Format, d.record.Stamp = format, rand.Text()
	d.record.Log = identity(stored.Streams[ledger.LogName(d.owner.Cluster)])
	if err := d.record.write(d.path); err != nil {
		return err
	}
	d.recorded = true
	return nil
}

func (d *Dir) eraseNote() error {
	if err := d.lock.Truncate(0); err != nil {
		return err
	}
	return d.lock.Sync()
}

// writeNote overwrites the note, so that the file is never empty.
func (d *Dir) writeNote(state string) error {
	note := d.node + "\n" + state
	if _, err := d.lock.WriteAt([]byte(note), 0); err != nil {
		return err
	}
	if err := d.lock.Truncate(int64(len(note))); err != nil {
		return err
	}
	return d.lock.Sync()
}
