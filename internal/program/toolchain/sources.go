package toolchain

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"go/build"
	"go/version"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/program/patch"
	"github.com/distgear/distgear/internal/program/rounds"
	"github.com/distgear/distgear/internal/program/wire"
)

//go:embed all:_src
var added embed.FS

// The text of the edits counts towards the digests that name what is kept in the cache.
var (
	//go:embed edits_compiler.go
	compilerEditsText []byte
	//go:embed edits_library.go
	libraryEditsText []byte
	//go:embed edits_files.go
	fileEditsText []byte

	compilerDigest = sync.OnceValue(func() string { return digest(compilerEditsText, compilerFiles()) })
	libraryDigest  = sync.OnceValue(func() string { return digest(slices.Concat(libraryEditsText, fileEditsText), libraryFiles()) })
)

// files holds the content of files by their paths beneath GOROOT/src.
type files map[string][]byte

func compilerFiles() files { return embedded(added, "_src/cmd", "cmd") }

func libraryFiles() files {
	all := embedded(added, "_src", "")
	maps.DeleteFunc(all, func(name string, _ []byte) bool { return strings.HasPrefix(name, "cmd/") })
	maps.Copy(all, embedded(wire.Source, ".", "internal/distgear/wire"))
	maps.Copy(all, embedded(rounds.Source, ".", "internal/distgear/rounds"))
	return all
}

// embedded returns the files beneath the folder from as if they lay beneath the folder to.
func embedded(source embed.FS, from, to string) files {
	found := files{}
	_ = fs.WalkDir(source, from, func(name string, _ fs.DirEntry, _ error) error {
		if text, err := source.ReadFile(name); err == nil { // fails for folders only
			found[path.Join(to, strings.TrimPrefix(name, from+"/"))] = text
		}
		return nil
	})
	return found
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
