package statefile

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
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
	defer f.Close()
	if err := f.Write([]table.Change{{Key: "k", Value: "the value"}}); err != nil {
		t.Fatal(err)
	}

	// The files have no names, but are open.
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	if len(descriptors) == 0 {
		t.Skip("it needs Linux: run `go test ./internal/ledger/statefile` there")
	}
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); !strings.HasPrefix(target, f.dir) {
			continue
		}
		file, err := os.OpenFile(descriptor, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(io.LimitReader(file, 1<<20))
		if at := bytes.Index(content, []byte("the value")); at >= 0 {
			_, err = file.WriteAt([]byte("T"), int64(at))
		}
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
	}

	defer func() {
		if err, _ := recover().(error); !errors.Is(err, disk.ErrDamaged) {
			t.Errorf("recovered %v", err)
		}
	}()
	f.Get("k")
}
