package duties

// This file writes the marked text of a function, and of the copies of its statements that heirs run.

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// runtimeName is the name under which a marked file imports package runtime, for roots as for duties.
const runtimeName = "dgruntime"

// A frame is the body of one function in the marked text: of a function of the source, or of a duty's closure that has a
// copy of some statements. Its edits apply to its own statements; each literal within those is a frame again.
//
// Edits that only insert would not do. A copy must have the marks of the statements within it, but other returns,
// labels and declarations than the original.
type frame struct {
	*marker

	function ast.Node // the declaration or literal that has the statements
	prologue string

	// The texts for before and behind are statements, and their keys are the elements of blocks.
	before, behind map[ast.Node]string
	instead        map[ast.Node]func() string
	beforeJump     map[ast.Node]string
}

func (m *marker) newFrame(function ast.Node) *frame {
	return &frame{
		marker: m, function: function,
		before: map[ast.Node]string{}, behind: map[ast.Node]string{}, instead: map[ast.Node]func() string{}, beforeJump: map[ast.Node]string{},
	}
}

// rewriteFunction returns the marked text of a declaration or a literal.
func (m *marker) rewriteFunction(function ast.Node) string { return m.rewriteNamed(function, "") }

// rewriteNamed is rewriteFunction with a first statement.
func (m *marker) rewriteNamed(function ast.Node, first string) string {
	body, f := bodyOf(function), m.newFrame(function)
	f.addMarks(body.List, nil)

	// A declaration never moves, and a directive before it would part it from its comment, where cgo looks for //export.
	head := m.placed(function.Pos(), body.Lbrace+1)
	if _, isDeclaration := function.(*ast.FuncDecl); isDeclaration {
		head = m.source(function.Pos(), body.Lbrace+1)
	}
	return head + first + f.prologue + f.rewriteSpan(body, body.Lbrace+1, body.End())
}

// rewrite returns the text of a node, with the edits of it and within it.
func (f *frame) rewrite(node ast.Node) string {
	var text string
	switch {
	case f.instead[node] != nil:
		text = f.instead[node]()
	case bodyOf(node) != nil:
		text = f.rewriteFunction(node)
	default:
		text = f.rewriteSpan(node, node.Pos(), node.End())
	}

	if f.beforeJump[node] != "" {
		text = "{ " + f.beforeJump[node] + text + " }"
	}
	if f.behind[node] != "" {
		text += "; " + strings.TrimSuffix(f.behind[node], "; ")
	}
	return f.before[node] + text
}

// rewriteSpan returns a part of a node's text, with the edits within it.
func (f *frame) rewriteSpan(root ast.Node, from, to token.Pos) string {
	var text strings.Builder
	ast.Inspect(root, func(node ast.Node) bool {
		isEdited := f.instead[node] != nil || f.before[node]+f.behind[node]+f.beforeJump[node] != "" || bodyOf(node) != nil
		if node == root || !isEdited || node.Pos() < from || node.End() > to {
			return true
		}
		text.WriteString(f.placed(from, node.Pos()) + f.rewrite(node))
		from = node.End()
		return false
	})
	return text.String() + f.placed(from, to)
}

// addMarks makes the edits for the marks among some statements of the frame's function, but for one.
func (f *frame) addMarks(statements []ast.Stmt, except *mark) {
	var own []*mark
	var isForCallee bool
	for _, k := range f.marks {
		switch {
		case k == except || !isAmong(statements, k.Node):
		case k.Function() == f.function:
			own, isForCallee = append(own, k), isForCallee || k.entry.Kind == With
		default:
			isForCallee = isForCallee || f.startsGoroutineOf(k)
		}
	}

	for i, k := range own {
		var recorded string // follows the record of the duty
		if k.Since != nil && isAmong(statements, k.Since) {
			recorded = f.addProvisional(k, fmt.Sprint("dgEarly", i))
		}
		if i == len(own)-1 && !isForCallee && !mayRepeat(k) {
			recorded += "dgStretch.End(); "
		}
		f.addMark(k, recorded)
	}

	const stretch = "var dgStretch dgruntime.DGStretch; dgStretch.%s(); defer dgStretch.End(); "
	if isForCallee {
		f.prologue = fmt.Sprintf(stretch, "BeginForCallee") + f.prologue
	} else if len(own) > 0 {
		f.prologue = fmt.Sprintf(stretch, "Begin") + f.prologue
	}
}

// startsGoroutineOf reports whether a mark's function is a literal that the frame starts with an unmarked go statement.
func (f *frame) startsGoroutineOf(k *mark) bool {
	at := innermostFunction(k.Path)
	for i, node := range slices.Backward(k.Path[:at]) {
		if statement, isGo := node.(*ast.GoStmt); isGo && ast.Unparen(statement.Call.Fun) == k.Path[at] {
			isMarked := slices.ContainsFunc(f.marks, func(other *mark) bool { return other.Node == node && other.entry.Kind != With })
			return !isMarked && k.Path[innermostFunction(k.Path[:i])] == f.function
		}
	}
	return false
}

// mayRepeat reports whether a mark may be reached again in one call of its function.
func mayRepeat(k *mark) bool {
	for _, node := range k.Path[innermostFunction(k.Path):] {
		switch node.(type) {
		case *ast.ForStmt, *ast.RangeStmt:
			return true
		}
	}
	return slices.ContainsFunc(jumpsOf(k.Function()), func(j jump) bool {
		return j.Tok == token.GOTO && j.Pos() > k.Node.Pos() && j.target.Pos() <= k.Node.Pos()
	})
}

// addMark makes the edits that record a mark's duty, and then run the statements in recorded.
func (f *frame) addMark(k *mark, recorded string) {
	switch node := k.Node; {
	case k.entry.Kind == With:
	case k.entry.Kind.IsPosition():
		f.before[k.statement()] += "{ " + owe(k.name, k.dutyKind(), f.copyOfRest(k, k.name)) + recorded + "}; "
		f.addBegin(k, k.name)
	case k.call() != node:
		f.instead[node] = func() string { return f.rewriteCall(k, recorded) }
	default:
		f.instead[node] = func() string { return f.rewriteTimer(k) }
		if statement := k.statement(); mayBeFollowed(statement, k.Path) {
			f.behind[statement] += recorded
		}
	}
}

// addBegin makes the edits that tell the runtime when the statement of an after or a from has ended.
func (f *frame) addBegin(k *mark, name string) {
	if len(k.Rest()) == 0 {
		return
	}

	begin := fmt.Sprintf("dgruntime.DGLatestDuty(%q).Begin(); ", name)
	f.behind[k.statement()] = begin + f.behind[k.statement()]
	for _, j := range jumpsOf(f.function) {
		if j.Tok == token.GOTO && contains(k.Node, j) && j.target.Pos() >= k.Node.End() {
			f.beforeJump[j.BranchStmt] += begin
		}
	}
}

// addProvisional makes the edits that keep a provisional duty in a variable, and returns the statement that ends it.
func (f *frame) addProvisional(k *mark, variable string) (end string) {
	name, end := k.name+".since", variable+".End(); "
	kind := "DGDeferred"
	var closure string
	switch k.entry.Kind {
	case After, From:
		kind, closure = k.dutyKind(), f.copyOfRest(k, name)
	case Defer:
		closure = namedLiteral(name, f.newFrame(f.function).rewrite(k.call()))
	default:
		// The heir's timer or goroutine is a duty again.
		statements := []ast.Stmt{k.statement()}
		c := f.newCopy(statements)
		c.addMark(k, "")
		closure = c.closure(name, statements)
	}

	// One deferred call serves all rounds of a loop, which may be that of a listener and never end.
	f.prologue += fmt.Sprintf("var %s dgruntime.DGDuty; defer %s(); ", variable, namedLiteral("", end))
	f.behind[k.Since] += fmt.Sprintf("%s%s = dgruntime.DGOwe(%q, dgruntime.%s, %s); ", end, variable, name, kind, closure)

	// The duty also ends on each way that passes the statement by.
	for _, j := range jumpsOf(f.function) {
		isBetween := func(n ast.Node) bool { return k.Since.End() <= n.Pos() && n.Pos() <= k.Node.Pos() }
		if isBetween(j) && !isBetween(j.target) {
			f.beforeJump[j.BranchStmt] += end
		}
	}
	for _, node := range k.Path {
		if statements := statementsOf(node); slices.Contains(statements, k.Since) {
			around := statements[slices.IndexFunc(statements, func(s ast.Stmt) bool { return contains(s, k.Node) })]
			if around != k.statement() && mayBeFollowed(around, k.Path) {
				f.behind[around] += end
			}
		}
	}
	return end
}

// mayBeFollowed reports whether a function still compiles with a statement behind this one, which lies on a path. It
// does not if it has results, and this is its terminating statement.
func mayBeFollowed(statement ast.Stmt, path []ast.Node) bool {
	switch statement := statement.(type) {
	case *ast.AssignStmt, *ast.DeclStmt, *ast.SendStmt, *ast.RangeStmt:
		return true
	case *ast.ExprStmt:
		return Words(statement)[0] != "panic"
	case *ast.IfStmt:
		if statement.Else == nil {
			return true
		}
	}
	return slices.ContainsFunc(path, func(node ast.Node) bool {
		statements := statementsOf(node)
		return len(statements) > 0 && slices.Contains(statements[:len(statements)-1], statement)
	})
}

// statement returns the innermost element of a block that has the site, with its labels.
func (k *mark) statement() ast.Stmt {
	for _, node := range slices.Backward(k.Path) {
		for _, statement := range statementsOf(node) {
			if contains(statement, k.Node) && !isClause(statement) {
				return statement
			}
		}
	}
	return nil
}

// dutyKind returns the name of the runtime's constant.
func (k *mark) dutyKind() string {
	return map[Kind]string{Defer: "DGDeferred", After: "DGDeferred", From: "DGResumed", Timer: "DGSleeper", Go: "DGLooper"}[k.entry.Kind]
}

// owe returns statements that record a duty in dgDuty until their function returns.
func owe(name, kind, closure string) string {
	return fmt.Sprintf("dgDuty := dgruntime.DGOwe(%q, dgruntime.%s, %s); defer dgDuty.End(); ", name, kind, closure)
}

// namedLiteral returns a function literal with a stored name, or with none that lasts.
func namedLiteral(name, body string) string { return "func() { " + naming(name) + body + " }" }

// naming returns the first statement of a literal, by which the woven compiler names it. A call of a generic function
// around the literal would need Go 1.18 in the module's go.mod.
func naming(name string) string { return fmt.Sprintf("const dgName = %q; ", name) }

func isAmong(statements []ast.Stmt, node ast.Node) bool {
	return slices.ContainsFunc(statements, func(statement ast.Stmt) bool { return contains(statement, node) })
}

// A jump is a break, continue or goto, with the statement that it refers to.
type jump struct {
	*ast.BranchStmt

	target ast.Node
}

// jumpsOf returns the jumps of a function, without those of its literals.
func jumpsOf(function ast.Node) (jumps []jump) {
	ast.PreorderStack(bodyOf(function), nil, func(node ast.Node, path []ast.Node) bool {
		if branch, ok := node.(*ast.BranchStmt); ok {
			if target := targetOf(branch, path); target != nil {
				jumps = append(jumps, jump{branch, target})
			}
		}
		return bodyOf(node) == nil
	})
	return jumps
}

// targetOf returns nil for a fallthrough, and for a jump that the compiler will refuse.
func targetOf(branch *ast.BranchStmt, path []ast.Node) ast.Node {
	if branch.Label != nil {
		return resolve(branch.Label).declaration
	}
	for _, node := range slices.Backward(path) {
		switch node.(type) {
		case *ast.ForStmt, *ast.RangeStmt:
			if branch.Tok != token.FALLTHROUGH {
				return node
			}
		case *ast.SwitchStmt, *ast.TypeSwitchStmt, *ast.SelectStmt:
			if branch.Tok == token.BREAK {
				return node
			}
		}
	}
	return nil
}
