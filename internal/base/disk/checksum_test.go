package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
)

// flipText changes the first byte of each occurrence of text in a file.
func flipText(t *testing.T, f *os.File, text []byte) {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, info.Size()))
	for at := bytes.Index(content, text); at >= 0 && err == nil; at = bytes.Index(content, text) {
		content[at] ^= 1
		_, err = f.WriteAt(content[at:at+1], int64(at))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestDamageIsAnError(t *testing.T) {
	key := func(i int) []byte { return fmt.Appendf(nil, "key%03d", i) }
	value := func(i int) []byte { return fmt.Appendf(make([]byte, i%2*maxInline), "value%03d", i) }

	for name, c := range map[string]struct {
		entry int
		text  string
	}{"key": {100, "key100"}, "small value": {100, "value100"}, "large value": {101, "value101"}} {
		for _, mapped := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", mapped ", mapped), func(t *testing.T) {
				db, err := OpenTemp(t.TempDir())
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = db.Close() }()
				if !mapped {
					db.maxMapped = 0
				}
				err = db.Update(func(tx *Tx) (err error) {
					for i := range 500 {
						err = errors.Join(err, tx.Put(key(i), value(i)))
					}
					return err
				})
				if err != nil {
					t.Fatal(err)
				}

				flipText(t, db.file, []byte(c.text))
				flipText(t, db.values.file, []byte(c.text))
				if err := db.View(func(tx *Tx) error { tx.Get(key(c.entry)); return nil }); !errors.Is(err, ErrDamaged) {
					t.Errorf("Get: %v", err)
				}
				err = db.View(func(tx *Tx) error {
					for k := range tx.Range(key(c.entry), nil) {
						return fmt.Errorf("it yields %s", k)
					}
					return nil
				})
				if !errors.Is(err, ErrDamaged) {
					t.Errorf("Range: %v", err)
				}
			})
		}
	}
}
