package disk

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
)

// TestGrowAhead_FullDisk runs on any system what only Windows needs.
func TestGrowAhead_FullDisk(t *testing.T) {
	db, err := OpenTemp(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	room := int64(8 << 20)
	err = db.growAhead(func(size int64) error {
		if size > room {
			return syscall.ENOSPC
		}
		return db.file.Truncate(size)
	})
	if err != nil {
		t.Fatal(err)
	}

	key := func(batch, i int) []byte { return fmt.Appendf(nil, "%0100d", batch*1000+i) }
	put := func(batch int) error {
		return db.Update(func(tx *Tx) (err error) {
			for i := 0; i < 1000 && err == nil; i++ {
				err = tx.Put(key(batch, i), []byte("value"))
			}
			return err
		})
	}

	batch := 0
	for ; err == nil && batch < 200; batch++ {
		err = put(batch)
	}
	if !errors.Is(err, ErrFull) || batch < 5 || db.treeSize.Load() > room {
		t.Fatalf("after %d batches and %d bytes: %v", batch, db.treeSize.Load(), err)
	}

	// A commit that needs more than was foreseen is refused too.
	db.reserved = 1 << 40
	for err = nil; err == nil && batch < 200; batch++ {
		err = put(batch)
	}
	if !errors.Is(err, ErrFull) || db.treeSize.Load() > room {
		t.Fatalf("beyond the estimate, after %d bytes: %v", db.treeSize.Load(), err)
	}

	err = db.View(func(tx *Tx) error {
		_, first := tx.Get(key(0, 0))
		if _, refused := tx.Get(key(batch-1, 0)); !first || refused {
			t.Errorf("the first key is there: %t; a refused one: %t", first, refused)
		}
		return nil
	})
	db.reserved, room = 0, 16<<20
	if err = errors.Join(err, put(batch)); err != nil {
		t.Errorf("with room again: %v", err)
	}
}
