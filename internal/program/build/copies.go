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

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/program/roots"
	"github.com/distgear/distgear/internal/program/wrappers"
)

// ExecutableOfCopies is Executable for a woven program that tells its runtime where its roots are.
func (b *Builder) ExecutableOfCopies(ctx context.Context, targets []string, names roots.Names) (string, error) {
	marking, err := b.withRoots(ctx, targets, names)
	if err != nil {
		return "", err
	}
	executable, err := marking.Executable(ctx, Woven, targets)
	if err != nil {
		return "", err
	}
	return executable, b.approve(ctx)
}

func (b *Builder) approve(ctx context.Context) error {
	if b.ApproveCopies == nil {
		return nil
	}
	return b.ApproveCopies(ctx)
}

// NamesOf returns the names in the settings that a build must find in the source.
func NamesOf(s settings.Copies) roots.Names {
	return roots.Names{
		Roots: s.Roots, Fields: slices.Concat(s.Own, s.Shared), Settings: s.Settings, Join: s.Join, Inherit: s.Inherit,
		Hidden: s.HiddenInSource(), Statistics: s.Statistics,
	}
}

// withRoots returns a Builder for woven builds in whose source the roots are marked. It ends with b.
func (b *Builder) withRoots(ctx context.Context, targets []string, names roots.Names) (*Builder, error) {
	if hasVersion(targets) || b.flag("overlay") != "" || b.flag("cover") != "" {
		return nil, errors.New("a program with roots is built from its source as it is: without @version, -overlay and -cover")
	}
	packages, modules, err := b.listPackages(ctx, targets)
	if err != nil {
		return nil, err
	}

	var programs []string
	var mainModule *module
	for _, p := range packages {
		if p.Name == "main" {
			programs, mainModule = append(programs, p.ImportPath), modules[p.Dir]
		}
	}
	if len(programs) > 1 {
		return nil, fmt.Errorf("the roots are those of one program, and there are several (%s): name one", strings.Join(programs, ", "))
	}

	files, err := roots.Mark(packages, names)
	if err != nil {
		return nil, err
	}
	if err := replacePlugins(files, packages, mainModule); err != nil {
		return nil, err
	}
	for _, p := range packages {
		if m := modules[p.Dir]; m != nil && !m.Main {
			if err := wrappers.Guard(p, files); err != nil {
				return nil, err
			}
		}
	}
	if err := wrappers.InheritEnds(packages, files); err != nil {
		return nil, err
	}
	if files, err = b.leaveModuleCache(ctx, files, modules); err != nil {
		return nil, err
	}
	overlay, err := b.writeMarked(files)
	if err != nil {
		return nil, err
	}

	marking := *b
	marking.config.Flags = append(slices.Clone(b.config.Flags), "-overlay="+overlay)

	// Gin imports this codec, whose usual form writes to maps past the runtime, so a copy would refuse to join.
	if slices.ContainsFunc(packages, func(p roots.Package) bool { return p.ImportPath == "github.com/ugorji/go/codec" }) {
		tags := append(strings.Fields(strings.ReplaceAll(b.flag("tags"), ",", " ")), "codec.safe")
		marking.config.Flags = append(marking.config.Flags, "-tags="+strings.Join(tags, ","))
	}
	return &marking, nil
}

// listPackages also returns the module of each package, by the package's folder.
func (b *Builder) listPackages(ctx context.Context, targets []string) (packages []roots.Package, modules map[string]*module, err error) {
	var output bytes.Buffer
	list := b.command(ctx, Plain, slices.Concat([]string{"list", "-deps", "-json=ImportPath,Name,Dir,GoFiles,CgoFiles,Imports,Standard,Module"}, b.config.Flags, targets)...)
	list.Stdout, list.Stderr = &output, b.config.Stderr
	if err := runGo(list); err != nil {
		return nil, nil, err
	}

	modules = map[string]*module{}
	for decoder := json.NewDecoder(&output); decoder.More(); {
		var p struct {
			roots.Package

			CgoFiles []string
			Standard bool
			Module   *module
		}
		if err := decoder.Decode(&p); err != nil {
			return nil, nil, fmt.Errorf("go list: %w", err)
		}
		if !p.Standard {
			p.GoFiles = append(p.GoFiles, p.CgoFiles...)
			packages, modules[p.Dir] = append(packages, p.Package), p.Module
		}
	}
	return packages, modules, nil
}

// writeMarked returns the file for -overlay that replaces files.
func (b *Builder) writeMarked(files map[string][]byte) (string, error) {
	replacements := map[string]string{}
	for path, text := range files {
		replacements[path] = filepath.Join(b.work.Name(), "marked"+strconv.Itoa(len(replacements))+filepath.Ext(path))
		if err := os.WriteFile(replacements[path], text, 0o600); err != nil {
			return "", err
		}
	}

	overlay := filepath.Join(b.work.Name(), "marked.json")
	data, _ := json.Marshal(struct{ Replace map[string]string }{replacements}) // strings cannot fail
	return overlay, os.WriteFile(overlay, data, 0o600)
}
