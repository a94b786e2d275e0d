package main

// This file changes test files: f(x) becomes distgearhop.Maker(7, f)(x), or the same with User.
// All lines keep their numbers.

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A rewriter changes the test files of one package.
type rewriter struct {
	*goPackage
	files *token.FileSet
	info  *types.Info
	sites int // the calls that hop so far
}

// rewriteTests returns the new text of every test file, by name.
func (p *goPackage) rewriteTests(ctx context.Context) (map[string][]byte, error) {
	r := &rewriter{goPackage: p, files: token.NewFileSet(), info: &types.Info{
		Uses:      map[*ast.Ident]types.Object{},
		Types:     map[ast.Expr]types.TypeAndValue{},
		Instances: map[*ast.Ident]types.Instance{},
	}}
	syntax, err := r.checkTypes(ctx)
	if err != nil {
		return nil, err
	}

	changed := map[string][]byte{}
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		if changed[name], err = os.ReadFile(filepath.Join(p.Dir, name)); err != nil {
			return nil, err
		}

		// A package whose own files do not import testing may be one that the hops import.
		if slices.Contains(p.XTestGoFiles, name) || slices.Contains(p.TestImports, "testing") {
			changed[name] = r.rewrite(syntax[name], changed[name])
		}
	}
	return changed, nil
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// checkTypes parses the package with its tests, and fills r.info.
func (r *rewriter) checkTypes(ctx context.Context) (map[string]*ast.File, error) {
	compiled, err := r.compiledImports(ctx)
	if err != nil {
		return nil, err
	}

	// Type errors are left to the compiler. Some arise only here, where a helper of the tests imports
	// the package without its test files.
	var tested *types.Package
	config := types.Config{Error: func(error) {}, Importer: importerFunc(func(path string) (*types.Package, error) {
		if path == r.ImportPath {
			return tested, nil
		}
		return compiled.Import(cmp.Or(r.ImportMap[path], path))
	})}

	syntax := map[string]*ast.File{}
	check := func(path string, names []string) (*types.Package, error) {
		var files []*ast.File
		for _, name := range names {
			file, err := parser.ParseFile(r.files, filepath.Join(r.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			syntax[name], files = file, append(files, file)
		}
		checked, _ := config.Check(path, r.files, files, r.info)
		return checked, nil
	}

	if tested, err = check(r.ImportPath, slices.Concat(r.GoFiles, r.TestGoFiles)); err != nil {
		return nil, err
	}
	_, err = check(r.ImportPath+"_test", r.XTestGoFiles)
	return syntax, err
}

// compiledImports compiles what the package and its tests import, which the build needs anyway.
func (r *rewriter) compiledImports(ctx context.Context) (types.Importer, error) {
	args := slices.Concat([]string{"list", "-e", "-export", "-json=ImportPath,Export", "testing"}, r.Imports, r.TestImports, r.XTestImports)
	packages, err := r.list(r.tools.Woven(ctx, slices.DeleteFunc(args, func(path string) bool { return path == r.ImportPath })...))
	if err != nil {
		return nil, err
	}

	exports := map[string]string{}
	for _, p := range packages {
		exports[p.ImportPath] = p.Export
	}
	return importer.ForCompiler(r.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }), nil
}

// countsAllocations matches the names of functions in which nothing hops, because a hop allocates.
var countsAllocations = regexp.MustCompile(`(?i)alloc(s|ation)|^Test.*(alloc|escapes$)`)

func (r *rewriter) rewrite(file *ast.File, source []byte) []byte {
	type insertion struct {
		at   token.Pos
		text string
	}
	var insertions []insertion

	// The call of a go or defer statement stays: a goroutine travels by itself, and recover works
	// only in the function that was deferred.
	var postponed *ast.CallExpr
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			return !countsAllocations.MatchString(node.Name.Name)
		case *ast.GoStmt:
			postponed = node.Call
		case *ast.DeferStmt:
			postponed = node.Call
		case *ast.CallExpr:
			if name := calledName(node); name != nil && countsAllocations.MatchString(name.Name) {
				return false
			}
			if to := r.destination(node); to != stays && node != postponed {
				r.sites++
				insertions = append(insertions,
					insertion{node.Fun.Pos(), fmt.Sprintf("%s.%s(%d, ", hopPackage, to, r.sites)}, insertion{node.Fun.End(), ")"})
			}
		}
		return true
	})
	if len(insertions) == 0 {
		return source
	}

	// In a.B().C() two insertions have one place, and that of the outer call must come first.
	insertions = append(insertions, insertion{file.Name.End(), fmt.Sprintf("; import %q", hopPackage)})
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(a.at, b.at) })

	var text []byte
	copied := 0
	for _, in := range insertions {
		offset := r.files.File(in.at).Offset(in.at)
		text = append(append(text, source[copied:offset]...), in.text...)
		copied = offset
	}
	return append(text, source[copied:]...)
}

// A destination is where a call runs. Its value names a function of _hop.
type destination string

const (
	stays   destination = ""
	toMaker destination = "Maker"
	toUser  destination = "User"
)

// scaffolding lists the packages, with those beneath them, that tests use for other things than
// computing. Calls of them stay, unless they are being judged.
var scaffolding = strings.Fields("bytes context errors flag fmt io/fs iter log math/rand net os path reflect runtime strings sync syscall testing time internal/testenv")

// destination decides where a call runs. The aim is a member that uses an object and has never run
// its constructor.
func (r *rewriter) destination(call *ast.CallExpr) destination {
	name := calledName(call)
	callee := r.info.Uses[name]
	if callee == nil || callee.Pkg() == nil || !r.info.Types[call.Fun].IsValue() {
		return stays // a literal, a conversion or a built-in function
	}
	signature, ok := callee.Type().Underlying().(*types.Signature)
	if _, generic := r.info.Instances[name]; !ok || generic || r.drivesTest(call) {
		return stays
	}

	path := callee.Pkg().Path()
	judged := path == r.ImportPath || r.Module != nil && isWithin(path, r.Module.Path)
	if !judged && slices.ContainsFunc(scaffolding, func(root string) bool { return isWithin(path, root) }) {
		return stays
	}

	// A helper of the tests stays, because the calls within it hop. A function in a table of test
	// cases is usually one of the package.
	if strings.HasSuffix(r.files.Position(callee.Pos()).Filename, "_test.go") {
		if variable, ok := callee.(*types.Var); !ok || !variable.IsField() {
			return stays
		}
		judged = true
	}

	switch _, isFunction := callee.(*types.Func); {
	case r.Standard && isFunction && !callee.Exported():
		return stays // it may set up what each process has for itself, and no program can call it
	case signature.Recv() != nil, takesObject(signature) && !strings.HasPrefix(strings.ToLower(name.Name), "new"):
		return toUser
	case judged:
		return toMaker
	}
	return stays
}

// calledName returns the f of f() and of x.f(), or nil.
func calledName(call *ast.CallExpr) *ast.Ident {
	switch function := ast.Unparen(call.Fun).(type) {
	case *ast.Ident:
		return function
	case *ast.SelectorExpr:
		return function.Sel
	}
	return nil
}

// drivesTest reports whether a call is given a testing.T or the like, as an assertion is.
func (r *rewriter) drivesTest(call *ast.CallExpr) bool {
	return slices.ContainsFunc(call.Args, func(argument ast.Expr) bool {
		t := r.info.TypeOf(argument)
		return t != nil && strings.HasPrefix(strings.TrimPrefix(t.String(), "*"), "testing.")
	})
}

// takesObject reports whether a function has a parameter that is a pointer or an interface.
func takesObject(signature *types.Signature) bool {
	for parameter := range signature.Params().Variables() {
		switch parameter.Type().Underlying().(type) {
		case *types.Pointer, *types.Interface:
			return true
		}
	}
	return false
}

func isWithin(path, root string) bool { return path == root || strings.HasPrefix(path, root+"/") }
