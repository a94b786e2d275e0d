package check

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A cacheEntry has the findings for one content of a program. The zero value keeps nothing.
type cacheEntry struct {
	path string

	Key      string
	Findings []Finding
}

// newCacheEntry returns the entry for what Run would read: the sources, the settings, and the rules of this executable.
func newCacheEntry(o Options, listed []*source.Package) cacheEntry {
	executable, err := os.Executable()
	if err != nil || o.Cache == "" || o.Copies == nil || len(listed) == 0 || hasOverlay(o) {
		return cacheEntry{}
	}
	rules, err := os.Stat(executable)
	if err != nil {
		return cacheEntry{}
	}

	key := sha256.New()
	_, _ = fmt.Fprintf(key, "%d %v %#v\n", rules.Size(), rules.ModTime().UnixNano(), *o.Copies)
	for _, pkg := range listed {
		_, _ = fmt.Fprintln(key, pkg.ImportPath, pkg.Dir, pkg.IsOwn(), pkg.DepOnly, pkg.GoFiles, pkg.CgoFiles)
		if pkg.Standard {
			continue
		}
		for _, name := range slices.Concat(pkg.GoFiles, pkg.CgoFiles) {
			text, err := os.ReadFile(filepath.Join(pkg.Dir, name))
			if err != nil {
				return cacheEntry{}
			}
			_, _ = fmt.Fprintf(key, "%x\n", sha256.Sum256(text))
		}
	}

	// A program replaces its earlier entry, or rarely that of another one, so the folder never has more than 256.
	place := sha256.Sum256([]byte(listed[len(listed)-1].Dir))
	return cacheEntry{path: filepath.Join(o.Cache, hex.EncodeToString(place[:1])+".json"), Key: hex.EncodeToString(key.Sum(nil))}
}

func hasOverlay(o Options) bool {
	replaced, err := source.ReadOverlay(o.query())
	return err != nil || len(replaced) > 0
}

// read reports whether the cache has the findings. A file that another process is writing is no valid JSON.
func (e cacheEntry) read() ([]Finding, bool) {
	var stored cacheEntry
	text, err := os.ReadFile(e.path)
	if err != nil || json.Unmarshal(text, &stored) != nil || stored.Key != e.Key {
		return nil, false
	}
	return stored.Findings, true
}

// write ignores errors: without the entry, the next check only takes longer.
func (e cacheEntry) write(findings []Finding) {
	e.Findings = findings
	if text, err := json.Marshal(e); err == nil && e.path != "" && os.MkdirAll(filepath.Dir(e.path), 0o750) == nil {
		_ = os.WriteFile(e.path, text, 0o600)
	}
}
