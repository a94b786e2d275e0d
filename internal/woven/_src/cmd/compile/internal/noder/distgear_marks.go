package noder

// This file names the literals of a function that the build has marked for the key inherit: see package
// internal/program/duties. The build's own literals state their names. The program's literals, and the copies that the
// build has made of them, keep the names that they have without the marks.

import (
	"strconv"

	"cmd/compile/internal/syntax"
)

// dgLeadingConstant returns the value of a constant with a name if that is the first thing that a body declares.
func dgLeadingConstant(body *syntax.BlockStmt, name string) syntax.Expr {
	if body == nil || len(body.List) == 0 {
		return nil
	}
	if statement, ok := body.List[0].(*syntax.DeclStmt); ok && len(statement.DeclList) == 1 {
		if constant, ok := statement.DeclList[0].(*syntax.ConstDecl); ok && constant.NameList[0].Value == name {
			return constant.Values
		}
	}
	return nil
}

// dgIsOriginal reports whether a declaration is the unmarked text of the one before it.
func dgIsOriginal(declaration syntax.Decl) bool {
	function, ok := declaration.(*syntax.FuncDecl)
	return ok && function.Name.Value == "_" && dgLeadingConstant(function.Body, "dgOriginal") != nil
}

// A dgPlace is where a literal stands in the source. The marks keep that, also in a copy.
type dgPlace struct {
	line, column uint
	signature    string
}

func dgPlaceOf(literal *syntax.FuncLit) dgPlace {
	return dgPlace{literal.Pos().RelLine(), literal.Pos().RelCol(), dgSignatureOf(literal)}
}

// dgNameMarkedLiterals is called when the literals of the original have their names.
func dgNameMarkedLiterals(marked, original syntax.Decl) {
	names := map[dgPlace]string{}
	for _, literal := range dgLiteralsOf(original) {
		// Generated code may have two at one place. Without a name, a literal is bound to its build.
		if _, isTaken := names[dgPlaceOf(literal)]; isTaken {
			names[dgPlaceOf(literal)] = ""
		} else {
			names[dgPlaceOf(literal)] = dgLiteralNames[literal]
		}
	}

	for _, literal := range dgLiteralsOf(marked) {
		if name, ok := dgLeadingConstant(literal.Body, "dgName").(*syntax.BasicLit); ok {
			dgLiteralNames[literal], _ = strconv.Unquote(name.Value)
		} else {
			dgLiteralNames[literal] = names[dgPlaceOf(literal)]
		}
	}
}

func dgLiteralsOf(declaration syntax.Decl) (literals []*syntax.FuncLit) {
	syntax.Inspect(declaration, func(n syntax.Node) bool {
		if literal, ok := n.(*syntax.FuncLit); ok {
			literals = append(literals, literal)
		}
		return true
	})
	return literals
}
