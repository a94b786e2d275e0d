package disk

import (
	"errors"
	"io"
	"os"
	"slices"
)

// A Wiping is the progress of Wipe. The zero value is the beginning.
type Wiping struct{ page, slab int }

// wipePages is how many pages of the tree one call of Wipe looks at: as many bytes as a slab has.
const wipePages = slabSize / pageSize

// Wipe overwrites a part of the files' free space with zeros, and reports whether it has reached their end. By then
// the files have nothing that was deleted or replaced before the first call: that space is either in use again, and so
// overwritten, or was free when Wipe passed it. Wipe makes no progress while a View is open.
func (db *DB) Wipe(at *Wiping) (done bool, err error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	// A reader may still need what is free. One that begins from now on does not.
	if db.bolt.Stats().OpenTxN > 0 {
		return false, nil
	}
	db.values.free(db.generations.advance(nil))

	if at.slab < len(db.values.all) {
		err = db.values.wipe(db.values.all[at.slab])
		at.slab++
		return false, classify(err)
	}
	done, err = db.wipeTree(at)
	return done, classify(err)
}

// wipeTree is Wipe for the tree.
func (db *DB) wipeTree(at *Wiping) (done bool, err error) {
	tx, err := db.begin(true) // only an update may look at the list of free pages
	if err != nil {
		return false, err
	}
	defer tx.close()

	for range wipePages {
		tx.touch()
		info, err := tx.bolt.Page(at.page)
		if info == nil {
			return err == nil, err
		}
		if info.Type == "free" {
			if err := zero(db.file, int64(at.page)*pageSize, pageSize); err != nil {
				return false, err
			}
		}
		at.page++
	}
	return false, nil
}

// wipe overwrites all of a slab but the slots that are taken.
func (s *slabs) wipe(b *slab) error {
	free := 0 // where the free space begins that the loop is in
	for slot := 0; b.count > 0 && slot < slabSize/b.slotSize; slot++ {
		if b.taken[slot/64]>>(slot%64)&1 == 0 {
			continue
		}
		if err := zero(s.file, b.offset+int64(free), slot*b.slotSize-free); err != nil {
			return err
		}
		free = (slot + 1) * b.slotSize
	}
	return zero(s.file, b.offset+int64(free), slabSize-free)
}

// zero overwrites a part of a file unless it has only zeros, so that a hole stays one.
func zero(file *os.File, offset int64, length int) error {
	b := make([]byte, length)
	n, err := file.ReadAt(b, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !slices.ContainsFunc(b[:n], func(c byte) bool { return c != 0 }) {
		return nil
	}

	clear(b)
	_, err = file.WriteAt(b[:n], offset)
	return err
}
