// Package statefile keeps the part of a ledger's state that does not fit into memory. It is the
// engine of internal/machine/table.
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
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"

	"github.com/distgear/distgear/internal/disk"
	"github.com/distgear/distgear/internal/machine/table"
)

// deleteBatch is the number of keys that one DeletePrefix removes.
const deleteBatch = 2048

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("a checksum is wrong")
)

// File implements table.Engine. Its owner calls Reset in the end.
type File struct {
	dir string
	db  *disk.DB // nil before the first write
}

// New returns an empty file in dir. It does no I/O.
func New(dir string) *File { return &File{dir: dir} }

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
	}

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

	deleted := 0
	err := f.db.Update(func(tx *disk.Tx) (err error) {
		deleted, err = tx.DeletePrefix([]byte(prefix), deleteBatch)
		return err
	})
	return err == nil && deleted < deleteBatch
}

// Reset implements table.Engine. It removes the file.
func (f *File) Reset() {
	if f.db != nil {
		_ = f.db.Close() // nothing in it is needed
		f.db = nil
	}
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
	return fmt.Errorf("the hub cannot read its state in %s: %w: check the disk and start the hub again, which rebuilds the state from the log", f.dir, err)
}
