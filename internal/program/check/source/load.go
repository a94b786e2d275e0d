package source

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/resources"
)

// maxErrors is the number of errors that are shown for a package, as with Go's compiler.
const maxErrors = 10

// A Query names the packages to read.
type Query struct {
	Go         func(ctx context.Context, args ...string) *exec.Cmd // makes a go command; required
	Dir        string                                              // where it runs; empty means as Go has set it
	BuildFlags []string                                            // Go's own, each as -name or -name=value
	Packages   []string                                            // patterns or files; none means "."
}

// Program is the source of the checked packages and all their imports.
type Program struct {
	Fset     *token.FileSet
	Info     *types.Info         // of all packages outside the standard library
	Packages []*Package          // those packages, imports first
	ByPath   map[string]*Package // with the standard library

	Replaced  map[string]string       // the files of an overlay, by the paths that they stand for
	fullNames map[types.Object]string // the results of CalleeName
}

// Package is one package. The exported fields are those of `go list -json`.
type Package struct {
	ImportPath, Dir   string
	Standard, DepOnly bool
	GoFiles, CgoFiles []string
	Imports           []string
	ImportMap         map[string]string
	Module            *module
	Error             *struct{ Pos, Err string }

	Files []*ast.File
	Types *types.Package

	IsInstrument bool // it logs, measures or traces
	IsFramework  bool // it serves requests, and keeps no state of its users

	SkipsBodies   bool // only its declarations are read, as with the standard library
	KeepsComments bool
}

type module struct {
	Path, Version string
	Main          bool
}

const listedFields = "ImportPath,Dir,Standard,DepOnly,GoFiles,CgoFiles,Imports,ImportMap,Module,Error"

// IsOwn reports whether the user named the package or can change it.
func (p *Package) IsOwn() bool { return !p.DepOnly || p.Module != nil && p.Module.Main }

// PlainPath returns the import path without the suffix by which `go list -test` marks a package that is built for a test.
func (p *Package) PlainPath() string {
	path, _, _ := strings.Cut(p.ImportPath, " ")
	return path
}

// ModulePath returns "" for a package without a module.
func (p *Package) ModulePath() string { return cmp.Or(p.Module, &module{}).Path }

// Load reads a program from source. Export data would spare it the standard library, but has to be
// compiled first, and its format changes with the user's Go release.
func Load(ctx context.Context, q Query, listed []*Package) (*Program, error) {
	replaced, err := ReadOverlay(q)
	if err != nil {
		return nil, fmt.Errorf("-overlay: %w", err)
	}

	p := &Program{Fset: token.NewFileSet(), Replaced: replaced, ByPath: map[string]*Package{}, fullNames: map[types.Object]string{}, Info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Implicits: map[ast.Node]types.Object{}, Instances: map[*ast.Ident]types.Instance{},
	}}
	for _, pkg := range listed {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := p.parse(pkg, replaced); err != nil {
			return nil, err
		}
		if err := p.typeCheck(pkg); err != nil {
			return nil, err
		}

		p.ByPath[pkg.ImportPath] = pkg
		pkg.classify()
		if pkg.Standard || pkg.SkipsBodies {
			pkg.Files = nil
		}
		if !pkg.Standard {
			p.Packages = append(p.Packages, pkg)
		}
	}

	if len(p.Packages) == 0 {
		return nil, fmt.Errorf("no package outside the standard library matches %s", strings.Join(q.Packages, " "))
	}
	return p, nil
}

// List returns the packages and their imports, imports first.
func List(ctx context.Context, q Query) ([]*Package, error) {
	args := []string{"list", "-e", "-deps", "-json=" + listedFields}
	// A profile makes go list repeat each package for each program.
	cmd := q.Go(ctx, slices.Concat(args, q.BuildFlags, []string{"-pgo=off", "--"}, q.Packages)...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = cmp.Or(q.Dir, cmd.Dir), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}

	var listed []*Package
	var faults []error
	for decoder := json.NewDecoder(&stdout); decoder.More(); {
		pkg := new(Package)
		if err := decoder.Decode(pkg); err != nil {
			return nil, fmt.Errorf("reading the output of go list: %w", err)
		}
		if pkg.Error != nil {
			faults = append(faults, errors.New(strings.TrimPrefix(pkg.Error.Pos+": "+pkg.Error.Err, ": ")))
		}
		listed = append(listed, pkg)
	}
	return listed, errors.Join(faults...)
}

// ReadOverlay returns the files that Go's flag -overlay replaces, by their absolute paths.
func ReadOverlay(q Query) (map[string]string, error) {
	dir, err := filepath.Abs(q.Dir)
	if err != nil {
		return nil, err
	}
	absolute := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(dir, path)
	}

	replaced := map[string]string{}
	for _, flag := range q.BuildFlags {
		path, ok := strings.CutPrefix(strings.TrimLeft(flag, "-"), "overlay=")
		if !ok || path == "" {
			continue
		}

		text, err := os.ReadFile(absolute(path))
		if err != nil {
			return nil, err
		}
		var overlay struct{ Replace map[string]string }
		if err := json.Unmarshal(text, &overlay); err != nil {
			return nil, err
		}
		for from, to := range overlay.Replace {
			replaced[absolute(from)] = absolute(to)
		}
	}
	return replaced, nil
}

func (p *Program) parse(pkg *Package, replaced map[string]string) error {
	mode := parser.SkipObjectResolution
	if pkg.KeepsComments {
		mode |= parser.ParseComments
	}

	for _, name := range slices.Concat(pkg.GoFiles, pkg.CgoFiles) {
		path := name // absolute if the go command has generated the file
		if !filepath.IsAbs(name) {
			path = filepath.Join(pkg.Dir, name)
		}
		text, err := os.ReadFile(cmp.Or(replaced[path], path))
		if err != nil {
			return err
		}

		file, err := parser.ParseFile(p.Fset, path, text, mode)
		if err != nil && !pkg.Standard {
			return err
		}
		file.GoVersion = "" // go/types refuses files for a release after its own
		pkg.Files = append(pkg.Files, file)
	}
	if !pkg.Standard {
		declareTypesOfC(pkg)
	}
	return nil
}

// typeCheck sets pkg.types. It ignores errors in the standard library, which may be newer than
// go/types, and in packages with cgo, whose C types are unknown.
func (p *Program) typeCheck(pkg *Package) error {
	var faults []error
	skipsBodies := pkg.Standard || pkg.SkipsBodies
	config := types.Config{
		Importer: importer{p, pkg}, IgnoreFuncBodies: skipsBodies, FakeImportC: true,
		Error: func(err error) { faults = append(faults, err) },
	}
	info := p.Info
	if skipsBodies {
		info = nil
	}

	pkg.Types, _ = config.Check(pkg.PlainPath(), p.Fset, pkg.Files, info) // faults has the error
	if skipsBodies || len(pkg.CgoFiles) > 0 {
		return nil
	}
	return errors.Join(faults[:min(len(faults), maxErrors)]...)
}

// importer resolves the imports of one package.
type importer struct {
	program *Program
	from    *Package
}

// Import implements types.Importer.
func (i importer) Import(path string) (*types.Package, error) {
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	if pkg := i.program.ByPath[cmp.Or(i.from.ImportMap[path], path)]; pkg != nil {
		return pkg.Types, nil
	}
	return nil, errors.New("go list does not name it")
}

// IsStandard reports whether the standard library declares object.
func (p *Program) IsStandard(object types.Object) bool {
	pkg := p.PackageOf(object)
	return pkg != nil && pkg.Standard
}

// PackageOf returns the package that declares object, or nil.
func (p *Program) PackageOf(object types.Object) *Package {
	if object == nil || object.Pkg() == nil {
		return nil
	}
	return p.ByPath[object.Pkg().Path()]
}

// ImportedBy returns the part of the program that one main package consists of.
func (p *Program) ImportedBy(command *Package) *Program {
	imported := map[*types.Package]bool{command.Types: true}
	for _, pkg := range slices.Backward(p.Packages) {
		for _, other := range pkg.Types.Imports() {
			imported[other] = imported[other] || imported[pkg.Types]
		}
	}

	subset := *p
	subset.Packages = slices.DeleteFunc(slices.Clone(p.Packages), func(pkg *Package) bool { return !imported[pkg.Types] })
	return &subset
}

// Commands returns the main packages that the user has named.
func (p *Program) Commands() []*Package {
	return slices.DeleteFunc(slices.Clone(p.Packages), func(pkg *Package) bool { return pkg.DepOnly || pkg.Types.Name() != "main" })
}

// Where names the line of a node within a sentence.
func (p *Program) Where(node ast.Node) string {
	at := p.Fset.Position(node.Pos())
	return fmt.Sprintf("%s:%d", filepath.Base(at.Filename), at.Line)
}

func (p *Package) classify() {
	if p.IsOwn() {
		return // the user's package "log" may well be a store
	}

	// Like a logger, the encoder of protocol buffers is given all kinds of values. Its well-known types are data.
	elements := strings.Split(p.ImportPath, "/")
	isEncoder := slices.Contains(elements, "protobuf") && !slices.Contains(elements, "types")
	p.IsInstrument, p.IsFramework = resources.IsInstrument(p.ImportPath) || isEncoder, resources.IsFramework(p.ImportPath)
}
