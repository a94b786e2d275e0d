package duties

// This file finds the statements that an heir could not run as their source means them.

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// refuse returns the reason against a mark, or nil.
func (m *marker) refuse(k *mark) error {
	copied := []ast.Stmt{k.statement()}
	switch k.entry.Kind {
	case With:
		return nil
	case After, From:
		copied = k.copied()
		if err := m.refuseRest(k); err != nil {
			return err
		}
	default:
		if k.Since == nil && k.entry.Kind != Defer {
			return nil
		}
	}

	// A copy of the declaration would be another type, with the same name.
	for _, statement := range copied {
		for node := range ast.Preorder(statement) {
			if spec, ok := node.(*ast.TypeSpec); ok && !spec.Assign.IsValid() {
				return fmt.Errorf("the code that a successor runs declares the type %s at %s; declare it earlier, or outside the function", spec.Name, m.place(spec))
			}
		}
	}

	if k.Since == nil {
		return nil
	}
	return m.refuseProvisional(k, copied)
}

func (m *marker) refuseRest(k *mark) error {
	statement, rest := k.statement(), k.Rest()
	if k.entry.Kind == After {
		if len(rest) == 0 {
			return errors.New("no statement follows this one in its function; if it cleans up itself, write from instead of after")
		}
		if name := firstDeclared(rest, statement.Pos(), statement.End()); name != nil {
			return fmt.Errorf("the statements after this one use %s, which it declares; write from instead of after", name)
		}
	}

	for _, j := range jumpsOf(k.Function()) {
		entersStatement := contains(statement, j.target) && !contains(statement, j)
		leavesCopy := j.Pos() >= statement.Pos() && j.target.Pos() < statement.Pos()
		if j.Tok == token.GOTO && (entersStatement || leavesCopy) {
			return fmt.Errorf("the goto at %s leads to this statement or before it; name a statement that no goto repeats", m.place(j))
		}
	}
	return nil
}

func (m *marker) refuseProvisional(k *mark, copied []ast.Stmt) error {
	const remedy = "; name the statement after the registration with from instead"
	if name := firstDeclared(copied, k.Since.End(), copied[0].Pos()); name != nil {
		return fmt.Errorf("%s does not exist yet after %s%s", name, m.place(k.Since), remedy)
	}
	if k.entry.Kind.IsPosition() {
		return nil
	}

	switch withoutLabels(copied[0]).(type) {
	case *ast.DeferStmt, *ast.GoStmt, *ast.ExprStmt, *ast.AssignStmt:
	default:
		return errors.New("since needs a timer that is made by an assignment, or by a statement of its own" + remedy)
	}

	var err error
	ast.Inspect(copied[0], func(node ast.Node) bool {
		call, isCall := node.(*ast.CallExpr)
		receive, isUnary := node.(*ast.UnaryExpr)
		if isCall && call != k.call() && !hasNoEffect(call) || isUnary && receive.Op == token.ARROW {
			err = fmt.Errorf("with since, a successor would have to evaluate %s%s", types.ExprString(node.(ast.Expr)), remedy)
		}
		return err == nil && bodyOf(node) == nil
	})
	return err
}

// hasNoEffect reports whether a call is a conversion or a built-in function that is common in operands.
func hasNoEffect(call *ast.CallExpr) bool {
	callee := types.ExprString(call.Fun)
	_, isType := types.Universe.Lookup(callee).(*types.TypeName)
	return isType || slices.Contains([]string{"time.Duration", "[]byte", "len", "min", "max"}, callee)
}

// firstDeclared returns the first name in some statements that is declared within a span, or nil.
func firstDeclared(statements []ast.Stmt, from, to token.Pos) *ast.Ident {
	for _, statement := range statements {
		for _, name := range namesIn(statement) {
			if at := resolve(name).at; from <= at && at < to {
				return name
			}
		}
	}
	return nil
}
