package check

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/program/check/source"
)

func TestRun_KeepsFindingsUntilSourceOrSettingsChange(t *testing.T) {
	const text = "package main\nvar hits, other int\nvar requests chan int\nfunc main() { for range requests { hits++ } }\n"

	o := writeArchive(t, txtar.Parse([]byte("-- main.go --\n"+text)), Options{Cache: t.TempDir(), Copies: &Copies{Roots: []string{"main.hits"}}})
	listed, err := source.List(t.Context(), o.query())
	if err != nil {
		t.Fatal(err)
	}
	comesFromCache := func() bool {
		findings, err := Run(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		entry := newCacheEntry(o, listed)
		if stored, ok := entry.read(); !ok || len(stored) != len(findings) {
			t.Fatalf("the cache has %v; want %v", stored, findings)
		}
		entry.write([]Finding{{Code: "planted"}})
		return findings[0].Code == "planted"
	}

	if comesFromCache() || !comesFromCache() {
		t.Error("the second check alone should come from the cache")
	}
	if o.Copies.OneActive = true; comesFromCache() {
		t.Error("the cache has ignored a setting")
	}
	if err := os.WriteFile(filepath.Join(o.Dir, "main.go"), []byte(text+"\n"), 0o600); err != nil || comesFromCache() {
		t.Errorf("the cache has ignored the source, or: %v", err)
	}
}
