package servers

// This file finds the removals that only the standard library calls, when a connection ends. The call graph does not
// lead there, and neither does any statement that an entry of inherit could mean.

import (
	"fmt"
	"go/ast"
	"go/types"

	"github.com/distgear/distgear/internal/program/check/source"
)

// addHooks adds the debts of the user's functions that learn of the end of a connection from the standard library.
func (f *debtFinder) addHooks() {
	for _, pkg := range f.Packages {
		if !pkg.IsOwn() {
			continue
		}
		for _, file := range pkg.Files {
			for node := range ast.Preorder(file) {
				if body := f.bodyOfHook(node); body != nil {
					f.addHook(node, body)
				}
			}
		}
	}
}

// bodyOfHook returns nil unless node is a function for http.Server.ConnState, or the method Close of a net.Conn, and no
// request of the program calls it.
func (f *debtFinder) bodyOfHook(node ast.Node) (body *ast.BlockStmt) {
	var t types.Type
	isClose := false
	switch node := node.(type) {
	case *ast.FuncLit:
		body, t = node.Body, f.TypeOf(node)
	case *ast.FuncDecl:
		body, t, isClose = node.Body, f.TypeOf(node.Name), node.Name.Name == "Close"
	}
	signature, ok := t.(*types.Signature)
	if !ok || body == nil || f.phases[f.ByBody[body]] == serving {
		return nil
	}

	if self := signature.Recv(); isClose && self != nil && source.MethodOf(self.Type(), nil, "RemoteAddr") != nil && source.MethodOf(self.Type(), nil, "SetDeadline") != nil {
		return body
	}
	if params := signature.Params(); params.Len() == 2 && typeName(params.At(1).Type()) == "net/http.ConnState" && f.ByBody[body] != nil {
		return body
	}
	return nil
}

func (f *debtFinder) addHook(hook ast.Node, body *ast.BlockStmt) {
	removedFrom := func(node ast.Node) *types.Var {
		if targets := f.Targets(node); len(targets) > 0 {
			return f.ChangedVariable(targets[0])
		} else if source.ChangesAtomically(f.CalleeName(node)) {
			return f.ReceiverOf(node.(*ast.CallExpr))
		}
		return nil
	}

	var removal ast.Node
	isRemoval := func(node ast.Node) bool {
		if removal == nil && f.isData[removedFrom(node)] && f.isRemoval(node) {
			removal = node
		}
		return removal != nil
	}
	if !f.Executes(body, isRemoval) {
		return
	}

	name := f.nameOf(removedFrom(removal))
	f.debts = append(f.debts, &debt{
		at: hook, code: "ghost-entries", names: []string{name}, variable: removedFrom(removal),
		what: fmt.Sprintf("if its copy is killed, nothing calls this function for its connections, and %s keeps what it would remove (%s)", name, f.Where(removal)),
	})
}
