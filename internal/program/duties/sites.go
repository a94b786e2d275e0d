package duties

// This file finds the statements that an entry means.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
)

// A Site is a statement or a call that an entry means.
type Site struct {
	// Node is a statement without its labels, or a call of time.AfterFunc, time.NewTimer or time.NewTicker.
	Node ast.Node

	// Path has the nodes around Node, from the declaration to Node's parent.
	Path []ast.Node

	// Since is the statement behind which the provisional duty is recorded, or nil.
	Since ast.Stmt
}

// Function returns the innermost *ast.FuncLit or *ast.FuncDecl around the site.
func (s Site) Function() ast.Node { return s.Path[innermostFunction(s.Path)] }

// Rest returns the statements that follow a site of the kind After or From in its function.
func (s Site) Rest() []ast.Stmt {
	list := bodyOf(s.Function()).List
	return list[slices.IndexFunc(list, func(statement ast.Stmt) bool { return contains(statement, s.Node) })+1:]
}

// Replaces reports whether the site's function assigns to a variable or field that an operand reads, in the same round of
// a loop if there is one. The operand then belongs to the request, like a counter of IDs, and so its value is stored.
func (s Site) Replaces(operand ast.Expr) bool {
	var round ast.Node = bodyOf(s.Function())
	for _, node := range s.Path[innermostFunction(s.Path):] {
		switch node.(type) {
		case *ast.ForStmt, *ast.RangeStmt:
			round = node
		}
	}

	isTarget := map[string]bool{}
	ast.Inspect(round, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.IncDecStmt:
			isTarget[types.ExprString(node.X)] = true
		case *ast.AssignStmt:
			for _, target := range node.Lhs {
				isTarget[types.ExprString(target)] = isTarget[types.ExprString(target)] || node.Tok != token.DEFINE
			}
		}
		return bodyOf(node) == nil
	})

	var reads func(ast.Expr) bool
	reads = func(e ast.Expr) bool {
		switch e := ast.Unparen(e).(type) {
		case *ast.BinaryExpr:
			return reads(e.X) || reads(e.Y)
		case *ast.SelectorExpr:
			return isTarget[types.ExprString(e)] || reads(e.X)
		case *ast.IndexExpr:
			return isTarget[types.ExprString(e)] || reads(e.X) || reads(e.Index)
		case *ast.Ident:
			return isTarget[e.Name]
		}
		return false
	}
	return reads(operand)
}

// Find returns the sites that the entry means in a function of a file, in the order of the source. It ignores e.Function.
//
// Each occurrence of the word selects the innermost candidate around it. The candidates of After, From and With are the
// statements at the top level of the function and of its literals; a defer or go statement is none for After and From.
// A timer's call also has the words of the assignment or the field that takes its result.
func Find(e Entry, file *ast.File, function *ast.FuncDecl) ([]Site, error) {
	var sites []Site
	var otherWords []string
	candidates := findCandidates(e.Kind, file, function)
	for _, c := range candidates {
		if otherWords = append(otherWords, c.words...); e.Word == "" || slices.Contains(c.words, e.Word) {
			sites = append(sites, c.Site)
		}
	}

	switch {
	case len(candidates) == 0:
		return nil, fmt.Errorf("the function has no %s", describe(e.Kind))
	case len(sites) == 0:
		return nil, fmt.Errorf("no %s of the function contains %s%s", describe(e.Kind), e.Word, nearestWords(e.Word, otherWords))
	}

	for i := 0; e.Since != "" && i < len(sites); i++ {
		earlier := sites[i].Earlier()
		at := slices.IndexFunc(earlier, func(statement ast.Stmt) bool { return slices.Contains(Words(statement), e.Since) })
		if at < 0 {
			var words []string
			for _, statement := range earlier {
				words = append(words, Words(statement)...)
			}
			return nil, fmt.Errorf("no earlier statement contains %s%s", e.Since, nearestWords(e.Since, words))
		}
		sites[i].Since = earlier[at]
	}
	return sites, nil
}

// SitesByWord returns what Find would for each word of a kind, without since. It reads the function only once.
func SitesByWord(kind Kind, file *ast.File, function *ast.FuncDecl) map[string][]Site {
	sites := map[string][]Site{}
	for _, c := range findCandidates(kind, file, function) {
		slices.Sort(c.words)
		for _, word := range slices.Compact(c.words) {
			sites[word] = append(sites[word], c.Site)
		}
	}
	return sites
}

// Earlier returns the statements that since can name, the nearest first: those before the site in the blocks around it,
// within its innermost function.
func (s Site) Earlier() (statements []ast.Stmt) {
	for _, node := range slices.Backward(s.Path[innermostFunction(s.Path):]) {
		for _, statement := range slices.Backward(statementsOf(node)) {
			if statement.End() <= s.Node.Pos() && !isClause(statement) && !isMarkOfRoot(statement) {
				statements = append(statements, statement)
			}
		}
	}
	return statements
}

// Words returns the words that a node contains, in the order of the source.
func Words(node ast.Node) (words []string) {
	for n := range ast.Preorder(node) {
		words = append(words, wordsAt(n)...)
	}
	return words
}

// wordsAt returns the words of an identifier or a selector. Those of s.room.leave are room.leave and s.room.leave.
func wordsAt(node ast.Node) (words []string) {
	switch node := node.(type) {
	case *ast.Ident:
		if node.Name != "_" {
			return []string{node.Name}
		}
	case *ast.SelectorExpr:
		operand := node.X
		for word := node.Sel.Name; operand != nil; {
			switch x := operand.(type) {
			case *ast.Ident:
				return append(words, x.Name+"."+word)
			case *ast.SelectorExpr:
				word = x.Sel.Name + "." + word
				words, operand = append(words, word), x.X
			default:
				operand = nil
			}
		}
	}
	return words
}

// A candidate is a site of the right kind, with the words that select it.
type candidate struct {
	Site

	extent ast.Node
	words  []string
}

func findCandidates(kind Kind, file *ast.File, function *ast.FuncDecl) (candidates []*candidate) {
	if function.Body == nil {
		return nil
	}
	ast.PreorderStack(function, nil, func(node ast.Node, path []ast.Node) bool {
		if extent := extentOf(kind, file, node, path); extent != nil {
			candidates = append(candidates, &candidate{Site: Site{Node: node, Path: slices.Clone(path)}, extent: extent})
		}
		return true
	})

	for node := range ast.Preorder(function.Body) {
		var innermost *candidate
		for _, c := range candidates {
			if contains(c.extent, node) && (innermost == nil || contains(innermost.extent, c.extent)) {
				innermost = c
			}
		}
		if innermost != nil {
			innermost.words = append(innermost.words, wordsAt(node)...)
		}
	}
	return candidates
}

// extentOf returns the source whose words select a node, or nil if the node is not of the kind.
func extentOf(k Kind, file *ast.File, node ast.Node, path []ast.Node) ast.Node {
	if isMarkOfRoot(node) {
		return nil
	}

	var isOfKind bool
	switch node := node.(type) {
	case *ast.CallExpr:
		if k == Timer && TimerFunction(file, node) != "" {
			return extentOfTimer(node, path[len(path)-1])
		}
	case *ast.DeferStmt:
		isOfKind = k == Defer || k == With && isAtTopLevel(path)
	case *ast.GoStmt:
		isOfKind = k == Go || k == Timer || k == With && isAtTopLevel(path)
	case *ast.LabeledStmt:
	case ast.Stmt:
		isOfKind = k.IsPosition() && isAtTopLevel(path)
	}

	if !isOfKind {
		return nil
	}
	return node
}

// isMarkOfRoot reports whether a node is a statement that package roots has added.
func isMarkOfRoot(node ast.Node) bool {
	switch node.(type) {
	case *ast.DeferStmt, *ast.ExprStmt:
		words := Words(node)
		return len(words) > 0 && strings.HasPrefix(words[0], runtimeName+".")
	}
	return false
}

func extentOfTimer(call *ast.CallExpr, parent ast.Node) ast.Node {
	switch parent := parent.(type) {
	case *ast.KeyValueExpr:
		return parent
	case *ast.AssignStmt:
		if len(parent.Rhs) == 1 {
			return parent
		}
	case *ast.ValueSpec:
		if len(parent.Values) == 1 {
			return parent
		}
	}
	return call
}

// TimerFunction returns "AfterFunc", "NewTimer" or "NewTicker" for a call of that function of package time, or else "".
func TimerFunction(file *ast.File, call *ast.CallExpr) string {
	qualifier, name := ".", ""
	switch callee := ast.Unparen(call.Fun).(type) {
	case *ast.Ident:
		name = callee.Name
	case *ast.SelectorExpr:
		if x, ok := callee.X.(*ast.Ident); ok {
			qualifier, name = x.Name, callee.Sel.Name
		}
	}
	if name != "AfterFunc" && name != "NewTimer" && name != "NewTicker" {
		return ""
	}

	for _, spec := range file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		if path == "time" && (spec.Name == nil && qualifier == "time" || spec.Name != nil && spec.Name.Name == qualifier) {
			return name
		}
	}
	return ""
}

// isAtTopLevel reports whether a path ends in the body of a function, but for labels.
func isAtTopLevel(path []ast.Node) bool {
	for i, node := range slices.Backward(path) {
		if _, isLabel := node.(*ast.LabeledStmt); !isLabel {
			return i > 0 && node == bodyOf(path[i-1])
		}
	}
	return false
}

func innermostFunction(path []ast.Node) int {
	for i, node := range slices.Backward(path) {
		if bodyOf(node) != nil {
			return i
		}
	}
	return -1
}

// bodyOf returns nil for a node that is no function.
func bodyOf(node ast.Node) *ast.BlockStmt {
	switch node := node.(type) {
	case *ast.FuncDecl:
		return node.Body
	case *ast.FuncLit:
		return node.Body
	}
	return nil
}

// statementsOf returns nil for a node that is no block and no clause.
func statementsOf(node ast.Node) []ast.Stmt {
	switch node := node.(type) {
	case *ast.BlockStmt:
		return node.List
	case *ast.CaseClause:
		return node.Body
	case *ast.CommClause:
		return node.Body
	}
	return nil
}

func isClause(node ast.Node) bool {
	switch node.(type) {
	case *ast.CaseClause, *ast.CommClause:
		return true
	}
	return false
}

func contains(outer, inner ast.Node) bool {
	return outer.Pos() <= inner.Pos() && inner.End() <= outer.End()
}

func describe(k Kind) string {
	switch k {
	case Defer, Go:
		return string(k) + " statement"
	case Timer:
		return "timer or go statement"
	default:
		return "statement"
	}
}

// nearestWords returns the end of a message with up to three words.
func nearestWords(word string, words []string) string {
	if len(words) == 0 {
		return ""
	}
	slices.Sort(words)
	words = slices.Compact(words)
	slices.SortStableFunc(words, func(a, b string) int { return cmp.Compare(spelling.Distance(word, a), spelling.Distance(word, b)) })
	return "; the nearest words are " + strings.Join(words[:min(len(words), 3)], ", ")
}
