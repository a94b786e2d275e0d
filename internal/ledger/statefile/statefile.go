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
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"sync"
	"sync/atomic"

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

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("a checksum is wrong")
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
			value = f.decode([]byte(key), record)
		}
	})
	return value, ok
}

// From implements table.Engine.
func (f *File) From(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		f.view(func(tx *disk.Tx) {
			for key, record := range tx.Range([]byte(key), nil) {
				if !yield(string(key), f.decode(key, record)) {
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
	return f.db.Update(func(tx *disk.Tx) (err error) {
		for _, c := range changes {
			if key := []byte(c.Key); c.Deleted {
				err = tx.Delete(key)
			} else {
				err = tx.Put(key, encode(key, c.Value))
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

	err := f.db.Update(func(tx *disk.Tx) error {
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

// encode returns a value followed by its checksum.
func encode(key []byte, value string) []byte {
	record := append(make([]byte, 0, len(value)+crc32.Size), value...)
	return binary.LittleEndian.AppendUint32(record, checksum(key, record))
}

func (f *File) decode(key, record []byte) string {
	end := len(record) - crc32.Size
	if end < 0 || binary.LittleEndian.Uint32(record[end:]) != checksum(key, record[:end]) {
		panic(f.damaged(errChecksum))
	}
	return string(record[:end])
}

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

func (f *File) damaged(err error) error {
	return fmt.Errorf("the hub cannot read its state in %s: %w: check the disk and start the hub again, which rebuilds the state from the log", cmp.Or(f.dir, "a temporary file"), err)
}
