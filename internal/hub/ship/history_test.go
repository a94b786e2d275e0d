package ship

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// transfer sends a file as home and another machine do, and returns the number of bytes sent.
func transfer(t *testing.T, file *File, to Cache) int {
	t.Helper()
	base := to.ChooseBase(file.Bases)
	if err := to.Put(file.ID, base, file.Packed(base)); err != nil || !to.Has(file.ID) {
		t.Fatalf("the file has not arrived: %v", err)
	}
	return len(file.Packed(base))
}

func TestKeepIn_LaterBuildsTravelAsDifferences(t *testing.T) {
	const size = 10_000
	history, machine, content := Cache{Dir: t.TempDir()}, Cache{Dir: t.TempDir()}, noise(t, size)
	build := func() *File {
		content = append(slices.Clone(content), "a line"...)
		file := New(content)
		file.KeepIn(history.Dir)
		return file
	}

	transfer(t, build(), machine)
	build() // the machine misses this one
	if sent := transfer(t, build(), machine); sent > size/10 {
		t.Errorf("%d bytes were sent for two lines", sent)
	}

	for side, cache := range map[string]Cache{"home": history, "the other machine": machine} {
		for _, info := range cache.files() {
			if err := os.WriteFile(filepath.Join(cache.Dir, info.Name()), make([]byte, info.Size()), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if sent := transfer(t, build(), machine); sent < size {
			t.Errorf("only %d bytes were sent, although the bases of %s are damaged", sent, side)
		}
	}

	for range MaxBases {
		build()
	}
	if bases, kept := len(build().Bases), len(history.files()); bases != MaxBases || kept != MaxBases+1 {
		t.Errorf("a build has %d bases, and home keeps %d files", bases, kept)
	}
}

func TestKeepIn_NeedsNoFolder(t *testing.T) {
	file := New([]byte("program"))
	file.KeepIn(os.DevNull)
	transfer(t, file, Cache{Dir: t.TempDir()})
}
