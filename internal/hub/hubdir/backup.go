package hubdir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// An Origin says where the content of a copy is from. One of its fields is set.
type Origin struct {
	Backup   time.Time // when the copy was made, if it is a backup
	Versions Versions  // of the source, if the copy is restored
}

// SealCopy gives a record with checksums to a directory that a backup or a restore has filled. No server
// may have the directory open.
func SealCopy(path string, owner Owner, end End, origin Origin) (err error) {
	d := &Dir{path: path, owner: owner, record: Record{Cluster: owner.Cluster, Hubs: owner.Hubs, Hub: owner.Hub, End: end, Backup: origin.Backup, Versions: origin.Versions}}
	if d.lock, err = broker.LockDir(path); err != nil {
		return err
	}
	defer d.Close()
	return d.seal(true)
}

// OpenSource opens a backup, or the directory of a single hub that has stopped, only to read it. It
// returns an error if the files are incomplete. cluster may be empty if the directory has only one.
// With oneOfThree it also opens the directory of a hub of three. After nil, the caller must call Close.
func OpenSource(path, cluster string, oneOfThree bool) (_ *Dir, err error) {
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	d := &Dir{path: path}
	defer func() {
		if err != nil {
			d.Close()
		}
	}()

	// A backup may be read-only, and several may read it at once. Any other directory is locked,
	// since a hub may be running on it.
	lockPath := filepath.Join(path, broker.LockName)
	note, err := os.ReadFile(lockPath)
	lockMissing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !lockMissing {
		return nil, err
	}
	if !lockMissing && !strings.HasSuffix(string(note), stateSealed) && writable(lockPath) {
		if d.lock, err = broker.LockDir(path); err != nil {
			return nil, errors.New("a hub or a program runs on it: stop that process, or make a backup of it")
		}
	}
	if err := d.load(string(note), lockMissing); err != nil {
		return nil, err
	}

	all := clusters(d.stored)
	if cluster == "" && len(all) > 1 {
		return nil, fmt.Errorf("it has the clusters %q: name one", all)
	}
	d.owner = Owner{Cluster: cmp.Or(cluster, strings.Join(all, ""), d.found.Cluster), Hubs: 1}
	if !d.found.Salvage {
		if err := d.checkWhole(); err != nil {
			return nil, err
		}
	}

	switch log := d.log(); {
	case hubsOf(log) > 1 && !oneOfThree:
		return nil, errors.New("it belongs to one of three hubs, and may lack their last changes: run `distgear backup` while two of the three run. " + lastCopyAdvice)
	case d.found.Salvage && log.HasData:
	case log.Replicas == 0 && len(all) > 0:
		return nil, fmt.Errorf("it has the cluster %q, not %q", all[0], cluster)
	case log.Replicas == 0:
		return nil, errors.New("it is neither a backup nor a hub's directory, or its log is missing")
	}
	return d, nil
}

func writable(path string) bool {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	return err == nil && f.Close() == nil
}

// Source describes what OpenSource has opened.
type Source struct {
	Cluster   string
	End       End       // zero if it was not recorded
	Backup    time.Time // when it was made; zero if it is no backup, or one without a record
	Listed    bool      // its files are those that the record lists
	Checksums bool      // and have the recorded checksums
	HasValues bool      // it has a store of large values
}

// Source describes the directory.
func (d *Dir) Source() Source {
	s := Source{Cluster: d.owner.Cluster, Listed: len(d.found.Files) > 0}
	s.HasValues = d.stored.Streams[broker.ObjectStream(ledger.LogName(s.Cluster))].HasData
	if d.found.Cluster == s.Cluster {
		s.End = d.found.End
	}
	if s.Checksums = s.Listed && d.found.Files[0].SHA256 != ""; s.Checksums {
		s.Backup = d.found.Backup
	}
	return s
}

// CopyStore copies the store into the directory to, and compares the copy with the record. If the
// operator has asked for a salvage, it copies what can be used.
func (d *Dir) CopyStore(to string) error {
	if d.found.Salvage {
		_, err := d.verification().Salvage(to)
		return err
	}

	from := os.DirFS(d.path)
	err := fs.WalkDir(from, broker.StoreFolder, func(name string, entry fs.DirEntry, err error) error {
		target := filepath.Join(to, filepath.FromSlash(name))
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		}
		return copyFile(from, name, target)
	})
	if err != nil || len(d.found.Files) == 0 {
		return err
	}

	difference, err := compareFiles(to, d.found.Files)
	if difference != nil {
		return fmt.Errorf("it has changed while it was copied: %w", difference)
	}
	return err
}

func copyFile(from fs.FS, name, target string) error {
	in, err := from.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read

	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
