package disk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sort"
	"sync"
	"time"
)

// This file reads bbolt's tree with system calls, for files too large to stay mapped. Through the
// mapping, nearly each lookup would fault, and a fault that waits for the disk blocks one of Go's
// processors: no more reads would overlap than the machine has cores, and a scan could not read
// ahead. The transaction keeps the pages from changing. Their format is version 2 of bbolt's files:
//
//	page            id:8 flags:2 count:2 overflow:4, elements
//	branch element  position:4 keySize:4 child:8
//	leaf element    flags:4 position:4 keySize:4 valueSize:4
const (
	headerSize, elementSize = 16, 16
	branchFlag, leafFlag    = 1, 2

	// slowRead is the time above which a page has probably come from the disk.
	slowRead = 20 * time.Microsecond
)

type page struct{ data []byte }

func newPagePool() *sync.Pool {
	return &sync.Pool{New: func() any { return &page{make([]byte, pageSize)} }}
}

func (p *page) number(at int) int { return int(binary.NativeEndian.Uint32(p.data[at:])) }
func (p *page) flags() uint16     { return binary.NativeEndian.Uint16(p.data[8:]) }
func (p *page) count() int        { return int(binary.NativeEndian.Uint16(p.data[10:])) }

func (p *page) branch(i int) (key []byte, child int64) {
	at := headerSize + i*elementSize
	return p.data[at+p.number(at):][:p.number(at+4)], int64(binary.NativeEndian.Uint64(p.data[at+8:]))
}

func (p *page) leaf(i int) (key, value []byte) {
	at := headerSize + i*elementSize
	rest, keySize := p.data[at+p.number(at+4):], p.number(at+8)
	return rest[:keySize], rest[keySize:][:p.number(at+12)]
}

// childFor returns the index of the child of a branch to which key belongs.
func (p *page) childFor(key []byte) int {
	return sort.Search(p.count()-1, func(i int) bool {
		first, _ := p.branch(i + 1)
		return bytes.Compare(first, key) > 0
	})
}

// seek returns the index of the first element of a leaf that is not before key.
func (p *page) seek(key []byte) (i int, found bool) {
	return sort.Find(p.count(), func(i int) int {
		stored, _ := p.leaf(i)
		return bytes.Compare(key, stored)
	})
}

func (tx *Tx) readAt(file *os.File, p []byte, offset int64) (int, error) {
	if tx.concurrent && readOrYield(file, p, offset) {
		return len(p), nil
	}
	return file.ReadAt(p, offset)
}

// read fills p with a page and its overflow. If that fails, it sets tx.err and reports false.
func (tx *Tx) read(p *page, id int64) bool {
	p.data = p.data[:pageSize]
	_, err := tx.readAt(tx.db.file, p.data, id*pageSize)
	if err == nil && (int64(binary.NativeEndian.Uint64(p.data)) != id || p.flags() != branchFlag && p.flags() != leafFlag) {
		err = fmt.Errorf("page %d of %s is damaged: %w", id, tx.db.file.Name(), ErrDamaged)
	}
	if more := p.number(12) * pageSize; err == nil && more > 0 {
		p.data = slices.Grow(p.data, more)[:pageSize+more]
		_, err = tx.db.file.ReadAt(p.data[pageSize:], (id+1)*pageSize)
	}

	if err != nil {
		tx.err = err
	}
	return err == nil
}

// A cachedBranch is a branch as one version of the tree has it.
type cachedBranch struct {
	page
	version int
	id      int64
}

// readCached is read, except that it may return a shared copy of a branch in place of p.
func (tx *Tx) readCached(p *page, id int64) (_ *page, ok bool) {
	cached := &tx.db.branches[id%int64(len(tx.db.branches))]
	if b := cached.Load(); b != nil && b.id == id && b.version == tx.bolt.ID() {
		return &b.page, true
	}

	if ok = tx.read(p, id); ok && p.flags() == branchFlag {
		cached.Store(&cachedBranch{page{bytes.Clone(p.data)}, tx.bolt.ID(), id})
	}
	return p, ok
}

// lookUp returns the record of a stored key, or nil.
func (tx *Tx) lookUp(stored []byte) []byte {
	id := int64(tx.bucket.Root()) // zero while the tree is too small for a page of its own
	if id == 0 || tx.bolt.Writable() || tx.bolt.Size() <= tx.db.maxMapped {
		tx.touch()
		return tx.seekMapped(stored)
	}

	buffer := tx.db.pages.Get().(*page)
	defer tx.db.pages.Put(buffer)
	for {
		p, ok := tx.readCached(buffer, id)
		if !ok {
			return nil
		}
		if p.flags() == branchFlag {
			_, id = p.branch(p.childFor(stored))
			continue
		}

		i, found := tx.seekInLeaf(p, stored)
		if !found {
			return nil
		}
		_, record := p.leaf(i)
		return bytes.Clone(record)
	}
}

// each yields the stored keys from one on, with their records.
func (tx *Tx) each(from []byte, yield func(stored, record []byte) bool) {
	if root := int64(tx.bucket.Root()); root != 0 && !tx.changed {
		tx.walk(root, from, func(int) {}, yield)
		return
	}

	tx.touch()
	cursor := tx.bucket.Cursor()
	for stored, record := cursor.Seek(from); stored != nil && tx.verifyEntry(stored, record) && yield(stored, record); stored, record = cursor.Next() {
		tx.touch()
	}
}

// walk is each for the tree below one page, and reports whether to go on. It calls waited with the
// size of that page if it came from the disk.
func (tx *Tx) walk(id int64, from []byte, waited func(size int), yield func(stored, record []byte) bool) bool {
	p := tx.db.pages.Get().(*page)
	defer tx.db.pages.Put(p)

	began := time.Now()
	if !tx.read(p, id) {
		return false
	}
	if time.Since(began) > slowRead {
		waited(len(p.data))
	}

	if p.flags() == leafFlag {
		asked := false
		for i, _ := tx.seekInLeaf(p, from); i < p.count(); i++ {
			if !tx.verifyEntry(p.leaf(i)) || !yield(p.leaf(i)) {
				return false
			}
			if tx.valueWaited && !asked {
				asked = true
				tx.readValuesAhead(p, i+1)
			}
		}
		return true
	}

	first, asked := p.childFor(from), false
	for i := first; i < p.count(); i++ {
		_, child := p.branch(i)
		childWaited := func(size int) {
			if i > first && !asked {
				asked = true
				tx.readChildrenAhead(p, i+1, int64(size))
			}
		}
		if !tx.walk(child, from, childWaited, yield) {
			return false
		}
	}
	return true
}

// readChildrenAhead asks for the children of a branch from the ith on, which have about size bytes.
func (tx *Tx) readChildrenAhead(p *page, i int, size int64) {
	var offsets []int64
	for ; i < p.count(); i++ {
		_, child := p.branch(i)
		offsets = append(offsets, child*pageSize)
	}
	readAllAhead(tx.db.file, offsets, size)
}

// readAllAhead asks for size bytes at each offset, with one call for those that are close together.
func readAllAhead(file *os.File, offsets []int64, size int64) {
	slices.Sort(offsets)
	for len(offsets) > 0 {
		n := 1
		for n < len(offsets) && offsets[n]-offsets[n-1] <= 2*size {
			n++
		}
		readAhead(file, offsets[0], offsets[n-1]-offsets[0]+size)
		offsets = offsets[n:]
	}
}
