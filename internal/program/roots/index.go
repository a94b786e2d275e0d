package roots

// This file lists what the user can name.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/duties"
)

type index struct {
	positions                       *token.FileSet
	files                           map[string]source
	roots, fields, moments, returns []*declaration
	typesAndFields                  []*declaration
	assignments                     []assignment
	functions                       map[*declaration]function // of returns
}

// An assignment gives the result of a call to a variable, or to a part of one.
type assignment struct {
	at       token.Pos
	callee   string    // without its package or receiver
	variable [2]string // its long name if it is local, and if it is not
}

type source struct {
	text   []byte
	syntax *ast.File
}

// A declaration is something with a name.
type declaration struct {
	short, long string // with the package's name, and with its import path
	mark        marker // nil for a field
}

// A marker returns the code for the name as the user has written it.
type marker func(name string) []insertion

func (p *Package) declare(name string, mark marker) *declaration {
	return &declaration{p.Name + "." + name, p.ImportPath + "." + name, mark}
}

// mayBeMeant reports whether one of the names may lie in the package. Most of a large program need not be read.
func (p *Package) mayBeMeant(names Names) bool {
	file, _, _ := strings.Cut(names.Join, ":")
	return p.Name == "main" || slices.Contains(p.GoFiles, filepath.Base(file)) ||
		slices.ContainsFunc(slices.Concat(names.Roots, names.Fields, names.Settings, names.Hidden, names.Statistics, names.inheritedFunctions(), []string{names.Join, names.joinsAfter()}), func(name string) bool {
			return strings.HasPrefix(name, p.Name+".") || strings.Contains(name, filepath.Base(p.ImportPath)+".")
		})
}

func readIndex(packages []Package, names Names) (*index, error) {
	x := &index{positions: token.NewFileSet(), files: map[string]source{}, functions: map[*declaration]function{}}
	for _, p := range packages {
		if !p.mayBeMeant(names) {
			continue
		}
		declared := &duties.Package{}
		for _, name := range p.GoFiles {
			if err := x.addFile(&p, filepath.Join(p.Dir, name), declared); err != nil {
				return nil, err
			}
		}
	}
	return x, nil
}

// addFile also adds the file's declarations to those of its package.
func (x *index) addFile(p *Package, path string, declared *duties.Package) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	syntax, err := parser.ParseFile(x.positions, path, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	x.files[path] = source{text, syntax}
	declared.Add(syntax)

	functions := 0
	for _, decl := range syntax.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			if f.Body != nil {
				x.addFunction(p, f, function{path: path, number: functions, declared: declared, syntax: f})
			}
			functions++
		}
		for _, variable := range variablesOf(decl) {
			x.addVariable(p, variable, func(name string) []insertion {
				return []insertion{{syntax.FileEnd, "\nfunc init() { " + noteRoot(name, variable, false) + " }\n"}}
			})
		}
	}
	for node := range ast.Preorder(syntax) {
		if spec, ok := node.(*ast.TypeSpec); ok {
			before := len(x.fields)
			x.addFields(p, spec)
			if !spec.Assign.IsValid() { // no value has the name of an alias
				x.typesAndFields = append(append(x.typesAndFields, p.declare(spec.Name.Name, nil)), x.fields[before:]...)
			}
		}
	}
	return nil
}

// addVariable adds a possible root. To list it as own has no effect, but for `distgear check`.
func (x *index) addVariable(p *Package, name string, mark marker) {
	x.roots, x.fields = append(x.roots, p.declare(name, mark)), append(x.fields, p.declare(name, nil))
}

func (x *index) addFields(p *Package, spec *ast.TypeSpec) {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	for _, field := range structure.Fields.List {
		if len(field.Names) == 0 {
			x.fields = append(x.fields, p.declare(spec.Name.Name+"."+baseName(field.Type), nil))
		}
		for _, name := range field.Names {
			x.fields = append(x.fields, p.declare(spec.Name.Name+"."+name.Name, nil))
		}
	}
}

// baseName returns the name of a type without its star, its package and its arguments.
func baseName(t ast.Expr) string {
	name, _, _ := strings.Cut(types.ExprString(t), "[")
	return name[strings.LastIndexAny(name, "*.")+1:]
}

func (x *index) addFunction(p *Package, f *ast.FuncDecl, place function) {
	name := f.Name.Name
	if f.Recv.NumFields() > 0 {
		name = baseName(f.Recv.List[0].Type) + "." + name
	}

	x.moments = append(x.moments, p.declare(name, joinAt(f.Body.Lbrace+1)))
	x.returns = append(x.returns, p.declare(name, func(string) []insertion {
		return []insertion{{f.Body.Lbrace + 1, "defer dgruntime.DGJoinAfter()(); "}}
	}))

	// The compiler calls a program's package main, whatever its path.
	if place.storedName = p.ImportPath + "." + name; p.Name == "main" {
		place.storedName = "main." + name
	}
	x.functions[x.returns[len(x.returns)-1]] = place

	if f.Type.Results.NumFields() > 0 {
		x.roots = append(x.roots, p.declare(name, func(root string) []insertion { return markResult(root, f) }))
	}

	// The statements of a block come before those of the blocks within it.
	for node := range ast.Preorder(f.Body) {
		switch block := node.(type) {
		case *ast.BlockStmt:
			x.addStatements(p, name, block.List)
		case *ast.CaseClause:
			x.addStatements(p, name, block.Body)
		case *ast.AssignStmt:
			x.addAssignment(p, name, block)
		}
	}

	// These come last, so that a local variable keeps its name if a parameter has the same.
	for _, field := range f.Type.Params.List {
		for _, parameter := range field.Names {
			x.roots = append(x.roots, p.declare(name+"."+parameter.Name, func(root string) []insertion {
				return []insertion{{f.Body.Lbrace + 1, noteRoot(root, parameter.Name, false) + "; "}}
			}))
		}
	}
}

func (x *index) addAssignment(p *Package, function string, statement *ast.AssignStmt) {
	if call, isCall := statement.Rhs[0].(*ast.CallExpr); isCall {
		for _, target := range statement.Lhs {
			variable := strings.FieldsFunc(types.ExprString(target), func(r rune) bool { return strings.ContainsRune("*(.[)", r) })[0]
			names := [2]string{p.ImportPath + "." + function + "." + variable, p.ImportPath + "." + variable}
			x.assignments = append(x.assignments, assignment{statement.Pos(), baseName(call.Fun), names})
		}
	}
}

// refuseLateAssignments reports the statements that give a root the result of the function behind which the copy joins.
// Each start of a copy would set the state back there.
func (x *index) refuseLateAssignments(function string, roots []string) (faults []error) {
	for _, name := range roots {
		root, _ := find(name, x.roots) // Mark reports its faults
		for _, a := range x.assignments {
			if root != nil && strings.HasSuffix(function, "."+a.callee) && slices.Contains(a.variable[:], root.long) {
				position := x.positions.Position(a.at)
				faults = append(faults, fmt.Errorf("join: %s:%d assigns to the root %s when %s has returned; name the next statement instead, by its file and line",
					filepath.Base(position.Filename), position.Line, name, function))
			}
		}
	}
	return faults
}

func (x *index) addStatements(p *Package, function string, statements []ast.Stmt) {
	for _, statement := range statements {
		switch statement.(type) {
		case *ast.CaseClause, *ast.CommClause:
			return
		}

		position := x.positions.Position(statement.Pos())
		line := fmt.Sprintf("%s:%d", filepath.Base(position.Filename), position.Line)
		x.moments = append(x.moments, &declaration{line, p.ImportPath + "/" + line, joinAt(statement.Pos())})

		for _, variable := range variablesOf(statement) {
			x.addVariable(p, function+"."+variable, func(name string) []insertion {
				return []insertion{{statement.End(), "; " + noteRoot(name, variable, false)}}
			})
		}
	}
}

// variablesOf returns the variables that a declaration or a statement declares.
func variablesOf(node ast.Node) (names []string) {
	switch node := node.(type) {
	case *ast.DeclStmt:
		return variablesOf(node.Decl)
	case *ast.AssignStmt:
		for i := 0; node.Tok == token.DEFINE && i < len(node.Lhs); i++ {
			names = append(names, types.ExprString(node.Lhs[i]))
		}
	case *ast.GenDecl:
		for i := 0; node.Tok == token.VAR && i < len(node.Specs); i++ {
			for _, name := range node.Specs[i].(*ast.ValueSpec).Names {
				names = append(names, name.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" })
}

func noteRoot(name, variable string, isResult bool) string {
	return fmt.Sprintf("dgruntime.DGNoteRoot(%q, &%s, %t)", name, variable, isResult)
}

func joinAt(at token.Pos) marker {
	return func(string) []insertion { return []insertion{{at, "dgruntime.DGJoinHere(); "}} }
}

// markResult gives a function's first result a name if it has none, and notes it when the function returns.
func markResult(root string, f *ast.FuncDecl) (insertions []insertion) {
	results, variable := f.Type.Results, "dgResult"
	switch first := results.List[0]; {
	case !results.Opening.IsValid():
		insertions = []insertion{{first.Pos(), "(" + variable + " "}, {first.End(), ")"}}
	case len(first.Names) == 0:
		insertions = []insertion{{first.Pos(), variable + " "}}
		for _, other := range results.List[1:] {
			insertions = append(insertions, insertion{other.Pos(), "_ "})
		}
	case first.Names[0].Name == "_":
		insertions, variable = []insertion{{first.Pos(), variable}}, variable+"_"
	default:
		variable = first.Names[0].Name
	}

	// The compiler records a root's type for `check -hub` only from a plain call, so there is one that never runs. A
	// deferred literal would change the stored names of the function's other literals.
	call := noteRoot(root, variable, true)
	return append(insertions, insertion{f.Body.Lbrace + 1, fmt.Sprintf("defer %s; if &%s == nil { %[1]s }; ", call, variable)})
}
