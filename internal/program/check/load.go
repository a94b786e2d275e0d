package check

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
	"path/filepath"
	"slices"
	"strings"
)

// maxErrors is the number of errors that are shown for a package, as with Go's compiler.
const maxErrors = 10

// program is the source of the checked packages and all their imports.
type program struct {
	fset     *token.FileSet
	info     *types.Info               // of all packages outside the standard library
	packages []*sourcePackage          // those packages, imports first
	byPath   map[string]*sourcePackage // with the standard library

	replaced  map[string]string       // the files of an overlay, by the paths that they stand for
	fullNames map[types.Object]string // the results of calleeName
}

// sourcePackage is one package. The exported fields are those of `go list -json`.
type sourcePackage struct {
	ImportPath, Dir   string
	Standard, DepOnly bool
	GoFiles, CgoFiles []string
	Imports           []string
	ImportMap         map[string]string
	Module            *module
	Error             *struct{ Pos, Err string }

	files []*ast.File
	types *types.Package

	isInstrument bool // it logs, measures or traces
	isFramework  bool // it serves requests, and keeps no state of its users

	skipsBodies   bool // only its declarations are read, as with the standard library
	keepsComments bool
}

type module struct {
	Path, Version string
	Main          bool
}

const listedFields = "ImportPath,Dir,Standard,DepOnly,GoFiles,CgoFiles,Imports,ImportMap,Module,Error"

// isOwn reports whether the user named the package or can change it.
func (p *sourcePackage) isOwn() bool { return !p.DepOnly || p.Module != nil && p.Module.Main }

// path returns the import path without the suffix by which `go list -test` marks a package that is built for a test.
func (p *sourcePackage) path() string {
	path, _, _ := strings.Cut(p.ImportPath, " ")
	return path
}

func (p *sourcePackage) modulePath() string { return cmp.Or(p.Module, &module{}).Path }

// load reads a program from source. Export data would spare it the standard library, but has to be
// compiled first, and its format changes with the user's Go release.
func load(ctx context.Context, o Options, listed []*sourcePackage) (*program, error) {
	replaced, err := readOverlay(o)
	if err != nil {
		return nil, fmt.Errorf("-overlay: %w", err)
	}

	p := &program{fset: token.NewFileSet(), replaced: replaced, byPath: map[string]*sourcePackage{}, fullNames: map[types.Object]string{}, info: &types.Info{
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

		p.byPath[pkg.ImportPath] = pkg
		pkg.classify()
		if pkg.Standard || pkg.skipsBodies {
			pkg.files = nil
		}
		if !pkg.Standard {
			p.packages = append(p.packages, pkg)
		}
	}

	if len(p.packages) == 0 {
		return nil, fmt.Errorf("no package outside the standard library matches %s", strings.Join(o.Packages, " "))
	}
	return p, nil
}

// listPackages returns the packages and their imports, imports first.
func listPackages(ctx context.Context, o Options) ([]*sourcePackage, error) {
	args := []string{"list", "-e", "-deps", "-json=" + listedFields}
	// A profile makes go list repeat each package for each program.
	cmd := o.Go(ctx, slices.Concat(args, o.BuildFlags, []string{"-pgo=off", "--"}, o.Packages)...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = cmp.Or(o.Dir, cmd.Dir), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}

	var listed []*sourcePackage
	var faults []error
	for decoder := json.NewDecoder(&stdout); decoder.More(); {
		pkg := new(sourcePackage)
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

// readOverlay returns the files that Go's flag -overlay replaces, by their absolute paths.
func readOverlay(o Options) (map[string]string, error) {
	dir, err := filepath.Abs(o.Dir)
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
	for _, flag := range o.BuildFlags {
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

func (p *program) parse(pkg *sourcePackage, replaced map[string]string) error {
	mode := parser.SkipObjectResolution
	if pkg.keepsComments {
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

		file, err := parser.ParseFile(p.fset, path, text, mode)
		if err != nil && !pkg.Standard {
			return err
		}
		file.GoVersion = "" // go/types refuses files for a release after its own
		pkg.files = append(pkg.files, file)
	}
	if !pkg.Standard {
		declareTypesOfC(pkg)
	}
	return nil
}

// typeCheck sets pkg.types. It ignores errors in the standard library, which may be newer than
// go/types, and in packages with cgo, whose C types are unknown.
func (p *program) typeCheck(pkg *sourcePackage) error {
	var faults []error
	skipsBodies := pkg.Standard || pkg.skipsBodies
	config := types.Config{
		Importer: importer{p, pkg}, IgnoreFuncBodies: skipsBodies, FakeImportC: true,
		Error: func(err error) { faults = append(faults, err) },
	}
	info := p.info
	if skipsBodies {
		info = nil
	}

	pkg.types, _ = config.Check(pkg.path(), p.fset, pkg.files, info) // faults has the error
	if skipsBodies || len(pkg.CgoFiles) > 0 {
		return nil
	}
	return errors.Join(faults[:min(len(faults), maxErrors)]...)
}

// importer resolves the imports of one package.
type importer struct {
	program *program
	from    *sourcePackage
}

// Import implements types.Importer.
func (i importer) Import(path string) (*types.Package, error) {
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	if pkg := i.program.byPath[cmp.Or(i.from.ImportMap[path], path)]; pkg != nil {
		return pkg.types, nil
	}
	return nil, errors.New("go list does not name it")
}

// isStandard reports whether the standard library declares object.
func (p *program) isStandard(object types.Object) bool {
	pkg := p.packageOf(object)
	return pkg != nil && pkg.Standard
}

// packageOf returns the package that declares object, or nil.
func (p *program) packageOf(object types.Object) *sourcePackage {
	if object == nil || object.Pkg() == nil {
		return nil
	}
	return p.byPath[object.Pkg().Path()]
}

// importedBy returns the part of the program that one main package consists of.
func (p *program) importedBy(command *sourcePackage) *program {
	imported := map[*types.Package]bool{command.types: true}
	for _, pkg := range slices.Backward(p.packages) {
		for _, other := range pkg.types.Imports() {
			imported[other] = imported[other] || imported[pkg.types]
		}
	}

	subset := *p
	subset.packages = slices.DeleteFunc(slices.Clone(p.packages), func(pkg *sourcePackage) bool { return !imported[pkg.types] })
	return &subset
}
