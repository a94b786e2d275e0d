// Package disk is an ordered map from keys to values in temporary files, for what exceeds memory.
//
//	db, err := disk.OpenTemp(dir)
//	err = db.Update(func(tx *disk.Tx) error { return tx.Put(key, value) })
//	err = db.View(func(tx *disk.Tx) error { value, ok = tx.Get(key); return nil })
//
// It wraps bbolt, and adds four things. Keys and values may have any length, zero included. On
// Linux, the mapped pages of the file that count as the process's memory are bounded. And a full
// disk is ErrFull: the update has no effect, and reads and deletions go on. Keys and values
// have checksums: a transaction that reads a damaged one fails with ErrDamaged.
//
// bbolt holds the keys and the small values. Larger ones are in a second file; slabs says why.
//
// One update runs at a time, beside any number of readers. An update stays in memory until it
// ends, with every page that it changes, so callers keep it to a few thousand keys.
package disk

import (
	"cmp"
	"container/list"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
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

// A DB is an open pair of files. Its methods may be called concurrently.
type DB struct {
	bolt      *bbolt.DB
	file      *os.File // of the tree
	leftovers []string // the files that could not be removed while open
	mapped    int      // bytes of address space; the mapping does not move while the tree is smaller
	resident  residency

	maxMapped int64 // bytes of the largest tree in which lookups use the mapping
	pages     *sync.Pool
	branches  [2039]atomic.Pointer[cachedBranch] // a prime, since branches lie at regular distances

	generations     generations
	quota, treeSize atomic.Int64

	mu          sync.Mutex // held by Update and Close
	values      slabs
	reserved    int64                  // bytes that the file system has promised for the tree
	extend      func(size int64) error // nil unless the DB extends the tree's file itself; see growAhead
	writeBuffer []byte
	writeback   *writeback // nil without SpreadWrites
}

// OpenTemp creates files in dir that are never synced, and are gone after Close. Except on Windows
// they have no names, so they are also gone if the process is killed. An empty dir means TempDir.
func OpenTemp(dir string) (*DB, error) {
	if dir == "" {
		dir = TempDir()
	}
	db := &DB{
		maxMapped: residentLimit, pages: newPagePool(),
		generations: generations{list: []*generation{{}}}, values: slabs{withRoom: map[int]*list.List{}},
	}
	db.resident.open()

	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		db.values.file, err = db.createFile(dir)
	}
	if err == nil {
		err = db.createTree(dir)
	}
	if err == nil && runtime.GOOS == "windows" {
		err = db.growAhead(db.file.Truncate)
	}
	if err != nil {
		_ = db.Close() // err says why parts are missing
		return nil, classify(err)
	}
	return db, nil
}

func (db *DB) createFile(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "distgear-*.db")
	if err == nil && os.Remove(file.Name()) != nil {
		db.leftovers = append(db.leftovers, file.Name())
	}
	return file, err
}

func (db *DB) createTree(dir string) error {
	options := &bbolt.Options{
		PageSize: pageSize, FreelistType: bbolt.FreelistMapType, NoSync: true, NoGrowSync: true, NoFreelistSync: true,
		OpenFile: func(string, int, os.FileMode) (_ *os.File, err error) {
			db.file, err = db.createFile(dir)
			return db.file, err
		},
	}

	// To enlarge the mapping, an update waits for all readers, so it begins large. Windows would
	// make the file as large.
	if runtime.GOOS != "windows" {
		options.InitialMmapSize = min(1<<37, math.MaxInt/8)
	}
	var err error
	for {
		db.bolt, err = bbolt.Open(dir, 0o600, options)
		if !errors.Is(err, syscall.ENOMEM) || options.InitialMmapSize == 0 {
			break
		}
		options.InitialMmapSize /= 8
	}
	if err != nil {
		return err
	}

	db.mapped = options.InitialMmapSize
	return db.bolt.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket([]byte(bucketName))
		return err
	})
}

// Close waits for all transactions, and removes the files.
func (db *DB) Close() (err error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	db.writeback.stop()
	if db.bolt != nil {
		err = db.bolt.Close()
	}
	err = errors.Join(err, db.values.file.Close())
	db.resident.close()
	for _, name := range db.leftovers {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}

// SetQuota makes updates fail with ErrFull if Used and what they put exceed bytes. Zero means no quota.
func (db *DB) SetQuota(bytes int64) { db.quota.Store(bytes) }

// Used returns the bytes of the files that are not free. Freed space is used again.
func (db *DB) Used() int64 { return db.treeUsed() + db.values.used.Load() }

func (db *DB) treeUsed() int64 { return max(0, db.treeSize.Load()-int64(db.bolt.Stats().FreeAlloc)) }

// View calls read with a snapshot. Updates go on meanwhile, but do not reuse pages. After an error,
// read may have missed entries.
func (db *DB) View(read func(*Tx) error) error {
	generation := db.generations.enter()
	defer generation.readers.Add(-1)

	tx, err := db.begin(false)
	if err != nil {
		return err
	}
	defer tx.close()

	tx.concurrent = generation.readers.Load() > 1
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
	defer func() { db.values.free(tx.allocated) }()
	db.values.free(db.generations.advance(nil))

	if err := change(tx); err != nil || tx.err != nil {
		return cmp.Or(tx.err, err)
	}
	if err := db.makeRoom(tx); err != nil {
		return err
	}
	if err := tx.commit(); err != nil {
		return err
	}
	tx.allocated = nil
	db.values.free(db.generations.advance(tx.freed))

	return db.bolt.View(func(tx *bbolt.Tx) error {
		db.treeSize.Store(tx.Size())
		return nil
	})
}

// makeRoom reserves what the tree is likely to need for tx. A commit that runs into a full disk
// does no harm, but bbolt may then read the whole file to find its free pages again.
func (db *DB) makeRoom(tx *Tx) error {
	if tx.putBytes == 0 {
		return nil
	}
	if quota := db.quota.Load(); quota > 0 && db.Used()+tx.putBytes > quota {
		return fmt.Errorf("%w: the quota is %d bytes", ErrFull, quota)
	}

	size := tx.bolt.Size()
	need := 2 * (tx.putBytes + tx.changedNodes()*pageSize)
	if size+need+headroom <= db.reserved {
		return nil
	}

	err := classify(db.reserveTree(size, need+headroom))
	switch {
	case !errors.Is(err, ErrFull): // also where the file system cannot reserve
		db.reserved = size + need + headroom
	case max(size, db.reserved)-db.treeUsed() < need+headroom/2:
		return err
	}
	return nil
}

// classify wraps the errors that mean a full disk in ErrFull.
func classify(err error) error {
	const windowsDiskFull = syscall.Errno(112)

	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) || errors.Is(err, bolterrors.ErrMaxSizeReached) ||
		runtime.GOOS == "windows" && errors.Is(err, windowsDiskFull) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}
