package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// direct returns root and the nodes within it, without the insides of function literals.
func direct(root ast.Node) (nodes []ast.Node) {
	ast.Inspect(root, func(node ast.Node) bool {
		if node != nil {
			nodes = append(nodes, node)
		}
		return !is[*ast.FuncLit](node)
	})
	return nodes
}

// executes reports whether the goroutine that runs root may execute a node that matches: in root,
// its literals, or the functions that it calls, but not in the goroutines that it starts.
func (x *index) executes(root ast.Node, matches func(ast.Node) bool) (found bool) {
	visited := map[*ast.BlockStmt]bool{}
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		if found || node == nil {
			return false
		}
		if s, ok := x.asStart(node); ok {
			for _, arg := range s.args {
				ast.Inspect(arg, visit)
			}
			return false
		}

		found = matches(node)
		if call, ok := node.(*ast.CallExpr); ok {
			if body := x.bodyOf(call.Fun); body != nil && !visited[body] {
				visited[body] = true
				ast.Inspect(body, visit)
			}
		}
		return true
	}

	ast.Inspect(root, visit)
	return found
}

// targets returns the expressions that node assigns to. A declaration has none.
func (x *index) targets(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.AssignStmt:
		if node.Tok != token.DEFINE {
			return node.Lhs
		}
	case *ast.IncDecStmt:
		return []ast.Expr{node.X}
	case *ast.CallExpr:
		if len(node.Args) > 0 && x.isCall(node, "delete", "clear", "copy") {
			return node.Args[:1]
		}
	}
	return nil
}

// prints reports whether node writes to standard output, standard error or the log.
func (x *index) prints(node ast.Node) bool {
	name := x.calleeName(node)
	if call, ok := node.(*ast.CallExpr); ok && strings.HasPrefix(name, "fmt.Fprint") && len(call.Args) > 0 {
		return x.isStandardStream(call.Args[0])
	}
	return name == "print" || name == "println" ||
		hasPrefix(name, "fmt.Print", "log.Print", "log.(*Logger).Print", "log/slog.Info", "log/slog.Warn", "log/slog.Error")
}

func (x *index) isStandardStream(e ast.Expr) bool {
	return slices.Contains([]string{"os.Stdin", "os.Stdout", "os.Stderr"}, fullName(x.object(e)))
}

// pauses reports whether node lets time pass without waiting for anything.
func (x *index) pauses(node ast.Node) bool { return x.isCall(node, "time.Sleep", "runtime.Gosched") }

// usesChannel reports whether node is a send, a receive, a select or a loop over a channel.
func (x *index) usesChannel(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.SendStmt, *ast.SelectStmt:
		return true
	case *ast.UnaryExpr:
		return node.Op == token.ARROW
	case *ast.RangeStmt:
		t := x.typeOf(node.X).Underlying() // an iterator or a type parameter may hide a channel
		return is[*types.Chan](t) || is[*types.Signature](t) || is[*types.Interface](t)
	}
	return false
}

// synchronises reports whether node may order its goroutine with another one. Every call may, unless
// its body can be read or it is known not to.
func (x *index) synchronises(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return x.usesChannel(node)
	}
	if function := x.info.Types[call.Fun]; function.IsType() || function.IsBuiltin() {
		return x.isCall(call, "close")
	}
	return x.bodyOf(call.Fun) == nil && !x.prints(call) && !x.pauses(call) && !hasPrefix(x.calleeName(call),
		"fmt.Sprint", "fmt.Errorf", "errors.", "math.", "math/", "strconv.", "strings.", "time.", "unicode.", "os.Exit")
}

// acquires reports whether node may order its goroutine after another one.
func (x *index) acquires(node ast.Node) bool {
	return x.synchronises(node) && !x.isCall(node, "close", groupAdd, groupDone)
}

// waits reports whether node may wait for another goroutine to get somewhere. One use of a lock or
// an atomic variable does not; a loop that polls them does.
func (x *index) waits(node ast.Node) bool {
	if loop, ok := node.(*ast.ForStmt); ok {
		return loop.Post == nil || loop.Cond == nil || slices.ContainsFunc(direct(loop), x.pauses)
	}
	return x.acquires(node) && !hasPrefix(x.calleeName(node), "sync.(*Mutex).", "sync.(*RWMutex).", "sync/atomic.")
}

// changes returns the variables and fields that the goroutine of root changes, also atomically.
func (x *index) changes(root ast.Node) map[*types.Var]bool {
	changed := map[*types.Var]bool{}
	x.executes(root, func(node ast.Node) bool {
		for _, target := range x.targets(node) {
			changed[x.changedVariable(target)] = true
		}

		name := x.calleeName(node)
		if call, ok := node.(*ast.CallExpr); ok && strings.HasPrefix(name, "sync/atomic.") && !strings.Contains(name, "Load") {
			v := x.changedVariable(call.Fun)
			if v == nil && len(call.Args) > 0 {
				v = x.changedVariable(call.Args[0])
			}
			changed[v] = true
		}
		return false
	})

	delete(changed, nil)
	return changed
}
