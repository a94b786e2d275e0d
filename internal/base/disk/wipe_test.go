package disk

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"testing"
)

func TestWipeOverwritesWhatWasDeletedAndNothingElse(t *testing.T) {
	db, err := OpenTemp(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	const entries = 2000
	valueOf := func(i int) []byte { // in the tree, in slots of two sizes, and in several slots
		return bytes.Repeat([]byte([]string{"gone.", "kept."}[i%2]), []int{10, 10, 40, 40, 900, 900, 10, 10}[i%8]+20_000*(i/(entries-2)))
	}
	change := func(step int, do func(tx *Tx, key []byte, i int) error) {
		t.Helper()
		for i := 0; i < entries; i += step * 50 {
			if err := db.Update(func(tx *Tx) (err error) {
				for j := i; j < i+step*50 && err == nil; j += step {
					err = do(tx, fmt.Append(nil, j), j)
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	hasDeleted := func(file *os.File) bool {
		b, _ := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
		return bytes.Contains(b, []byte("gone."))
	}

	change(1, func(tx *Tx, key []byte, i int) error { return tx.Put(key, valueOf(i)) })
	change(2, func(tx *Tx, key []byte, _ int) error { return tx.Delete(key) })
	if !hasDeleted(db.file) || !hasDeleted(db.values.file) {
		t.Fatal("a file has no deleted value before the wipe")
	}

	var at Wiping
	for done := false; !done; {
		if done, err = db.Wipe(&at); err != nil {
			t.Fatal(err)
		}
	}
	if hasDeleted(db.file) || hasDeleted(db.values.file) {
		t.Errorf("deleted values are in the tree: %v, in the slots: %v", hasDeleted(db.file), hasDeleted(db.values.file))
	}

	// The free space can be used again.
	change(2, func(tx *Tx, key []byte, i int) error { return tx.Put(key, valueOf(i)) })
	change(1, func(tx *Tx, key []byte, i int) error {
		if value, _ := tx.Get(key); !bytes.Equal(value, valueOf(i)) {
			return fmt.Errorf("entry %d is %.20q", i, value)
		}
		return nil
	})
}
