package statefile

import (
	"errors"
	"maps"
	"testing"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/machine/table"
)

func TestFile(t *testing.T) {
	f := New(t.TempDir())
	defer f.Reset()
	err := errors.Join(
		f.Write([]table.Change{{Key: "a1", Value: "x"}, {Key: "b1"}, {Key: "b2", Value: "y"}, {Key: "c", Value: "z"}}),
		f.Write([]table.Change{{Key: "b2", Deleted: true}}),
	)
	done := f.DeletePrefix("a")
	if got := maps.Collect(f.From("")); err != nil || !done || !maps.Equal(got, map[string]string{"b1": "", "c": "z"}) {
		t.Errorf("%v, %t, %v", got, done, err)
	}

	f.Reset()
	if value, ok := f.Get("c"); ok {
		t.Errorf("%q is left after Reset", value)
	}
}

func TestFile_DamageIsNotReturned(t *testing.T) {
	f := New(t.TempDir())
	defer f.Reset()
	if err := f.Write(nil); err != nil {
		t.Fatal(err)
	}
	record := encode([]byte("k"), "value")
	record[0]++
	if err := f.db.Update(func(tx *disk.Tx) error { return tx.Put([]byte("k"), record) }); err != nil {
		t.Fatal(err)
	}

	defer func() {
		if err, _ := recover().(error); !errors.Is(err, errChecksum) {
			t.Errorf("recovered %v", err)
		}
	}()
	f.Get("k")
}
