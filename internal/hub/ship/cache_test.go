package ship

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCache_TakesOnlyWholeFiles(t *testing.T) {
	cache, file := Cache{Dir: filepath.Join(t.TempDir(), "new")}, New([]byte(strings.Repeat("program", 1000)))
	for name, packed := range map[string][]byte{"another file": New([]byte("other")).Packed(""), "cut off": file.Packed("")[:20], "empty": nil} {
		if err := cache.Put(file.ID, "", packed); !errors.Is(err, errDamaged) {
			t.Errorf("%s: %v", name, err)
		}
		if left, _ := os.ReadDir(cache.Dir); len(left) > 0 {
			t.Errorf("%s: left %v", name, left)
		}
	}

	if err := cache.Put(file.ID, "", file.Packed("")); err != nil || !cache.Has(file.ID) {
		t.Fatalf("the file is not stored: %v", err)
	}
	if err := os.Truncate(cache.Path(file.ID), 100); err != nil || cache.Has(file.ID) {
		t.Errorf("a damaged file counts: %v", err)
	}
}

func TestCache_ReplacesOnlyADamagedFile(t *testing.T) {
	cache, file := Cache{Dir: t.TempDir()}, New([]byte("program"))
	put := func() os.FileInfo {
		err := cache.Put(file.ID, "", file.Packed(""))
		info, statErr := os.Stat(cache.Path(file.ID))
		if err := errors.Join(err, statErr); err != nil || !cache.Has(file.ID) || len(cache.files()) != 1 {
			t.Fatalf("the cache has %v: %v", cache.files(), err)
		}
		return info
	}

	if first, second := put(), put(); !os.SameFile(first, second) {
		t.Error("a file that another machine may run was replaced")
	}
	if err := os.Truncate(cache.Path(file.ID), 1); err != nil {
		t.Fatal(err)
	}
	put()
}

func TestCache_KeepsAFileThatRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache, file := Cache{Dir: t.TempDir()}, New([]byte("program"))
		if err := cache.Put(file.ID, "", file.Packed("")); err != nil || !cache.Has(file.ID) {
			t.Fatal("the file is not stored:", err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 2*keptFor)
		defer cancel()
		KeepInUse(ctx, cache.Path(file.ID))
		if cache.trim(time.Now()); !cache.Has(file.ID) {
			t.Error("it was trimmed")
		}
	})
}

func TestCache_TrimsOnlyItsOwnOldFiles(t *testing.T) {
	cache, now := Cache{Dir: t.TempDir()}, time.Now()
	files := []struct {
		name  string
		age   time.Duration
		size  int64
		stays bool
	}{
		{strings.Repeat("a", 64), time.Hour, 1, true},
		{strings.Repeat("b", 64), keptFor + time.Hour, 1, false},
		{strings.Repeat("c", 64), 3 * time.Hour, keptBytes, false},
		{partialPrefix + "killed", time.Hour, 1, false},
		{partialPrefix + "being written", time.Second, 1, true},
		{"notes.txt", 2 * keptFor, 1, true},
	}
	for _, f := range files {
		path := filepath.Join(cache.Dir, f.name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, f.size), os.Chtimes(path, now, now.Add(-f.age))); err != nil {
			t.Fatal(err)
		}
	}

	cache.trim(now)
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(cache.Dir, f.name)); (err == nil) != f.stays {
			t.Errorf("%s: %v", f.name, err)
		}
	}
}
