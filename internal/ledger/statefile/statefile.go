// Package statefile keeps the part of a ledger's state, or of a woven program's heap, that does not fit
// into memory. It is the engine of internal/machine/table.
//
// The log remains the only durable copy of the state. The file is created at the first write, is
// never synced, and ends with the process; a starting hub fills a new one from the log.
//
// # Failures
//
// A value that cannot be read as it was written ends the process with a panic. If the replica went
// on, it would differ from the others, and its next snapshot would put the damage into the log.
package statefile

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/machine/table"
)

// One DeletePrefix removes deleteStep keys at a time, up to deleteBatch keys or deleteBytes of values.
// The file system takes its time for each byte that it gets back.
const (
	deleteStep  = 32
	deleteBatch = 2048
	deleteBytes = 8 << 20
)

// File implements table.Engine. Its owner calls Close in the end.
type File struct {
	dir string
	db  *disk.DB // nil before the first write

	quota    atomic.Int64
	removing sync.WaitGroup // see Reset
}

// New returns an empty file in dir. It does no I/O. An empty dir means disk.TempDir.
func New(dir string) *File { return &File{dir: dir} }

// SetQuota makes the disk count as full at so many bytes. Zero means no quota. Only tests use it, from
// any goroutine.
func (f *File) SetQuota(bytes int64) { f.quota.Store(bytes) }

// Used returns the bytes of the file that are not free.
func (f *File) Used() int64 {
	if f.db == nil {
		return 0
	}
	return f.db.Used()
}

// Get implements table.Engine.
func (f *File) Get(key string) (value string, ok bool) {
	f.view(func(tx *disk.Tx) {
		var record []byte
		if record, ok = tx.Get([]byte(key)); ok {
			value = string(record)
		}
	})
	return value, ok
}

// From implements table.Engine.
func (f *File) From(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		f.view(func(tx *disk.Tx) {
			for key, record := range tx.Range([]byte(key), nil) {
				if !yield(string(key), string(record)) {
					return
				}
			}
		})
	}
}

func (f *File) view(read func(*disk.Tx)) {
	if f.db == nil {
		return
	}
	if err := f.db.View(func(tx *disk.Tx) error { read(tx); return nil }); err != nil {
		panic(f.damaged(err))
	}
}

// Write implements table.Engine.
func (f *File) Write(changes []table.Change) (err error) {
	if f.db == nil {
		if f.db, err = disk.OpenTemp(f.dir); err != nil {
			return err
		}
		if f.dir != "" { // a hub's log is there too
			f.db.SpreadWrites()
		}
	}

	f.db.SetQuota(f.quota.Load())
	return f.update(func(tx *disk.Tx) (err error) {
		for _, c := range changes {
			if key := []byte(c.Key); c.Deleted {
				err = tx.Delete(key)
			} else {
				err = tx.Put(key, unsafe.Slice(unsafe.StringData(c.Value), len(c.Value))) // Put only reads it
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// DeletePrefix implements table.Engine.
func (f *File) DeletePrefix(prefix string) (done bool) {
	if f.db == nil {
		return true
	}

	err := f.update(func(tx *disk.Tx) error {
		for keys := 0; !done && keys < deleteBatch && tx.Freed() < deleteBytes; keys += deleteStep {
			deleted, err := tx.DeletePrefix([]byte(prefix), deleteStep)
			if err != nil {
				return err
			}
			done = deleted < deleteStep
		}
		return nil
	})
	return err == nil && done
}

// Wipe is disk.DB.Wipe.
func (f *File) Wipe(at *disk.Wiping) (done bool, err error) {
	if f.db == nil {
		return true, nil
	}
	return f.db.Wipe(at)
}

// Reset implements table.Engine. It removes the file in the background, because that takes seconds
// for a large one.
func (f *File) Reset() {
	if db := f.db; db != nil {
		f.removing.Go(func() { _ = db.Close() }) // nothing in it is needed
		f.db = nil
	}
}

// Close is Reset, and waits until the file is gone.
func (f *File) Close() {
	f.Reset()
	f.removing.Wait()
}

// damageError is the value of the panic for a file that cannot be read.
type damageError struct{ error }

// StateDamaged tells a caller that recovers that the operation in hand is not at fault.
func (damageError) StateDamaged() bool { return true }

func (e damageError) Unwrap() error { return e.error }

func (f *File) damaged(err error) error {
	return damageError{fmt.Errorf("the hub cannot read its state in %s: %w: check the disk and start the hub again, which rebuilds the state from the log", cmp.Or(f.dir, "a temporary file"), err)}
}

// update is disk.DB.Update. Damage must not pass for a full disk, which the callers wait out.
func (f *File) update(change func(*disk.Tx) error) error {
	err := f.db.Update(change)
	if errors.Is(err, disk.ErrDamaged) {
		panic(f.damaged(err))
	}
	return err
}
