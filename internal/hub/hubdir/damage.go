package hubdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
)

// AsideName is the folder into which a hub moves its damaged files. It holds those of the latest occasion only.
const AsideName = "damaged"

// salvagedName is the folder in which Salvage builds the new store.
const salvagedName = "salvaged"

// verification describes the owner's files, without any witness.
func (d *Dir) verification() broker.Verification {
	log := broker.LogConfig{Name: ledger.LogName(d.owner.Cluster), Subject: "dg." + d.owner.Cluster + ".log"}
	return broker.Verification{Dir: d.path, Log: log, SnapshotAt: replica.SnapshotAt}
}

// verifyFiles reads the store through, and compares it with the record and the marks.
func (d *Dir) verifyFiles() error {
	v := d.verification()
	if d.found.Cluster == d.owner.Cluster {
		v.Marked, v.LogEnd, v.ObjectsEnd = d.found.Marked, d.found.Record, d.found.Values
	}

	err := v.Verify()
	if _, ok := errors.AsType[*broker.Damage](err); ok {
		return Incomplete(err)
	}
	return err
}

// Damage returns why the files of a hub of three must not be opened, or nil. The caller must then call
// SetAside before Begin. Open refuses the damaged directory of a single hub.
func (d *Dir) Damage() error { return d.damage }

// Marks returns the marks for the server, after Begin.
func (d *Dir) Marks() *broker.Marks { return d.marks }

// Scrub returns the verification of the store while a server has it open. It is safe for concurrent use.
func (d *Dir) Scrub(pace func(size int) error) broker.Verification {
	v := d.verification()
	v.Running, v.Pace = d.marks, pace
	return v
}

// RepairOwnFiles writes the record and the marks again if they are not as this process has left
// them, and returns their names then.
func (d *Dir) RepairOwnFiles() (repaired []string, err error) {
	rewritten, err := d.marks.Repair()
	if err != nil {
		return nil, err
	}
	if rewritten {
		repaired = append(repaired, broker.MarksName)
	}

	stored, _ := os.ReadFile(filepath.Join(d.path, RecordName)) // what cannot be read differs
	if d.record.Marked && bytes.Equal(stored, d.record.encode()) {
		return repaired, nil
	}
	d.record.Marked = true
	return append(repaired, RecordName), d.writeRecord()
}

// SetAside moves the store into the folder AsideName, so that a server finds none. No server may have
// the store open. If the process is killed meanwhile, the next one finds the directory damaged again.
func (d *Dir) SetAside() error {
	if err := d.moveStoreAside(); err != nil {
		return fmt.Errorf("directory %s: %w", d.path, err)
	}
	if d.marks != nil {
		return d.marks.Clear()
	}

	d.damage, d.stored, d.state = nil, broker.Stored{}, stateUnknown
	d.found = Record{}
	return nil
}

func (d *Dir) moveStoreAside() error {
	store, aside := filepath.Join(d.path, broker.StoreFolder), filepath.Join(d.path, AsideName)
	if _, err := os.Stat(store); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	if err := os.Mkdir(aside, 0o700); err != nil {
		return err
	}
	if err := os.Rename(store, filepath.Join(aside, broker.StoreFolder)); err != nil {
		return err
	}
	return errors.Join(Sync(aside), Sync(d.path))
}

// WantsSalvage reports whether the operator of a single hub has agreed to lose what is damaged. The
// caller must then call Salvage before Begin.
func (d *Dir) WantsSalvage() bool { return d.found.Salvage && d.owner.Hubs == 1 }

// ValuesLackConfig reports whether the large values must be created again, so that NATS takes their
// records over. Salvage may leave them so.
func (d *Dir) ValuesLackConfig() bool {
	values := d.stored.Streams[broker.ObjectStream(ledger.LogName(d.owner.Cluster))]
	return values.HasData && values.Replicas == 0
}

// Salvage replaces the store by what can be used of it, and returns the number of the last record that
// is left. The damaged store is kept in the folder AsideName.
func (d *Dir) Salvage() (last uint64, err error) {
	if last, err = d.salvage(); err != nil {
		return 0, fmt.Errorf("directory %s: it cannot be salvaged: %w. Restore a backup", d.path, err)
	}
	return last, nil
}

func (d *Dir) salvage() (last uint64, err error) {
	temp, store := filepath.Join(d.path, salvagedName), filepath.Join(d.path, broker.StoreFolder)
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	if err := os.RemoveAll(temp); err != nil {
		return 0, err
	}

	v := d.verification()
	if _, err := os.Stat(store); errors.Is(err, fs.ErrNotExist) { // an earlier attempt was killed between the renames
		v.Dir = filepath.Join(d.path, AsideName)
	}
	if last, err = v.Salvage(temp); err != nil {
		return 0, err
	}
	if _, err := listFiles(temp, false); err != nil { // it syncs them
		return 0, err
	}

	if err := d.moveStoreAside(); err != nil {
		return 0, err
	}
	if err := os.Rename(filepath.Join(temp, broker.StoreFolder), store); err != nil {
		return 0, err
	}
	d.found, d.state = Record{}, stateUnknown
	if d.stored, err = broker.ReadStored(d.path); err != nil {
		return 0, err
	}
	return last, Sync(d.path)
}
