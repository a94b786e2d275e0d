// Package patch changes the source of a Go package by the names of what it declares, so that one
// set of edits fits several releases of that source.
//
//	changed, err := patch.Apply(&build.Default, dir, added, patch.AtStart("T.Close", "closing($0)"))
//
// No edit moves a line: positions in stack traces stay those of the original. If the package lacks
// something that an edit names, Apply changes nothing and reports every such name.
package patch

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Edit is one change of a package. A function is named "f", a method "T.m".
type Edit func(*source) error

// source is a parsed package and the changes that were noted for it so far.
type source struct {
	fset  *token.FileSet
	files []*file
	added map[string]bool // the functions that the added files declare
}

type file struct {
	name    string
	text    []byte
	syntax  *ast.File
	splices []splice
}

// splice replaces the bytes from start up to end.
type splice struct {
	start, end int
	text       string
}

// Apply returns the new content of each file in dir that the edits change, by the file's name. It
// reads only the files that are built for target. The caller is going to add the files in added.
func Apply(target *build.Context, dir string, added map[string][]byte, edits ...Edit) (map[string][]byte, error) {
	s, err := parse(target, dir, added)
	if err != nil {
		return nil, err
	}

	var faults []error
	for _, edit := range edits {
		faults = append(faults, edit(s))
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}

	changed := map[string][]byte{}
	for _, f := range s.files {
		if len(f.splices) > 0 {
			changed[f.name] = f.spliced()
		}
	}
	return changed, nil
}

func parse(target *build.Context, dir string, added map[string][]byte) (*source, error) {
	listed, err := target.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}

	s := &source{fset: token.NewFileSet(), added: map[string]bool{}}
	for _, name := range listed.GoFiles {
		f := &file{name: name}
		if f.text, err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
		// A later release may use syntax that this parser does not know. What is understood of
		// such a file is kept, and an edit that needs the rest reports its name as missing.
		f.syntax, _ = parser.ParseFile(s.fset, name, f.text, parser.ParseComments|parser.SkipObjectResolution|parser.AllErrors)
		s.files = append(s.files, f)
	}

	for name, text := range added {
		if !strings.HasSuffix(name, ".go") {
			continue
		}
		syntax, err := parser.ParseFile(s.fset, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for fn := range functionsOf(syntax) {
			s.added[nameOf(fn)] = true
		}
	}
	return s, nil
}

func (f *file) offset(pos token.Pos) int { return int(pos - f.syntax.FileStart) }

func (f *file) textOf(n ast.Node) string { return string(f.text[f.offset(n.Pos()):f.offset(n.End())]) }

func (f *file) insert(at token.Pos, text string) { f.replace(at, at, text) }

// replace puts text in place of a range, followed by the line breaks that the range had.
func (f *file) replace(from, to token.Pos, text string) {
	start, end := f.offset(from), f.offset(to)
	breaks := strings.Repeat("\n", strings.Count(string(f.text[start:end]), "\n"))
	f.splices = append(f.splices, splice{start, end, text + breaks})
}

func (f *file) spliced() []byte {
	slices.SortStableFunc(f.splices, func(a, b splice) int { return cmp.Or(a.start-b.start, a.end-b.end) })

	var out []byte
	done := 0
	for _, s := range f.splices {
		out = append(append(out, f.text[done:s.start]...), s.text...)
		done = s.end
	}
	return append(out, f.text[done:]...)
}

func functionsOf(syntax *ast.File) iter.Seq[*ast.FuncDecl] {
	return func(yield func(*ast.FuncDecl) bool) {
		for _, decl := range syntax.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && !yield(fn) {
				return
			}
		}
	}
}

// nameOf returns the name by which edits refer to fn.
func nameOf(fn *ast.FuncDecl) string {
	if fn.Recv != nil {
		for n := range ast.Preorder(fn.Recv.List[0].Type) {
			if receiver, ok := n.(*ast.Ident); ok {
				return receiver.Name + "." + fn.Name.Name
			}
		}
	}
	return fn.Name.Name
}

// onFunction returns an edit that calls change for the named function.
func onFunction(name string, change func(*file, *ast.FuncDecl) error) Edit {
	return func(s *source) error {
		for _, f := range s.files {
			for fn := range functionsOf(f.syntax) {
				if nameOf(fn) == name {
					return change(f, fn)
				}
			}
		}
		return fmt.Errorf("func %s not found", name)
	}
}

// onMethods returns an edit that calls change for the exported methods of a type, but for some.
func onMethods(typeName string, except []string, change func(*source, *file, *ast.FuncDecl) error) Edit {
	return func(s *source) error {
		var results []error
		for _, f := range s.files {
			for fn := range functionsOf(f.syntax) {
				if strings.HasPrefix(nameOf(fn), typeName+".") && fn.Name.IsExported() && !slices.Contains(except, fn.Name.Name) {
					results = append(results, change(s, f, fn))
				}
			}
		}
		if len(results) == 0 {
			return fmt.Errorf("methods of %s not found", typeName)
		}
		return errors.Join(results...)
	}
}
