package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"hash/crc32"
	"slices"
)

const pauseImport = `; import jitterpause "github.com/distgear/distgear/internal/test/testkit/jitter/pause"`

// Calls are recognized by their names alone. A pause at some other function of the same name does no harm.
var (
	// A pause before these lets another goroutine change what was checked before.
	acquiring = []string{"Lock", "RLock"}

	// A pause after these lets the goroutine that was woken run first.
	releasing = []string{"close", "cancel", "Unlock", "RUnlock", "Signal", "Broadcast", "Done", "Go", "Store", "Wait", "AfterFunc"}
)

// insertPauses returns the source of a file with calls of pause.At, and reports whether there are any.
func insertPauses(path string, source []byte) (paused []byte, changed bool, err error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, false, err
	}

	var found sites
	ast.Inspect(file, found.visit)
	if len(found) == 0 {
		return source, false, nil
	}
	slices.SortStableFunc(found, func(a, b site) int { return int(a.pos - b.pos) })

	var out bytes.Buffer
	copied := 0
	copyUpTo := func(pos token.Pos) {
		offset := files.Position(pos).Offset
		out.Write(source[copied:offset])
		copied = offset
	}

	copyUpTo(file.Name.End())
	out.WriteString(pauseImport)
	for _, s := range found {
		copyUpTo(s.pos)
		fmt.Fprintf(&out, s.format, uint16(crc32.ChecksumIEEE(fmt.Appendf(nil, "%s:%d", path, copied))))
	}
	out.Write(source[copied:])
	return out.Bytes(), true, nil
}

// A site is a place for a pause.
type site struct {
	pos    token.Pos
	format string // of the call, given the site's number
}

type sites []site

func (s *sites) before(pos token.Pos) { *s = append(*s, site{pos, "jitterpause.At(%d);"}) }
func (s *sites) after(pos token.Pos)  { *s = append(*s, site{pos, ";jitterpause.At(%d)"}) }

func (s *sites) visit(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.BlockStmt:
		s.addStatements(node.List)
	case *ast.CaseClause:
		s.addStatements(node.Body)
	case *ast.CommClause:
		if node.Comm != nil {
			s.before(node.Colon + 1)
		}
		s.addStatements(node.Body)
	case *ast.GoStmt:
		s.addStart(node.Call.Fun)
	case *ast.CallExpr:
		if name := calledName(node); (name == "Go" || name == "AfterFunc") && len(node.Args) > 0 {
			s.addStart(node.Args[len(node.Args)-1])
		}
	}
	return true
}

// addStart adds the start of a goroutine, if its function is written in place.
func (s *sites) addStart(function ast.Expr) {
	if literal, ok := function.(*ast.FuncLit); ok {
		s.before(literal.Body.Lbrace + 1)
	}
}

func (s *sites) addStatements(list []ast.Stmt) {
	for _, statement := range list {
		switch statement := statement.(type) {
		case *ast.SendStmt, *ast.GoStmt:
			s.after(statement.End())
		case *ast.SelectStmt:
			s.before(statement.Pos()) // so that several cases are ready
		case *ast.AssignStmt:
			s.addExpression(statement, statement.Rhs[0])
		case *ast.ExprStmt:
			s.addExpression(statement, statement.X)
		case *ast.DeferStmt:
			if slices.Contains(releasing, calledName(statement.Call)) {
				*s = append(*s, site{statement.Pos(), "defer jitterpause.At(%d);"}) // runs after the call
			}
		}
	}
}

func (s *sites) addExpression(statement ast.Stmt, x ast.Expr) {
	switch x := x.(type) {
	case *ast.UnaryExpr:
		if x.Op == token.ARROW {
			s.after(statement.End())
		}
	case *ast.CallExpr:
		switch name := calledName(x); {
		case slices.Contains(acquiring, name):
			s.before(statement.Pos())
		case slices.Contains(releasing, name):
			s.after(statement.End())
		}
	}
}

// calledName returns the name of the function or method of a call, or "" if it has none.
func calledName(call *ast.CallExpr) string {
	switch function := call.Fun.(type) {
	case *ast.Ident:
		return function.Name
	case *ast.SelectorExpr:
		return function.Sel.Name
	}
	return ""
}
