package duties

// This file makes the closures that have a copy of some statements of a function.

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// copied returns the statements that the heir runs for a mark whose kind is After or From.
func (k *mark) copied() []ast.Stmt {
	if k.entry.Kind == After {
		return k.Rest()
	}
	return append([]ast.Stmt{k.statement()}, k.Rest()...)
}

// copyOfRest returns the closure of a duty of the kind After or From.
func (f *frame) copyOfRest(k *mark, name string) string {
	statements := k.copied()
	c := f.newCopy(statements)
	c.addMarks(statements, k)
	if k.entry.Kind == From {
		c.addBegin(k, name)
		if assignment, ok := k.Node.(*ast.AssignStmt); ok && c.onlyAssigns(assignment) {
			c.declareAgain(assignment, k.statement(), statements)
		}
	}
	return c.closure(name, statements)
}

// newCopy returns a frame in which some statements of f compile as the body of a function without results.
func (f *frame) newCopy(statements []ast.Stmt) *frame {
	c := f.newFrame(f.function)
	jumps, results := jumpsOf(f.function), c.pointToResults(statements)
	for _, statement := range statements {
		if assignment, ok := withoutLabels(statement).(*ast.AssignStmt); ok && assignment.Tok == token.DEFINE {
			c.declareAgain(assignment, statement, statements)
		}

		ast.Inspect(statement, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.ReturnStmt:
				c.instead[node] = func() string { return c.rewriteReturn(node, results) }
			case *ast.LabeledStmt:
				// Go refuses a label that is not used.
				if !slices.ContainsFunc(jumps, func(j jump) bool { return j.target == node && isAmong(statements, j) }) {
					c.instead[node] = func() string { return c.rewrite(node.Stmt) }
				}
			}
			return bodyOf(node) == nil
		})
	}
	return c
}

// closure returns the literal for a frame that newCopy has made.
func (f *frame) closure(name string, statements []ast.Stmt) string {
	body := f.prologue
	for _, statement := range statements {
		body += f.rewrite(statement) + "; "
	}
	return namedLiteral(name, body)
}

// pointToResults returns what a copied return assigns to for each result. That is the blank identifier unless a deferred
// function may read the result. The copy cannot have results of its own, since a variable may hide their types' names.
func (f *frame) pointToResults(statements []ast.Stmt) (targets []string) {
	results := signatureOf(f.function).Results
	targets = slices.Repeat([]string{"_"}, results.NumFields())
	if !slices.ContainsFunc(statements, hasReturn) || results == nil {
		return targets
	}

	var names []*ast.Ident
	for _, field := range results.List {
		names = append(names, field.Names...)
	}
	for i, name := range names {
		if f.isObserved(name) {
			targets[i] = fmt.Sprint("*dgResult", i)
			f.prologue += fmt.Sprintf("dgResult%d := &%s; ", i, name.Name)
		}
	}
	return targets
}

func (f *frame) rewriteReturn(statement *ast.ReturnStmt, targets []string) string {
	var left, right []string
	for i, result := range statement.Results {
		switch {
		case len(statement.Results) < len(targets):
			left = targets
		case targets[i] == "_" && f.originOf(result) == ofSource && !mentionsVariable(result):
			continue // it may have no type of its own, as nil has not
		default:
			left = append(left, targets[i])
		}
		right = append(right, f.rewrite(result))
	}

	if len(right) == 0 {
		return "return"
	}
	return "{ " + strings.Join(left, ", ") + " =" + strings.Join(right, ",") + "; return }"
}

// onlyAssigns reports whether an assignment replaces local variables without reading them.
func (f *frame) onlyAssigns(assignment *ast.AssignStmt) bool {
	var hasVariable bool
	for _, target := range assignment.Lhs {
		name, isPlain := target.(*ast.Ident)
		switch {
		case !isPlain:
			return false
		case name.Name == "_":
		case !isDeclaredIn(f.function, name) || slices.ContainsFunc(assignment.Rhs, func(e ast.Expr) bool { return slices.Contains(Words(e), name.Name) }):
			return false
		default:
			hasVariable = hasVariable || !f.isObserved(name)
		}
	}
	return hasVariable && assignment.Tok == token.ASSIGN
}

// declareAgain makes an assignment at the top level of a copy declare its variables, so that the closure does not capture
// them and their values are not stored. One that other code observes is assigned as in the original.
func (f *frame) declareAgain(assignment *ast.AssignStmt, statement ast.Stmt, statements []ast.Stmt) {
	var names []string
	var uses string
	for _, target := range assignment.Lhs {
		name := target.(*ast.Ident)
		switch declaration := resolve(name).declaration; {
		case name.Name == "_":
			names = append(names, "_")
		case declaration != nil && !isAmong(statements, declaration) && f.isObserved(name):
			temporary := fmt.Sprint("dgValue", int(name.Pos()))
			names, uses = append(names, temporary), uses+name.Name+" = "+temporary+"; "
		default:
			names, uses = append(names, name.Name), uses+"_ = "+name.Name+"; "
		}
	}

	f.behind[statement] = uses + f.behind[statement]
	f.instead[assignment] = func() string {
		return strings.Join(names, ", ") + " :=" + f.rewriteSpan(assignment, assignment.Rhs[0].Pos(), assignment.End())
	}
}

// isObserved reports whether a literal captures a variable of the frame's function, or a pointer may lead to it.
func (f *frame) isObserved(variable *ast.Ident) bool {
	for node := range ast.Preorder(bodyOf(f.function)) {
		if address, ok := node.(*ast.UnaryExpr); bodyOf(node) != nil || ok && address.Op == token.AND {
			if slices.ContainsFunc(namesIn(node), func(name *ast.Ident) bool { return name.Name == variable.Name && resolve(name) == resolve(variable) }) {
				return true
			}
		}
	}
	return false
}

func mentionsVariable(node ast.Node) bool {
	return slices.ContainsFunc(namesIn(node), func(name *ast.Ident) bool { return resolve(name).isVariable })
}

func hasReturn(statement ast.Stmt) (found bool) {
	ast.Inspect(statement, func(node ast.Node) bool {
		if statement, ok := node.(*ast.ReturnStmt); ok && len(statement.Results) > 0 {
			found = true
		}
		return bodyOf(node) == nil
	})
	return found
}

func signatureOf(function ast.Node) *ast.FuncType {
	if literal, ok := function.(*ast.FuncLit); ok {
		return literal.Type
	}
	return function.(*ast.FuncDecl).Type
}

func withoutLabels(statement ast.Stmt) ast.Stmt {
	if labelled, ok := statement.(*ast.LabeledStmt); ok {
		return withoutLabels(labelled.Stmt)
	}
	return statement
}
