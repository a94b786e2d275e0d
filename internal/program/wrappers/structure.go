package wrappers

// This file tells a connection from the other structs of a library that have a socket, such as sessions and clients. A
// wrong guard would skip the removal of a session without a message, so a struct in doubt gets none.

import (
	"go/ast"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
)

var socketTypes = []string{"net.Conn", "net.TCPConn", "net.UnixConn", "crypto/tls.Conn", "io.ReadWriteCloser"}

// A library has the declarations of one package.
type library struct {
	structs   []*structType // without the generic ones
	types     map[string]declaredType
	variables []declaredType // the types and initial values of package variables
	functions []function
}

type declaredType struct {
	ast.Expr

	file *file
}

type structType struct {
	name    string
	fields  []*ast.Field
	methods []function
	file    *file
}

type function struct {
	*ast.FuncDecl

	file *file
}

func newLibrary(files []*file) *library {
	l := &library{types: map[string]declaredType{}}
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			l.add(f, declaration)
		}
	}

	for _, t := range l.structs {
		for _, f := range l.functions {
			if f.Recv.NumFields() == 1 && f.file.nameOfType(f.Recv.List[0].Type) == t.name {
				t.methods = append(t.methods, f)
			}
		}
	}
	return l
}

func (l *library) add(f *file, declaration ast.Decl) {
	switch declaration := declaration.(type) {
	case *ast.FuncDecl:
		if declaration.Body != nil {
			l.functions = append(l.functions, function{declaration, f})
		}
	case *ast.GenDecl:
		for _, spec := range declaration.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				l.types[spec.Name.Name] = declaredType{spec.Type, f}
				if fields, ok := spec.Type.(*ast.StructType); ok && spec.TypeParams == nil {
					l.structs = append(l.structs, &structType{name: spec.Name.Name, fields: fields.Fields.List, file: f})
				}
			case *ast.ValueSpec:
				for _, e := range append([]ast.Expr{spec.Type}, spec.Values...) {
					if e != nil && declaration.Tok == token.VAR {
						l.variables = append(l.variables, declaredType{e, f})
					}
				}
			}
		}
	}
}

// nameOfType returns the name of a type or of what it points to, with the path of its package if that is imported.
// It returns "" for a type without a name.
func (f *file) nameOfType(t ast.Expr) string {
	switch t := t.(type) {
	case *ast.StarExpr:
		return f.nameOfType(t.X)
	case *ast.Ident:
		return t.Name
	case *ast.SelectorExpr:
		for _, spec := range f.syntax.Imports {
			imported := strings.Trim(spec.Path.Value, "\"`")
			if name := f.nameOfType(t.X); spec.Name == nil && path.Base(imported) == name || spec.Name != nil && spec.Name.Name == name {
				return imported + "." + t.Sel.Name
			}
		}
		return "unknown.module/" + f.nameOfType(t.X) + "." + t.Sel.Name // the package's name is not the end of its path
	}
	return ""
}

func (t *structType) namesOf(field *ast.Field) (names []string) {
	for _, name := range field.Names {
		names = append(names, name.Name)
	}
	if full := t.file.nameOfType(field.Type); len(names) == 0 {
		return []string{full[strings.LastIndex(full, ".")+1:]}
	}
	return names
}

// socket returns the name of the struct's first field that is a socket, or "".
func (t *structType) socket() (name string, isEmbedded bool) {
	for _, field := range t.fields {
		if name := t.namesOf(field)[0]; name != "_" && slices.Contains(socketTypes, t.file.nameOfType(field.Type)) {
			return name, len(field.Names) == 0
		}
	}
	return "", false
}

// hasBuffer reports whether the struct builds or parses messages. One that only passes bytes on is never half written.
func (t *structType) hasBuffer() bool {
	return slices.ContainsFunc(t.fields, func(field *ast.Field) bool {
		bytes, isSlice := field.Type.(*ast.ArrayType)
		return isSlice && t.file.nameOfType(bytes.Elt) == "byte" || strings.HasPrefix(t.file.nameOfType(field.Type), "bufio.")
	})
}

// pointsToOwnType reports whether a field points to a type of the struct's package, such as its server.
func (t *structType) pointsToOwnType() bool {
	return slices.ContainsFunc(t.fields, func(field *ast.Field) bool {
		pointer, isPointer := field.Type.(*ast.StarExpr)
		return isPointer && !isSelector(pointer.X)
	})
}

// isStream reports whether the struct is one call of gRPC: it has a context, and the method by which streams send.
// A promoted method would get no test, so it must embed nothing.
func (t *structType) isStream() bool {
	return slices.ContainsFunc(t.fields, func(field *ast.Field) bool { return t.file.nameOfType(field.Type) == "context.Context" }) &&
		slices.ContainsFunc(t.methods, func(m function) bool { return m.Name.Name == "SendMsg" }) &&
		!slices.ContainsFunc(t.fields, func(field *ast.Field) bool { return len(field.Names) == 0 })
}

func (f function) returnsError() bool {
	results := f.Type.Results
	return results.NumFields() > 0 && f.file.nameOfType(results.List[len(results.List)-1].Type) == "error"
}

// endsWithSocket reports whether nothing is left to do for a struct when its socket is closed.
func (l *library) endsWithSocket(t *structType, socket string) bool {
	for _, m := range t.methods {
		if assigns(m.Body, socket) {
			return false // it connects again
		}
		if mentions(m.Body, "dgruntime") {
			return false // the settings list work of this method, which a successor must do
		}
	}

	for _, field := range t.fields {
		name := t.file.nameOfType(field.Type)
		if first, _, hasPath := strings.Cut(name, "/"); hasPath && strings.Contains(first, ".") && !isSelector(field.Type) {
			return false // it points into another package, perhaps to its server
		}
	}

	// A method may reach any table of its package through a variable.
	if slices.ContainsFunc(slices.AppendSeq(slices.Clone(l.variables), maps.Values(l.types)), func(v declaredType) bool { return collects(v.Expr, t.name) }) {
		return false
	}
	return !l.mayBeRegistered(t.name, l.types[t.name], map[string]bool{t.name: true}, false)
}

func isSelector(e ast.Expr) bool {
	_, ok := e.(*ast.SelectorExpr)
	return ok
}

// mayBeRegistered reports whether a part of a wrapper leads to a table, or to a callback, that may have to learn of the
// wrapper's end. isOutside says that the part lies behind a pointer, where other connections may share it.
func (l *library) mayBeRegistered(wrapper string, part declaredType, visited map[string]bool, isOutside bool) (found bool) {
	follow := func(name string, isOutside bool) {
		if inner, isDeclared := l.types[name]; isDeclared && !visited[name] {
			visited[name] = true
			found = l.mayBeRegistered(wrapper, inner, visited, isOutside) || found
		}
	}

	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field: // its name is no type
			ast.Inspect(n.Type, visit)
			return false
		case *ast.InterfaceType:
			found = found || mentions(n, wrapper)
			return false
		case *ast.FuncType:
			found = found || mentions(n, wrapper) || n.Results.NumFields() == 0 && !takesData(n)
			return false
		case *ast.MapType:
			found = found || isOutside && part.file.nameOfType(n.Value) != "string"
		case *ast.ChanType:
			found = found || mentions(n, wrapper) || isOutside && part.file.nameOfType(n.Value) != ""
		case *ast.SelectorExpr:
			name := part.file.nameOfType(n)
			found = found || isOutside && strings.HasPrefix(name, "sync.") || name == "context.CancelFunc"
			return false
		case *ast.StarExpr:
			follow(part.file.nameOfType(n), true)
			found = found || strings.HasPrefix(part.file.nameOfType(n), "sync.") && part.file.nameOfType(n) != "sync.Pool"
		case *ast.Ident:
			follow(n.Name, isOutside)
		}
		return true
	}
	ast.Inspect(part.Expr, visit)
	return found
}

// takesData reports whether a callback is given bytes, as one for a message is and one for the end is not.
func takesData(callback *ast.FuncType) bool { return mentions(callback.Params, "byte") }

// collects reports whether a type or an initial value has a map or slice of a type.
func collects(e ast.Expr, name string) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.MapType, *ast.ArrayType:
			found = found || mentions(n, name)
		case *ast.FuncLit:
			return false
		}
		return true
	})
	return found
}

// mentions reports whether some code has a name, other than as the selected part of another.
func mentions(code ast.Node, name string) (found bool) {
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			found = found || mentions(n.X, name)
			return false
		case *ast.Ident:
			found = found || n.Name == name
		}
		return true
	})
	return found
}

func assigns(code ast.Node, field string) bool {
	isField := func(e ast.Expr) bool { return isSelector(e) && e.(*ast.SelectorExpr).Sel.Name == field }
	for n := range ast.Preorder(code) {
		if assignment, ok := n.(*ast.AssignStmt); ok && slices.ContainsFunc(assignment.Lhs, isField) {
			return true
		}
	}
	return false
}

// usersOfSocket returns the names of the functions that may reach a wrapper's socket, its buffers or a channel, also
// through other functions. The remaining methods only use data, which a successor may need.
func (l *library) usersOfSocket(t *structType) map[string]bool {
	names := map[string]bool{}
	for _, field := range t.fields {
		if typ := t.file.nameOfType(field.Type); slices.Contains(socketTypes, typ) || strings.HasPrefix(typ, "bufio.") || strings.HasPrefix(typ, "io.") {
			for _, name := range t.namesOf(field) {
				names[name] = true
			}
		}
	}

	// A channel may be a lock that an ended copy has taken.
	for _, other := range l.structs {
		for _, field := range other.fields {
			if _, isChannel := field.Type.(*ast.ChanType); isChannel {
				for _, name := range other.namesOf(field) {
					names[name] = true
				}
			}
		}
	}

	selectsName := func(f function) bool {
		for n := range ast.Preorder(f.Body) {
			if selector, ok := n.(*ast.SelectorExpr); ok && names[selector.Sel.Name] {
				return true
			}
		}
		return false
	}
	for known := 0; known < len(names); {
		known = len(names)
		for _, f := range l.functions {
			if !names[f.Name.Name] && selectsName(f) {
				names[f.Name.Name] = true
			}
		}
	}
	return names
}
