package servers

// This file tells the subcommand that serves from the others of the same program, such as import or migrate.

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// newServingCommand returns the server without the subcommands that accept no clients. A library such as cobra calls
// them all at one place, so they would seem to run beside the server, and their variables to be its state.
func newServingCommand(x *source.Index) *server {
	s := newServer(source.NewCallGraph(x, nil))
	actions := s.actions()
	if len(actions) < 2 {
		return s
	}

	toAccept := s.trailTo(s.runningNodes(func(n ast.Node) bool { return s.accepts(n) || s.servesListener(n) }), true)
	serves := func(f *source.Function) bool { return toAccept.endFrom(f.Body) != nil }
	idle := map[ast.Node]bool{}
	var serving []ast.Expr
	for _, action := range actions {
		if slices.ContainsFunc(source.MembersOf[*source.Function](s.CellOf(action)), serves) {
			serving = append(serving, action)
			continue
		}
		for node := range ast.Preorder(action) {
			idle[node] = true
		}
	}
	if len(serving) == 0 {
		return s
	}

	if len(idle) > 0 {
		s = newServer(source.NewCallGraph(x, idle))
	}
	s.findSideCommands(serving)
	return s
}

// actions returns the expressions that the user's code gives to a library as the functions of commands.
func (s *server) actions() (actions []ast.Expr) {
	isAction := func(field *types.Var) bool {
		return field != nil && field.IsField() && slices.Contains([]string{"Run", "RunE", "Action", "Exec"}, field.Name()) &&
			s.PackageOf(field) != nil && !s.PackageOf(field).IsOwn()
	}
	isCommand := func(e ast.Expr) bool {
		name := typeName(s.TypeOf(e))
		return strings.HasSuffix(name, ".Command") || strings.HasSuffix(name, ".App")
	}

	for _, node := range s.running {
		switch node := node.(type) {
		case *ast.CompositeLit:
			for field, value := range s.FieldValues(node) {
				if isAction(field) && isCommand(node) && s.isOwnCodeOrVariable(node) {
					actions = append(actions, value)
				}
			}
		case *ast.AssignStmt:
			if target, ok := node.Lhs[0].(*ast.SelectorExpr); ok && isAction(s.Variable(target)) && isCommand(target.X) && s.isOwnCodeOrVariable(node) {
				actions = append(actions, node.Rhs[0])
			}
		}
	}
	return actions
}

// isOwnCodeOrVariable is like isOwnCode, and also holds within the initial value of a package variable.
func (s *server) isOwnCodeOrVariable(node ast.Node) bool {
	return slices.ContainsFunc(s.Packages, func(pkg *source.Package) bool {
		return pkg.IsOwn() && slices.ContainsFunc(pkg.Files, func(file *ast.File) bool { return source.Contains(file, node) })
	})
}

// findSideCommands notes the commands that can serve too, if the name of another says that it is the server.
func (s *server) findSideCommands(serving []ast.Expr) {
	var named, others []*source.Function
	for _, action := range serving {
		for _, f := range source.MembersOf[*source.Function](s.CellOf(action)) {
			if declared := s.Declaration(f.Body); declared != nil && nameOfServeCommand.fits(declared.Name()) {
				named = append(named, f)
			} else {
				others = append(others, f)
			}
		}
	}
	if len(named) > 0 && len(others) > 0 {
		s.sideCommands, s.serveCommand = others, s.Declaration(named[0].Body).Name()
	}
}
