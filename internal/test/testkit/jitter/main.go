// Jitter prepares a build in which goroutines pause at random where they synchronize.
//
// Some faults show only if a goroutine loses its processor between two statements: it wakes a
// waiter before it has set what the waiter reads, or a test relies on a goroutine having started.
// The race detector does not report those, and even a busy machine shows them rarely. Pauses make
// them frequent.
//
// Run in the root of the module, jitter writes changed copies of the sources and an overlay for
// the go command to a directory. The sources stay as they are, and the copies have the same line
// numbers. `make jitter` does all of this:
//
//	go run ./internal/test/testkit/jitter .bin/jitter
//	go test -overlay .bin/jitter/overlay.json -vet=off -count=20 ./shared
package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// unchanged lists the directories whose files get no pauses. The last two have sources that are
// embedded, to be compiled into programs that cannot import package pause.
var unchanged = []string{"bench", "tools", "examples/unchanged", "internal/test/testkit/jitter", "internal/program/toolchain", "internal/woven"}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: jitter DIRECTORY")
		os.Exit(2)
	}
	if err := writeOverlay(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "jitter:", err)
		os.Exit(1)
	}
}

// writeOverlay writes the copies, and overlay.json, which names them.
func writeOverlay(dir string) error {
	paths, err := sourceFiles()
	if err != nil {
		return err
	}

	copies := map[string]string{}
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		paused, changed, err := insertPauses(path, source)
		if err != nil {
			return err
		}
		if !changed {
			continue
		}

		copies[path] = filepath.Join(dir, path+".txt") // gofmt and the go command ignore it under this name
		if err := writeFile(copies[path], paused); err != nil {
			return err
		}
	}

	overlay, err := json.Marshal(struct{ Replace map[string]string }{copies})
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(dir, "overlay.json"), overlay)
}

// sourceFiles returns the Go files below the working directory that may get pauses.
func sourceFiles() (paths []string, err error) {
	err = filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}

		name := entry.Name()
		ignoredByGo := name == "testdata" || name[0] == '.' || name[0] == '_'
		switch {
		case entry.IsDir() && (ignoredByGo || slices.Contains(unchanged, filepath.ToSlash(path))):
			return filepath.SkipDir
		case !entry.IsDir() && strings.HasSuffix(name, ".go"):
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}

func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}
