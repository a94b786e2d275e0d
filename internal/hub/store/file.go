package store

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// dropStep is the number of keys that one transaction drops.
const dropStep = 2048

// A File is a store in a temporary file, which the first write creates. It is safe for
// concurrent use.
type File struct {
	dir string

	mu     sync.Mutex
	db     *disk.DB
	quota  int64
	closed bool
}

// NewFile returns an empty store in dir. An empty dir means disk.TempDir.
func NewFile(dir string) *File { return &File{dir: dir} }

// SetQuota makes the disk count as full at so many bytes. Zero means no quota.
func (f *File) SetQuota(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.quota = bytes; f.db != nil {
		f.db.SetQuota(bytes)
	}
}

// Used returns the bytes on disk that are in use.
func (f *File) Used() int64 {
	db, _ := f.open(false)
	if db == nil {
		return 0
	}
	return db.Used()
}

// Close removes the file. Requests that are under way or follow may fail.
func (f *File) Close() {
	f.mu.Lock()
	db := f.db
	f.db, f.closed = nil, true
	f.mu.Unlock()

	if db != nil {
		_ = db.Close() // nobody needs the contents
	}
}

// open returns the file, which is nil if there is none yet and create is false.
func (f *File) open(create bool) (_ *disk.DB, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.closed {
		return nil, os.ErrClosed
	}
	if f.db == nil && create {
		if f.db, err = disk.OpenTemp(f.dir); err == nil {
			f.db.SetQuota(f.quota)
		}
	}
	return f.db, err
}

// Answer is a Backend.
func (f *File) Answer(request []byte) (answer []byte) {
	writes := pages.IsWrite(request)
	db, err := f.open(writes)
	switch {
	case err != nil:
	case writes:
		answer, err = []byte{protocol.StoreDone}, write(db, protocol.Reader{Rest: request[1:]})
	case db == nil:
		answer = pages.Read(pages.Empty{}, request)
	default:
		err = db.View(func(tx *disk.Tx) error {
			answer = pages.Read(tx, request)
			return nil
		})
	}
	if err == nil {
		return answer
	}

	text := fmt.Sprintf("the store in %s: %v", f.dir, err)
	if f.dir == "" {
		text = fmt.Sprintf("the store in %s: %v; %s chooses another directory", disk.TempDir(), err, disk.EnvTempDir)
	}
	if errors.Is(err, disk.ErrFull) {
		return pages.Full(text)
	}
	return pages.Failure(text)
}

func write(db *disk.DB, changes protocol.Reader) (err error) {
	for len(changes.Rest) > 0 && err == nil {
		err = db.Update(func(tx *disk.Tx) error { return writeSome(tx, &changes) })
	}
	return err
}

// writeSome applies changes until it has dropped dropStep keys. An unfinished drop stays in changes.
func writeSome(tx *disk.Tx, changes *protocol.Reader) (err error) {
	for budget := dropStep; len(changes.Rest) > 0 && budget > 0 && err == nil; {
		before := *changes
		switch change, ok := pages.ReadChange(changes); {
		case !ok:
			err = errors.New("a change is malformed")
		case change.Kind == protocol.StorePut:
			err = tx.Put(change.Key, change.Value)
		case change.Kind == protocol.StoreDelete:
			err = tx.Delete(change.Key)
		default:
			var dropped int
			dropped, err = tx.DeletePrefix(change.Key, budget)
			if budget -= dropped; budget == 0 {
				*changes = before
			}
		}
	}
	return err
}
