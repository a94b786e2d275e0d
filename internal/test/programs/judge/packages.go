package main

// This file finds the packages that an argument names, and builds their test binaries.

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/toolchain"
)

// hopPackage is the import path of _hop within the woven standard library.
const hopPackage = "distgearhop"

// oldestLanguage is the version of the language that the changed files need, for generic functions.
const oldestLanguage = "1.18"

//go:embed _hop/hop.go
var hopSource []byte

// A goPackage is a package as `go list` describes it.
type goPackage struct {
	ImportPath, Dir, Export            string
	Standard                           bool
	GoFiles, TestGoFiles, XTestGoFiles []string
	TestEmbedFiles, XTestEmbedFiles    []string
	Imports, TestImports, XTestImports []string
	ImportMap                          map[string]string
	Module                             *struct{ Path string }

	workspace
}

// A workspace is the folder in which the go command runs for a package.
type workspace struct {
	tools *toolchain.Toolchain
	dir   string // empty means the working directory
	own   bool   // it holds a copy of a module, whose go.mod may be changed
}

// run runs a go command in the workspace and returns its standard output.
func (w workspace) run(cmd *exec.Cmd) ([]byte, error) {
	cmd.Dir = w.dir
	cmd.Env = cmd.Environ() // sets PWD
	if w.own {
		cmd.Env = append(cmd.Env, "GOWORK=off", "GOFLAGS=-mod=mod -buildvcs=false")
	}

	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("go %s: %w\n%s", cmd.Args[1], err, &stderr)
	}
	return out, nil
}

// list decodes the output of `go list -json`.
func (w workspace) list(cmd *exec.Cmd) (packages []*goPackage, err error) {
	out, err := w.run(cmd)
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := &goPackage{workspace: w}
		if err := decoder.Decode(p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// listTarget returns the packages with tests that one argument names.
func listTarget(ctx context.Context, tools *toolchain.Toolchain, target string) ([]*goPackage, error) {
	w, pattern := workspace{tools: tools}, target
	if module, rest, versioned := strings.Cut(target, "@"); versioned {
		release, within, found := strings.Cut(rest, "/")
		if !found {
			within = "..."
		}

		var err error
		if w, err = copyModule(ctx, tools, module, release); err != nil {
			return nil, err
		}
		pattern = "./" + within
	}

	// Only the user's GOROOT has tests. With -test, go also resolves the files that tests embed.
	packages, err := w.list(tools.Plain(ctx, "list", "-e", "-test", "-json", pattern))
	if err != nil {
		return nil, err
	}
	packages = slices.DeleteFunc(packages, func(p *goPackage) bool {
		isVariant := strings.Contains(p.ImportPath, " [")
		return isVariant || len(p.TestGoFiles)+len(p.XTestGoFiles) == 0
	})
	if len(packages) == 0 {
		return nil, errors.New("no package with tests")
	}
	return packages, nil
}

// copyModule makes a module the main module of a folder, because Go refuses overlays in the module
// cache. The folder is always the same, so that the build cache serves a second run.
func copyModule(ctx context.Context, tools *toolchain.Toolchain, path, release string) (workspace, error) {
	w := workspace{tools: tools, dir: tools.Cache, own: true}
	out, err := w.run(tools.Plain(ctx, "mod", "download", "-json", path+"@"+release))
	if err != nil {
		return w, fmt.Errorf("%w%s", err, out)
	}
	var module struct{ Dir, GoMod, Version string }
	if err := json.Unmarshal(out, &module); err != nil {
		return w, err
	}

	// For a module without go.mod, the go command has made one.
	goMod, err := os.ReadFile(module.GoMod)
	if err != nil {
		return w, err
	}
	w.dir = filepath.Join(tools.Cache, "judged", path+"@"+module.Version)
	err = errors.Join(os.RemoveAll(w.dir), os.CopyFS(w.dir, os.DirFS(module.Dir)), os.WriteFile(filepath.Join(w.dir, "go.mod"), goMod, 0o600))
	if err != nil {
		return w, err
	}

	if out, err = w.run(tools.Plain(ctx, "mod", "edit", "-json")); err != nil {
		return w, err
	}
	var declared struct{ Go string }
	if err := json.Unmarshal(out, &declared); err != nil {
		return w, err
	}
	if version.Compare("go"+declared.Go, "go"+oldestLanguage) < 0 {
		_, err = w.run(tools.Plain(ctx, "mod", "edit", "-go="+oldestLanguage))
	}
	return w, err
}

// buildPlainTests builds the unchanged tests with the user's own Go, and returns the binary's path.
func (p *goPackage) buildPlainTests(ctx context.Context, dir string) (string, error) {
	binary := filepath.Join(dir, "plain.test")
	_, err := p.run(exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, p.ImportPath))
	return binary, err
}

// buildTests writes the changed test files and the test binary to dir, and returns the binary's path.
func (p *goPackage) buildTests(ctx context.Context, dir string) (string, error) {
	changed, err := p.rewriteTests(ctx)
	if err != nil {
		return "", err
	}

	// The woven GOROOT has neither tests nor testdata, so the overlay adds them.
	library, wovenDir := filepath.Join(p.tools.WovenRoot(), "src"), p.Dir
	if p.Standard {
		wovenDir = filepath.Join(library, p.ImportPath)
	}
	replace := map[string]string{filepath.Join(library, hopPackage, "hop.go"): filepath.Join(dir, "hop.go")}
	for _, name := range slices.Concat(p.TestEmbedFiles, p.XTestEmbedFiles) {
		if p.Standard {
			replace[filepath.Join(wovenDir, name)] = filepath.Join(p.Dir, name)
		}
	}
	for name := range changed {
		replace[filepath.Join(wovenDir, name)] = filepath.Join(dir, name)
	}

	changed["hop.go"] = hopSource
	if changed["overlay.json"], err = json.Marshal(map[string]any{"Replace": replace}); err != nil {
		return "", err
	}
	for name, text := range changed {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			return "", err
		}
	}

	binary := filepath.Join(dir, filepath.Base(p.ImportPath)+".test")
	_, err = p.run(p.tools.Woven(ctx, "test", "-c", "-vet=off", "-ldflags=-s -w",
		"-overlay", filepath.Join(dir, "overlay.json"), "-o", binary, p.ImportPath))
	return binary, err
}
