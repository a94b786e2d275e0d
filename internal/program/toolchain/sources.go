package toolchain

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // for the text of the edits
	"encoding/hex"
	"errors"
	"fmt"
	"go/build"
	"go/version"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/program/patch"
	"github.com/distgear/distgear/internal/woven"
)

// The text of the edits counts towards the digests that name what is kept in the cache.
var (
	//go:embed edits_compiler.go
	compilerEditsText []byte
	//go:embed edits_library.go
	libraryEditsText []byte
	//go:embed edits_files.go
	fileEditsText []byte
	//go:embed edits_copies.go
	copyEditsText []byte
	//go:embed edits_cgo.go
	cgoEditsText []byte

	compilerDigest = sync.OnceValue(func() string { return digest(compilerEditsText, compilerFiles()) })
	libraryDigest  = sync.OnceValue(func() string {
		return digest(slices.Concat(libraryEditsText, fileEditsText, copyEditsText, cgoEditsText), libraryFiles())
	})
)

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
	for _, renamed := range renamings() {
		if version.Compare(version.Lang(t.Version), renamed.since) < 0 {
			for name, text := range all {
				all[name] = bytes.ReplaceAll(text, []byte(renamed.now), []byte(renamed.before))
			}
		}
	}

	target := build.Default
	target.GOOS, target.GOARCH = "linux", t.Arch
	target.ToolTags = slices.Concat(target.ToolTags, formerExperiments())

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
