package roots

// This file makes a goroutine offer the stored state, and not that of its own start-up.
//
//	for {
//		select {
//		case amount := <-deposits:
//			balance += amount
//		case balances <- balance:
//		}
//	}
//
// Go evaluates balance when the select begins, which is before the copy joins. The first request after a failover would
// get 0. So the statement also waits for the join, and then begins again.

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// renewOffers returns the code for the sends at the top level of a function's loops.
func renewOffers(f *ast.FuncDecl) (insertions []insertion) {
	for node := range ast.Preorder(f.Body) {
		loop, ok := node.(*ast.ForStmt)
		if !ok {
			continue
		}
		for _, statement := range loop.Body.List {
			insertions = append(insertions, renewOffer(statement, fmt.Sprintf("dgOffer%d", statement.Pos()-f.Pos()))...)
		}
	}
	return insertions
}

func renewOffer(statement ast.Stmt, label string) []insertion {
	inner := statement
	if labeled, ok := statement.(*ast.LabeledStmt); ok {
		inner = labeled.Stmt
	}

	switch inner := inner.(type) {
	case *ast.SelectStmt:
		// A select drops the values of the cases that it does not take, so it can always evaluate them once more.
		if waitsToSendVariable(inner) {
			return []insertion{{statement.Pos(), label + ": "}, {inner.Body.Lbrace + 1, " case <-dgruntime.DGUntilJoin(): goto " + label + ";"}}
		}
	case *ast.SendStmt:
		// After the join this stays a plain send, which is cheaper than a select.
		if inner == statement && isPlainRead(inner.Chan) && isPlainRead(inner.Value) && mayVary(inner.Value) {
			before := fmt.Sprintf("%s: if dgJoin := dgruntime.DGUntilJoin(); dgJoin != nil { select { case <-dgJoin: goto %[1]s; case %s <- %s: } } else { ",
				label, types.ExprString(inner.Chan), types.ExprString(inner.Value))
			return []insertion{{inner.Pos(), before}, {inner.End(), " }"}}
		}
	}
	return nil
}

// waitsToSendVariable reports whether a select blocks, and has a send of something other than a constant.
func waitsToSendVariable(choice *ast.SelectStmt) (sends bool) {
	for _, clause := range choice.Body.List {
		comm := clause.(*ast.CommClause).Comm
		if comm == nil {
			return false
		}
		send, isSend := comm.(*ast.SendStmt)
		sends = sends || isSend && mayVary(send.Value)
	}
	return sends
}

func mayVary(value ast.Expr) bool {
	switch value := value.(type) {
	case *ast.BasicLit:
		return false
	case *ast.CompositeLit:
		return len(value.Elts) > 0
	case *ast.Ident:
		return !slices.Contains([]string{"true", "false", "nil"}, value.Name)
	}
	return true
}

// isPlainRead reports whether e has no effects, and types.ExprString returns all of it.
func isPlainRead(e ast.Expr) bool {
	for node := range ast.Preorder(e) {
		switch node := node.(type) {
		case *ast.Ident, *ast.SelectorExpr, *ast.IndexExpr, *ast.StarExpr, *ast.ParenExpr, *ast.BinaryExpr:
		case *ast.BasicLit:
			if node.Kind == token.STRING {
				return false // it may have several lines
			}
		case *ast.CallExpr:
			if types.ExprString(node.Fun) != "len" {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// markOffers leaves out the functions of the entries in inherit. Package duties rewrites those, and requests start them.
func (x *index) markOffers(names Names) (insertions []insertion) {
	if len(names.Roots) == 0 {
		return nil
	}

	isInherited := map[*declaration]bool{}
	for _, name := range names.inheritedFunctions() {
		d, _ := find(name, x.returns) // markInherited reports the fault
		isInherited[d] = true
	}
	for _, d := range x.returns {
		if !isInherited[d] {
			insertions = append(insertions, renewOffers(x.functions[d].syntax)...)
		}
	}
	return insertions
}
