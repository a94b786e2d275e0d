package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/internal/woven"
)

const (
	// The folders of the repository that have our files.
	wovenDir = "internal/woven"
	addedDir = wovenDir + "/_src"

	// stubName is where package bundle puts the stub, beneath GOROOT/src.
	stubName   = "runtime/zdistgear.go"
	stubSource = wovenDir + "/_stub/stub.go"
)

// ourFiles maps each file that DistGear adds to GOROOT/src to its source in the repository. Both
// paths are relative, and have slashes.
func ourFiles(repository string) map[string]string {
	sources := map[string]string{stubName: stubSource}
	for name := range woven.Files() {
		sources[name] = sourceOf(repository, name)
	}
	return sources
}

// sourceOf returns the place in the repository for a file beneath GOROOT/src, which may be new.
func sourceOf(repository, name string) string {
	if name == stubName {
		return stubSource
	}
	if rest, ok := strings.CutPrefix(name, "cmd/asm/internal/"); ok {
		if _, err := os.Stat(filepath.Join(repository, wovenDir, rest)); err == nil {
			return path.Join(wovenDir, rest)
		}
	}
	if rest, ok := strings.CutPrefix(name, "internal/distgear/"); ok {
		ordinary := path.Join(wovenDir, rest)
		if _, err := os.Stat(filepath.Join(repository, path.Dir(ordinary))); err == nil {
			return ordinary
		}
	}
	return path.Join(addedDir, name)
}

// isOfTools reports whether a path beneath GOROOT/src belongs to the compiler or the assembler.
func isOfTools(name string) bool { return strings.HasPrefix(name, "cmd/") }

// writeOverlay writes files to dir, and returns the flag with which the go command reads them in
// place of those beneath goroot/src. A file without content is hidden.
func writeOverlay(dir, goroot string, files map[string][]byte) (flag string, err error) {
	replace := map[string]string{}
	for name, text := range files {
		var actual string
		if text != nil {
			actual = filepath.Join(dir, "src", name)
			if err := writeFile(actual, text, 0o600); err != nil {
				return "", err
			}
		}
		replace[filepath.Join(goroot, "src", name)] = actual
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	list := filepath.Join(dir, "overlay.json")
	return "-overlay=" + list, writeFile(list, overlay, 0o600)
}

// writeFile is os.WriteFile for a file whose folder may be missing.
func writeFile(name string, text []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o750); err != nil {
		return err
	}
	return os.WriteFile(name, text, mode)
}
