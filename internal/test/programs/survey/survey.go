// Package survey reads a release of Go for what a woven program's barriers cannot see: state that
// the standard library changes in one process, functions of the runtime, and system calls.
//
//	names, err := survey.ChangingVariables(goroot)
//
// Its test compares each list with the verdicts in testdata, and fails at a name without one. So a
// new release is supported only after all that it adds has been judged:
//
//	go test ./internal/test/programs/survey -goroot /path/to/go
package survey

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// RuntimeFunctions returns the functions of the runtime that other code can call and hand memory
// to. The runtime has no barriers. They are those that package runtime exports, and those that it
// lends to other packages by linkname, as far as they have a parameter that may hold an address.
func RuntimeFunctions(goroot string) ([]string, error) {
	var names []string
	for _, pkg := range []string{"runtime", "internal/runtime/maps"} {
		files, err := parsePackage(goroot, pkg, parser.ParseComments, "goexperiment.swissmap")
		if err != nil {
			return nil, err
		}

		for _, file := range files {
			lent := linknames(file)
			for _, decl := range file.Decls {
				fn, ok := decl.(*ast.FuncDecl)
				if !ok || !takesAddress(fn.Recv) && !takesAddress(fn.Type.Params) {
					continue
				}
				if name := exportedName(fn); name != "" && pkg == "runtime" {
					names = append(names, "runtime."+name)
				}
				if target := lent[fn.Name.Name]; target != "" && fn.Body != nil && !strings.HasPrefix(target, "runtime.") {
					names = append(names, target)
				}
			}
		}
	}
	return sorted(names), nil
}

// linknames maps the local names in a file's linkname directives to their targets.
func linknames(file *ast.File) map[string]string {
	targets := map[string]string{}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if words := strings.Fields(comment.Text); len(words) == 3 && words[0] == "//go:linkname" {
				targets[words[1]] = words[2]
			}
		}
	}
	return targets
}

// exportedName returns the name of a function or Type.Method, or "" if either is private.
func exportedName(fn *ast.FuncDecl) string {
	name := fn.Name.Name
	if fn.Recv != nil {
		name = rootName(fn.Recv.List[0].Type) + "." + name
	}
	if !ast.IsExported(name) || !fn.Name.IsExported() {
		return ""
	}
	return name
}

func takesAddress(parameters *ast.FieldList) bool {
	values := regexp.MustCompile(`^(bool|string|byte|u?int\d*|float\d+)$`)
	return parameters != nil && slices.ContainsFunc(parameters.List, func(field *ast.Field) bool {
		name, isName := field.Type.(*ast.Ident)
		return !isName || !values.MatchString(name.Name)
	})
}

// SystemCalls returns the names of the system calls on amd64 and arm64, in lower case. The go
// command's copy of golang.org/x/sys knows those that are younger than package syscall.
func SystemCalls(goroot string) ([]string, error) {
	var names []string
	for _, arch := range []string{"amd64", "arm64"} {
		text, err := os.ReadFile(filepath.Join(goroot, "src/cmd/vendor/golang.org/x/sys/unix", "zsysnum_linux_"+arch+".go"))
		if err != nil {
			return nil, err
		}
		for _, match := range regexp.MustCompile(`(?m)^\s*SYS_(\w+)\s*=`).FindAllSubmatch(text, -1) {
			names = append(names, strings.ToLower(string(match[1])))
		}
	}
	return sorted(names), nil
}

// packages returns the paths of the standard library's packages.
func packages(goroot string) (paths []string, err error) {
	err = fs.WalkDir(os.DirFS(filepath.Join(goroot, "src")), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.IsDir() || path == ".":
			return err
		case path == "cmd" || entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), "_"):
			return fs.SkipDir
		}
		paths = append(paths, path)
		return nil
	})
	return paths, err
}

// parsePackage parses the files that are built on Linux for amd64. There may be none.
func parsePackage(goroot, path string, mode parser.Mode, experiments ...string) ([]*ast.File, error) {
	target := build.Default
	target.GOOS, target.GOARCH, target.CgoEnabled = "linux", "amd64", true
	target.ReleaseTags = append(slices.Clone(target.ReleaseTags), "go1.27", "go1.28")
	target.ToolTags = append(slices.Clone(target.ToolTags), experiments...)

	dir := filepath.Join(goroot, "src", path)
	listed, err := target.ImportDir(dir, 0)
	if _, empty := errors.AsType[*build.NoGoError](err); empty || listed.Name == "main" {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var files []*ast.File
	for _, name := range slices.Concat(listed.GoFiles, listed.CgoFiles) {
		// A later release may use syntax that this parser does not know. It understands the rest.
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, mode|parser.SkipObjectResolution|parser.AllErrors)
		if file == nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func sorted(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
