// Package disk is an ordered map from keys to values in one file, for what does not fit into memory.
//
//	db, err := disk.OpenTemp(dir)
//	err = db.Update(func(tx *disk.Tx) error { return tx.Put(key, value) })
//	err = db.View(func(tx *disk.Tx) error { value, ok = tx.Get(key); return nil })
//
// It wraps bbolt, and adds three things. Keys and values may have any length, zero included. On
// Linux, the mapped pages of the file that count as the process's memory are bounded. And a full
// disk is ErrFull: the update has no effect, and reads and deletions go on.
//
// One update runs at a time, beside any number of readers. An update stays in memory until it
// ends, with every page that it changes, so callers keep it to a few thousand keys.
package disk

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
)

// ErrFull is the error of an update for which the disk or the quota has no room.
var ErrFull = errors.New("the disk is full")

const (
	pageSize   = 4096
	bucketName = "data"

	// headroom is the number of bytes that stay reserved for deletions, which write pages too.
	headroom = 4 << 20

	// residentLimit is the number of mapped bytes at which a DB gives them all up. They stay in
	// the kernel's cache.
	residentLimit = 32 << 20
)

// A DB is an open file. Its methods may be called concurrently.
type DB struct {
	bolt     *bbolt.DB
	file     *os.File
	leftover string // the name of a temporary file that could not be removed while open
	mapped   int    // bytes of address space; the mapping does not move while the file is smaller
	resident residency

	maxMapped int64 // bytes of the largest file that is read through the mapping
	pages     *sync.Pool

	quota, size atomic.Int64

	mu       sync.Mutex // held by Update and Close
	reserved int64      // bytes that the file system has promised
}

// Open opens or creates a file whose updates survive a crash of the machine once they have returned.
func Open(path string) (*DB, error) { return open(path, false) }

// OpenTemp creates a file in dir that is never synced, and is gone after Close. Except on Windows
// the file has no name, so it is also gone if the process is killed. An empty dir means TempDir.
func OpenTemp(dir string) (*DB, error) {
	if dir == "" {
		dir = TempDir()
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, classify(err)
	}
	file, err := os.CreateTemp(dir, "distgear-*.db")
	if err != nil {
		return nil, classify(err)
	}
	_ = file.Close()

	db, err := open(file.Name(), true)
	if os.Remove(file.Name()) != nil && db != nil {
		db.leftover = file.Name()
	}
	return db, err
}

func open(path string, temporary bool) (*DB, error) {
	db := &DB{maxMapped: residentLimit, pages: newPagePool()}
	options := &bbolt.Options{
		Timeout:        time.Second,
		PageSize:       pageSize,
		FreelistType:   bbolt.FreelistMapType,
		NoGrowSync:     true,
		NoSync:         temporary,
		NoFreelistSync: temporary,
		OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
			db.file, err = os.OpenFile(name, flag, mode)
			return db.file, err
		},
	}

	// To enlarge the mapping, an update waits for all readers, so it begins large. Windows would
	// make the file as large.
	if runtime.GOOS != "windows" {
		options.InitialMmapSize = min(1<<39, math.MaxInt/8)
	}
	var err error
	for {
		db.bolt, err = bbolt.Open(path, 0o600, options)
		if !errors.Is(err, syscall.ENOMEM) || options.InitialMmapSize == 0 {
			break
		}
		options.InitialMmapSize /= 8
	}
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", path, classify(err))
	}
	db.mapped = options.InitialMmapSize
	db.resident.open()

	if err := db.createBucket(); err != nil {
		return nil, errors.Join(classify(err), db.Close())
	}
	return db, nil
}

// createBucket writes only to a new file, so that an old one opens on a full disk.
func (db *DB) createBucket() error {
	tx, err := db.bolt.Begin(true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()

	db.size.Store(tx.Size())
	if tx.Bucket([]byte(bucketName)) != nil {
		return nil
	}
	if _, err := tx.CreateBucket([]byte(bucketName)); err != nil {
		return err
	}
	return tx.Commit()
}

// Close waits for all transactions, and closes the file.
func (db *DB) Close() error {
	db.mu.Lock()
	defer db.mu.Unlock()

	err := db.bolt.Close()
	db.resident.close()
	if db.leftover != "" {
		err = errors.Join(err, os.Remove(db.leftover))
	}
	return err
}

// SetQuota makes updates fail with ErrFull if Used and what they put exceed bytes. Zero means no quota.
func (db *DB) SetQuota(bytes int64) { db.quota.Store(bytes) }

// Size returns the bytes of the file. It never shrinks: freed pages are used again.
func (db *DB) Size() int64 { return db.size.Load() }

// Used returns the bytes of the file that are not free.
func (db *DB) Used() int64 { return max(0, db.Size()-int64(db.bolt.Stats().FreeAlloc)) }

// View calls read with a snapshot. Updates go on meanwhile, but do not reuse pages. After an error,
// read may have missed entries.
func (db *DB) View(read func(*Tx) error) error {
	tx, err := db.begin(false)
	if err != nil {
		return err
	}
	defer tx.close()

	err = read(tx)
	return cmp.Or(tx.err, err)
}

// Update calls change, whose changes take effect together if Update returns nil, and else not at all.
func (db *DB) Update(change func(*Tx) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()

	tx, err := db.begin(true)
	if err != nil {
		return err
	}
	defer tx.close()

	if err := change(tx); err != nil || tx.err != nil {
		return cmp.Or(tx.err, err)
	}
	if err := db.makeRoom(tx); err != nil {
		return err
	}
	if err := tx.commit(); err != nil {
		return classify(err)
	}

	return db.bolt.View(func(tx *bbolt.Tx) error {
		db.size.Store(tx.Size())
		return nil
	})
}

// makeRoom reserves what the commit of tx is likely to need. A commit that runs into a full disk
// does no harm, but bbolt may then read the whole file to find its free pages again.
func (db *DB) makeRoom(tx *Tx) error {
	if tx.putBytes == 0 {
		return nil
	}
	if quota := db.quota.Load(); quota > 0 && db.Used()+tx.putBytes > quota {
		return fmt.Errorf("%w: the quota is %d bytes", ErrFull, quota)
	}

	size := tx.bolt.Size()
	need := 2*(tx.putBytes+tx.changedNodes()*pageSize) + headroom
	if size+need <= db.reserved {
		return nil
	}

	err := classify(reserve(db.file, size, need))
	switch {
	case !errors.Is(err, ErrFull): // also where the file system cannot reserve
		db.reserved = size + need
	case max(size, db.reserved)-db.Used() < need:
		return err
	}
	return nil
}

// classify wraps the errors that mean a full disk in ErrFull.
func classify(err error) error {
	const windowsDiskFull = syscall.Errno(112)

	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) ||
		runtime.GOOS == "windows" && errors.Is(err, windowsDiskFull) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}
