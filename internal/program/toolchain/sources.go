package toolchain

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"go/build"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/program/patch"
	"github.com/distgear/distgear/internal/woven"
)

// editFiles holds the text of the edits, which counts towards the digests that name what is kept in the cache.
//
//go:embed edits_*.go
var editFiles embed.FS

var (
	compilerDigest = sync.OnceValue(func() string { return digest(editsText(isCompilerEdits), compilerFiles()) })
	libraryDigest  = sync.OnceValue(func() string { return digest(editsText(isLibraryEdits), libraryFiles()) })
)

func isCompilerEdits(file string) bool { return strings.HasPrefix(file, "edits_compiler") }
func isLibraryEdits(file string) bool  { return !isCompilerEdits(file) }

// editsText concatenates the selected files of edits, in the order of their names.
func editsText(selects func(file string) bool) (all []byte) {
	entries, _ := editFiles.ReadDir(".") // embedded files can always be read
	for _, entry := range entries {
		if name := entry.Name(); selects(name) && !strings.HasSuffix(name, "_test.go") {
			text, _ := editFiles.ReadFile(name)
			all = append(all, text...)
		}
	}
	return all
}

// files holds the content of files by their paths beneath GOROOT/src.
type files map[string][]byte

func compilerFiles() files {
	all := woven.Files()
	maps.DeleteFunc(all, func(name string, _ []byte) bool { return !strings.HasPrefix(name, "cmd/") })
	return all
}

func libraryFiles() files {
	all := woven.Files()
	maps.DeleteFunc(all, func(name string, _ []byte) bool { return strings.HasPrefix(name, "cmd/") })
	return all
}

func digest(edits []byte, all files) string {
	hash := sha256.New()
	hash.Write(edits)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		hash.Write([]byte(name))
		hash.Write(all[name])
	}
	return hex.EncodeToString(hash.Sum(nil)[:5])
}

// weave returns the added files together with those of Go that the edits change.
func (t *Toolchain) weave(all files, edits map[string][]patch.Edit) (files, error) {
	target := build.Default
	target.GOOS, target.GOARCH = "linux", t.Arch

	var faults []error
	for _, pkg := range slices.Sorted(maps.Keys(edits)) {
		own := maps.Clone(all)
		maps.DeleteFunc(own, func(name string, _ []byte) bool { return path.Dir(name) != pkg })

		changed, err := patch.Apply(&target, filepath.Join(t.Root, "src", pkg), own, edits[pkg]...)
		if err != nil {
			faults = append(faults, fmt.Errorf("package %s: %w", pkg, err))
		}
		for name, text := range changed {
			all[path.Join(pkg, name)] = text
		}
	}
	return all, errors.Join(faults...)
}
