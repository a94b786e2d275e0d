package servers

// This file finds pairs: a change of the state, and a later one that takes it back. A copy that dies between the two
// leaves the first for ever.

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A step is a change that some code plainly makes.
type step struct {
	*access
	via ast.Node // the node of that code: the change itself, a call that leads to it, or a send to its goroutine
	by  ast.Node // the change itself, or that send
}

// isRelayed reports whether the receiver of a message makes the change.
func (s step) isRelayed() bool { return s.by != s.node }

// isEviction reports whether a step deletes from a map. An insertion behind a wait is then that of a cache, and returns no loan.
func (f *debtFinder) isEviction(s step) bool {
	return f.isRemoval(s.node) && (f.IsCall(s.node, "delete", "clear") || source.HasPrefix(f.CalleeName(s.node), "sync.(*Map).", "maps."))
}

// stepsIn returns the changes that some code makes itself or within two calls. It keeps them for each piece of code.
func (f *debtFinder) stepsIn(code ...ast.Node) (steps []step) {
	for _, root := range code {
		if _, ok := f.steps[root]; !ok {
			f.steps[root] = f.findSteps(root)
		}
		steps = append(steps, f.steps[root]...)
	}
	return steps
}

func (f *debtFinder) findSteps(code ast.Node) (steps []step) {
	for _, line := range f.outlineOf(code) {
		if f.toChange[line.node] == nil {
			continue
		}

		nodes := []ast.Node{line.node}
		for _, callee := range line.callees {
			nodes = append(nodes, f.nodesNear(callee.Body, 1)...)
		}
		for _, node := range nodes {
			if a := f.changes[node]; a != nil {
				steps = append(steps, step{a, line.node, node})
			}
			if end := f.toChange[node]; source.Is[*ast.SendStmt](node) && end != nil && end != node {
				steps = append(steps, step{f.changes[end], line.node, node})
			}
		}
	}
	return steps
}

// reversalAmong returns the first of the later steps that takes back an earlier one, or nil.
func (f *debtFinder) reversalAmong(earlier, later []step) *step {
	for i, second := range later {
		if slices.ContainsFunc(earlier, func(first step) bool { return first.variable == second.variable && f.takesBack(first, second) }) {
			return &later[i]
		}
	}
	return nil
}

// takesBack reports whether the second of two changes of one variable reverses the first.
func (f *debtFinder) takesBack(first, second step) bool {
	switch isTaken, isReleased := f.lessens(first), f.lessens(second); {
	case isTaken || isReleased:
		return isTaken != isReleased // an entry and its removal, or a loan and its return
	case !first.isWrite() || !second.isWrite() || f.isTally(first.access) || f.adds(second.node):
		return false
	case isCollection(f.TypeOf(second.target)) && second.operation == writes:
		return f.adds(first.node) || source.Is[*ast.IndexExpr](first.target) // a collection is made anew, without the entry
	}

	// A status and the one that replaces it. At least one is a constant: two computed values are only two updates.
	isSameEntry := types.ExprString(f.keyOf(first)) == types.ExprString(f.keyOf(second))
	return isSameEntry && f.constantOf(f.argumentFor(f.valueOf(first.access), first.via)) != f.constantOf(f.argumentFor(f.valueOf(second.access), second.via))
}

// lessens reports whether a step releases something, perhaps by passing a negative amount or false to a setter.
func (f *debtFinder) lessens(s step) bool {
	if f.releases(s.access) || f.constantOf(f.argumentFor(f.valueOf(s.access), s.via)) == "false" {
		return true
	}

	var amount ast.Expr
	switch node := s.node.(type) {
	case *ast.AssignStmt:
		amount = node.Rhs[0]
	case *ast.CallExpr:
		if len(node.Args) > 0 {
			amount = node.Args[len(node.Args)-1]
		}
	}

	negation, ok := f.argumentFor(amount, s.via).(*ast.UnaryExpr)
	return ok && negation.Op == token.SUB && f.isTally(s.access)
}

// keyOf returns the key of the entry that a step sets, or the blank identifier.
func (f *debtFinder) keyOf(s step) ast.Expr {
	if entry, ok := s.target.(*ast.IndexExpr); ok {
		return f.argumentFor(entry.Index, s.via)
	}
	if source.HasPrefix(f.CalleeName(s.node), "sync.(*Map).") && len(s.node.(*ast.CallExpr).Args) > 0 {
		return f.argumentFor(s.node.(*ast.CallExpr).Args[0], s.via)
	}
	return ast.NewIdent("_")
}

// argumentFor returns what a call passes for e, if e is a parameter of its callee, and otherwise e.
func (f *debtFinder) argumentFor(e ast.Expr, via ast.Node) ast.Expr {
	call, ok := via.(*ast.CallExpr)
	if !ok || f.Variable(e) == nil {
		return e
	}
	for _, callee := range f.Callees[call] {
		args := callee.Arguments(call)
		if i := slices.Index(slices.Collect(callee.Signature.Params().Variables()), f.Variable(e)); 0 <= i && i < len(args) {
			return args[i]
		}
	}
	return e
}

// addInterruptedWork adds the debts of the pairs around a wait that none of the known debts is about. That wait lies in a
// branch or a loop, or further waits follow it, so no entry of inherit can mean it.
func (f *debtFinder) addInterruptedWork(known []*debt) {
	type concern struct {
		body     ast.Node
		variable *types.Var
	}
	isKnown := map[concern]bool{}
	for _, d := range known {
		for _, body := range append(f.bodiesStartedBy(d.at), f.EnclosingBody(d.at)) {
			for _, v := range d.variables {
				isKnown[concern{body, v}] = true
			}
		}
	}

	for _, wait := range f.running {
		if f.toWork[wait] == nil || source.Is[*ast.DeferStmt](f.Parents[wait]) || f.situations[wait].writing > 0 {
			continue
		}
		if !f.state.isSubject(f.Declaration(wait)) || !f.isOfRequest(wait) {
			continue
		}

		body := f.EnclosingBody(wait)
		reversal := f.reversalAround(wait, func(v *types.Var) bool { return !isKnown[concern{body, v}] })
		if reversal == nil {
			continue
		}
		isKnown[concern{body, reversal.variable}] = true

		name := f.nameOf(reversal.variable)
		f.debts = append(f.debts, &debt{
			at: wait, code: "ghost-entries", names: []string{name},
			otherwise: "move that work into a function that makes the later change in a deferred call, and list that call in inherit",
			what:      fmt.Sprintf("if its copy is killed while this work waits, %s keeps what the end of the work would take back (%s)", name, f.Where(reversal.via)),
		})
	}
}

// reversalAround returns the second step of a pair of a wanted variable, with a wait in between, or nil.
func (f *debtFinder) reversalAround(wait ast.Node, wanted func(*types.Var) bool) *step {
	// What lies outside a loop is not made for one round of it.
	loop := f.EnclosingLoop(wait)
	plainSteps := func(code ast.Node) []step {
		if source.Is[*ast.DeferStmt](code) || loop != nil && !source.Contains(loop, code) {
			return nil
		}

		// A call that both adds and removes looks after itself, as that of a cache does.
		steps := f.stepsIn(code)
		return slices.DeleteFunc(slices.Clone(steps), func(s step) bool {
			isBalance := func(other step) bool {
				return other.via == s.via && other.variable == s.variable && f.lessens(other) != f.lessens(s)
			}
			return s.isRelayed() || !wanted(s.variable) || slices.ContainsFunc(steps, isBalance)
		})
	}

	var before, behind []step
	for _, statement := range f.Following(wait) {
		behind = append(behind, plainSteps(statement)...)
	}
	if len(behind) == 0 {
		return nil
	}
	for _, code := range f.leadUpTo(wait) {
		before = append(before, slices.DeleteFunc(plainSteps(code), func(s step) bool { return f.isEviction(s) || f.isOnExit(s.via, code) })...)
	}

	if reversal := f.reversalAmong(before, behind); reversal != nil && !f.returnsWithout(wait, reversal.via) {
		return reversal
	}
	return nil
}
