package patch

import (
	"errors"
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strconv"
	"strings"
)

// AtStart puts statements at the start of a function. In them, $0 stands for the name of the
// receiver, and $1 to $9 for those of the parameters.
func AtStart(function, code string) Edit {
	return onFunction(function, func(f *file, fn *ast.FuncDecl) error {
		if fn.Body == nil {
			return fmt.Errorf("func %s has no body", function)
		}
		code, err := expand(code, fn)
		f.insert(fn.Body.Lbrace+1, " "+code+";")
		return err
	})
}

// BeforeCall puts statements, as AtStart takes them, before each statement of a function that is a
// call of callee. The callee is named without its package or receiver; "a|b" means a or b.
func BeforeCall(function, callee, code string) Edit {
	return onCallStatements(function, callee, code, func(f *file, call ast.Stmt, code string) { f.insert(call.Pos(), code+"; ") })
}

// AfterCall is like BeforeCall, but puts the statements behind the call.
func AfterCall(function, callee, code string) Edit {
	return onCallStatements(function, callee, code, func(f *file, call ast.Stmt, code string) { f.insert(call.End(), "; "+code) })
}

// Redirect makes a function call another function or method wherever it calls callee.
func Redirect(function, callee, other string) Edit {
	return onFunction(function, func(f *file, fn *ast.FuncDecl) error {
		missing := missingCall(function, callee)
		for n := range ast.Preorder(fn) {
			if name := calleeName(n, callee); name != nil {
				f.replace(name.Pos(), name.End(), other)
				missing = nil
			}
		}
		return missing
	})
}

// FilterLoad makes a function pass each value that it loads from an atomic field through filter.
func FilterLoad(function, field, filter string) Edit {
	return onFunction(function, func(f *file, fn *ast.FuncDecl) error {
		missing := missingCall(function, field+".Load")
		for n := range ast.Preorder(fn) {
			if call, ok := n.(*ast.CallExpr); ok && strings.HasSuffix(types.ExprString(call.Fun), "."+field+".Load") {
				f.insert(call.Pos(), filter+"(")
				f.insert(call.End(), ")")
				missing = nil
			}
		}
		return missing
	})
}

// AfterVar puts statements behind the declaration of a function's variable.
func AfterVar(function, variable, code string) Edit {
	return onFunction(function, func(f *file, fn *ast.FuncDecl) error {
		for n := range ast.Preorder(fn) {
			if spec, ok := n.(*ast.ValueSpec); ok && spec.Names[0].Name == variable {
				f.insert(spec.End(), "; "+code)
				return nil
			}
		}
		return fmt.Errorf("var %s not found in func %s", variable, function)
	})
}

// Wrap renames functions from f to fNative, so that an added file can declare f and call them.
func Wrap(functions ...string) Edit {
	return each(functions, func(f *file, fn *ast.FuncDecl) error {
		f.insert(fn.Name.End(), "Native")
		return nil
	})
}

// Delete removes functions with their comments and directives.
func Delete(functions ...string) Edit {
	return each(functions, func(f *file, fn *ast.FuncDecl) error {
		from := fn.Pos()
		if fn.Doc != nil {
			from = fn.Doc.Pos()
		}
		f.replace(from, fn.End(), "")
		return nil
	})
}

// ReplaceMethods hides the exported methods of a type, but for some. The added files must declare
// each of them, so that a method which a later release brings does not go unnoticed.
func ReplaceMethods(typeName string, except ...string) Edit {
	return onMethods(typeName, except, func(s *source, f *file, fn *ast.FuncDecl) error {
		f.replace(fn.Name.Pos(), fn.Name.End(), "_")
		return s.requireAdded(fn)
	})
}

// ReplaceFileOf empties the file that declares a function. The added files must declare all of
// its functions.
func ReplaceFileOf(function string) Edit {
	return func(s *source) error {
		return onFunction(function, func(f *file, _ *ast.FuncDecl) error {
			f.replace(f.syntax.Name.End(), f.syntax.FileEnd, "")

			var faults []error
			for fn := range functionsOf(f.syntax) {
				faults = append(faults, s.requireAdded(fn))
			}
			return errors.Join(faults...)
		})(s)
	}
}

// AddField adds fields to a struct, behind the field named after, or if that is empty at the end.
func AddField(typeName, after, fields string) Edit {
	return func(s *source) error {
		for _, f := range s.files {
			list := fieldsOf(f.syntax, typeName)
			for i, field := range list {
				if slices.Contains(namesIn(field), after) || after == "" && i == len(list)-1 {
					f.insert(field.End(), "; "+fields)
					return nil
				}
			}
		}
		if after != "" {
			return fmt.Errorf("field %s.%s not found", typeName, after)
		}
		return fmt.Errorf("struct %s not found", typeName)
	}
}

// Forward makes the exported methods of a type, but for some, run elsewhere on demand. Each begins
// by evaluating where, in which $0 is the receiver. If the result is not 0, the method passes it to
// the function run, together with a func() that calls the method again, and returns those results.
func Forward(typeName, where, run string, except ...string) Edit {
	return onMethods(typeName, except, func(_ *source, f *file, fn *ast.FuncDecl) error {
		var declared, results []string
		if fn.Type.Results != nil {
			for _, field := range fn.Type.Results.List {
				for range max(len(field.Names), 1) {
					name := "result" + strconv.Itoa(len(results))
					results = append(results, name)
					declared = append(declared, "var "+name+" "+f.textOf(field.Type)+"; ")
				}
			}
		}

		// Copies are captured, so that a parameter does not move to the heap for every call.
		parameters := namesIn(fn.Type.Params.List...)
		captured := strings.Join(append([]string{"$0"}, parameters...), ", ")
		call := "$0." + fn.Name.Name + "(" + strings.Join(parameters, ", ") + ")"
		if len(results) > 0 {
			call = strings.Join(results, ", ") + " = " + call
		}

		code, err := expand(fmt.Sprintf(" if place := %s; place != 0 { %s := %[2]s; %s%s(place, func() { %s }); return %s };",
			where, captured, strings.Join(declared, ""), run, call, strings.Join(results, ", ")), fn)
		f.insert(fn.Body.Lbrace+1, code)
		return err
	})
}

func each(functions []string, change func(*file, *ast.FuncDecl) error) Edit {
	return func(s *source) error {
		var faults []error
		for _, name := range functions {
			faults = append(faults, onFunction(name, change)(s))
		}
		return errors.Join(faults...)
	}
}

func onCallStatements(function, callee, code string, put func(*file, ast.Stmt, string)) Edit {
	return onFunction(function, func(f *file, fn *ast.FuncDecl) error {
		code, err := expand(code, fn)
		if err != nil {
			return err
		}

		missing := missingCall(function, callee)
		for n := range ast.Preorder(fn) {
			if statement, ok := n.(*ast.ExprStmt); ok && calleeName(statement.X, callee) != nil {
				put(f, statement, code)
				missing = nil
			}
		}
		return missing
	})
}

func missingCall(function, callee string) error {
	return fmt.Errorf("call of %s not found in func %s", callee, function)
}

// calleeName returns the name in n if n is a call of one of the callees, and otherwise nil.
func calleeName(n ast.Node, callees string) *ast.Ident {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return nil
	}

	name, _ := call.Fun.(*ast.Ident)
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		name = selector.Sel
	}
	if name == nil || !slices.Contains(strings.Split(callees, "|"), name.Name) {
		return nil
	}
	return name
}

func (s *source) requireAdded(fn *ast.FuncDecl) error {
	if !s.added[nameOf(fn)] {
		return fmt.Errorf("func %s is new, and its replacement is missing", nameOf(fn))
	}
	return nil
}

// expand puts the names of fn's receiver and parameters into code.
func expand(code string, fn *ast.FuncDecl) (string, error) {
	if fn.Recv != nil {
		for _, name := range namesIn(fn.Recv.List...) {
			code = strings.ReplaceAll(code, "$0", name)
		}
	}
	for i, name := range namesIn(fn.Type.Params.List...) {
		code = strings.ReplaceAll(code, "$"+strconv.Itoa(i+1), name)
	}

	if _, rest, left := strings.Cut(code, "$"); left {
		return "", fmt.Errorf("parameter %.1s of func %s not found", rest, nameOf(fn))
	}
	return code, nil
}

func namesIn(fields ...*ast.Field) (names []string) {
	for _, field := range fields {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// fieldsOf returns the fields of a struct that the file declares at its top level.
func fieldsOf(syntax *ast.File, typeName string) []*ast.Field {
	for _, decl := range syntax.Decls {
		general, ok := decl.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, spec := range general.Specs {
			if named, ok := spec.(*ast.TypeSpec); ok && named.Name.Name == typeName {
				if structure, ok := named.Type.(*ast.StructType); ok {
					return structure.Fields.List
				}
			}
		}
	}
	return nil
}
