package build

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/program/roots"
	"github.com/distgear/distgear/internal/settings"
)

// ExecutableOfCopies is Executable for a woven program that tells its runtime where its roots are.
func (b *Builder) ExecutableOfCopies(ctx context.Context, targets []string, names roots.Names) (string, error) {
	marking, err := b.withRoots(ctx, targets, names)
	if err != nil {
		return "", err
	}
	return marking.Executable(ctx, Woven, targets)
}

// NamesOf returns the names in the settings that a build must find in the source.
func NamesOf(s settings.Copies) roots.Names {
	return roots.Names{Roots: s.Roots, Fields: slices.Concat(s.Own, s.Shared), Join: s.Join}
}

// withRoots returns a Builder for woven builds in whose source the roots are marked. It ends with b.
func (b *Builder) withRoots(ctx context.Context, targets []string, names roots.Names) (*Builder, error) {
	if hasVersion(targets) || b.flag("overlay") != "" || b.flag("cover") != "" {
		return nil, errors.New("a program with roots is built from its source as it is: without @version, -overlay and -cover")
	}
	packages, err := b.listPackages(ctx, targets)
	if err != nil {
		return nil, err
	}

	var programs []string
	for _, p := range packages {
		if p.Name == "main" {
			programs = append(programs, p.ImportPath)
		}
	}
	if len(programs) > 1 {
		return nil, fmt.Errorf("the roots are those of one program, and there are several (%s): name one", strings.Join(programs, ", "))
	}

	files, err := roots.Mark(packages, names)
	if err != nil {
		return nil, err
	}
	overlay, err := b.writeMarked(ctx, files)
	if err != nil {
		return nil, err
	}

	marking := *b
	marking.config.Flags = append(slices.Clone(b.config.Flags), "-overlay="+overlay)
	return &marking, nil
}

func (b *Builder) listPackages(ctx context.Context, targets []string) (packages []roots.Package, err error) {
	var output bytes.Buffer
	list := b.command(ctx, Plain, slices.Concat([]string{"list", "-deps", "-json=ImportPath,Name,Dir,GoFiles,Standard"}, b.config.Flags, targets)...)
	list.Stdout, list.Stderr = &output, b.config.Stderr
	if err := runGo(list); err != nil {
		return nil, err
	}

	for decoder := json.NewDecoder(&output); decoder.More(); {
		var p struct {
			roots.Package

			Standard bool
		}
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if !p.Standard {
			packages = append(packages, p.Package)
		}
	}
	return packages, nil
}

// writeMarked returns the file for -overlay that replaces files.
func (b *Builder) writeMarked(ctx context.Context, files map[string][]byte) (string, error) {
	moduleCache, err := b.command(ctx, Plain, "env", "GOMODCACHE").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}

	replacements := map[string]string{}
	for path, text := range files {
		if strings.HasPrefix(path, strings.TrimSpace(string(moduleCache))+"/") {
			return "", fmt.Errorf("a root or the join lies in %s, and Go lets no build change its module cache; "+
				"name a variable of your own module, or run `go mod vendor`", path)
		}
		replacements[path] = filepath.Join(b.work.Name(), "marked"+strconv.Itoa(len(replacements))+".go")
		if err := os.WriteFile(replacements[path], text, 0o600); err != nil {
			return "", err
		}
	}

	overlay := filepath.Join(b.work.Name(), "marked.json")
	data, _ := json.Marshal(struct{ Replace map[string]string }{replacements}) // strings cannot fail
	return overlay, os.WriteFile(overlay, data, 0o600)
}
