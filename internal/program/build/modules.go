package build

// This file lets a build mark roots in the module cache, where Go refuses overlays. For that build, an overlay of
// go.mod or go.work replaces the module by its own folder, which it names by way of a link.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A module is as `go list` describes it. Dir and GoMod are those of its replacement, if it has one.
type module struct {
	Path, Version, Dir, GoMod string
	Main                      bool
}

// leaveModuleCache returns the files of an overlay, of which none lies in the module cache. modules has the module
// for the folder of each file.
func (b *Builder) leaveModuleCache(ctx context.Context, files map[string][]byte, modules map[string]*module) (map[string][]byte, error) {
	var env struct{ GOMOD, GOWORK string }
	output, err := b.command(ctx, Plain, "env", "-json", "GOMOD", "GOWORK").Output()
	if err == nil {
		err = json.Unmarshal(output, &env)
	}
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}

	// A link keeps its path, so that Go's build cache knows the packages again. A copy tells such a link from the user's
	// own replacement by the name of this directory: see readReleasedModules in package copies.
	cache := filepath.Clean(b.moduleCache)
	links := filepath.Join(b.toolchain.Cache, fmt.Sprintf("modules-%.4x", sha256.Sum256([]byte(cache))))
	moved, edits := map[string][]byte{}, map[string]bool{}
	for path, text := range files {
		m := modules[filepath.Dir(path)]
		if !strings.HasPrefix(path, cache+"/") || m == nil || m.Version == "" {
			moved[path] = text
			continue
		}

		// `go work edit` would take an @ for the beginning of a version.
		link := links + strings.ReplaceAll(strings.TrimPrefix(m.Dir, cache), "@", "-")
		if err := makeLink(m.Dir, link); err != nil {
			return nil, err
		}
		moved[link+strings.TrimPrefix(path, m.Dir)], edits["-replace="+m.Path+"@"+m.Version+"="+link] = text, true

		// An old module has no go.mod in its folder, and a replacement needs one.
		if moved[filepath.Join(link, "go.mod")], err = os.ReadFile(m.GoMod); err != nil {
			return nil, err
		}
	}
	if len(edits) == 0 {
		return moved, nil
	}

	tool, file := "work", env.GOWORK
	if file == "" || file == "off" {
		tool = "mod"
		if file, err = filepath.Abs(b.resolve(cmp.Or(b.flag("modfile"), env.GOMOD))); err != nil {
			return nil, err
		}
	}
	moved[file], err = b.editModules(ctx, tool, file, slices.Sorted(maps.Keys(edits)))
	return moved, err
}

func makeLink(target, link string) error {
	err := os.MkdirAll(filepath.Dir(link), 0o750)
	if err == nil {
		err = os.Symlink(target, link)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil // an earlier build has made it
	}
	return err
}

// editModules returns the text of a go.mod or go.work with some edits, and leaves the file as it is.
func (b *Builder) editModules(ctx context.Context, tool, file string, edits []string) ([]byte, error) {
	var text bytes.Buffer
	edit := b.command(ctx, Plain, slices.Concat([]string{tool, "edit", "-print"}, edits, []string{file})...)
	edit.Stdout, edit.Stderr = &text, b.config.Stderr
	err := runGo(edit)
	return text.Bytes(), err
}
