package source

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// Direct returns root and the nodes within it, without the insides of function literals.
func Direct(root ast.Node) (nodes []ast.Node) {
	ast.Inspect(root, func(node ast.Node) bool {
		if node != nil {
			nodes = append(nodes, node)
		}
		return !Is[*ast.FuncLit](node)
	})
	return nodes
}

// Executes reports whether the goroutine that runs root may execute a node that matches: in root,
// its literals, or the functions that it calls, but not in the goroutines that it starts.
func (x *Index) Executes(root ast.Node, matches func(ast.Node) bool) (found bool) {
	visited := map[*ast.BlockStmt]bool{}
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		if found || node == nil {
			return false
		}
		if s, ok := x.AsStart(node); ok {
			for _, arg := range s.Args {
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

// Targets returns the expressions that node assigns to. A declaration has none.
func (x *Index) Targets(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.AssignStmt:
		if node.Tok != token.DEFINE {
			return node.Lhs
		}
	case *ast.IncDecStmt:
		return []ast.Expr{node.X}
	case *ast.CallExpr:
		if len(node.Args) > 0 && x.IsCall(node, "delete", "clear", "copy") {
			return node.Args[:1]
		}
	}
	return nil
}

// Prints reports whether node writes to standard output, standard error or the log.
func (x *Index) Prints(node ast.Node) bool {
	name := x.CalleeName(node)
	if call, ok := node.(*ast.CallExpr); ok && strings.HasPrefix(name, "fmt.Fprint") && len(call.Args) > 0 {
		return x.IsStandardStream(call.Args[0])
	}
	return name == "print" || name == "println" ||
		HasPrefix(name, "fmt.Print", "log.Print", "log.(*Logger).Print", "log/slog.Info", "log/slog.Warn", "log/slog.Error")
}

// IsStandardStream reports whether e is os.Stdin, os.Stdout or os.Stderr.
func (x *Index) IsStandardStream(e ast.Expr) bool {
	return slices.Contains([]string{"os.Stdin", "os.Stdout", "os.Stderr"}, FullName(x.Object(e)))
}

// Pauses reports whether node lets time pass without waiting for anything.
func (x *Index) Pauses(node ast.Node) bool { return x.IsCall(node, "time.Sleep", "runtime.Gosched") }

// UsesChannel reports whether node is a send, a receive, a select or a loop over a channel.
func (x *Index) UsesChannel(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.SendStmt, *ast.SelectStmt:
		return true
	case *ast.UnaryExpr:
		return node.Op == token.ARROW
	case *ast.RangeStmt:
		t := x.TypeOf(node.X).Underlying() // an iterator or a type parameter may hide a channel
		return Is[*types.Chan](t) || Is[*types.Signature](t) || Is[*types.Interface](t)
	}
	return false
}

// Synchronises reports whether node may order its goroutine with another one. Every call may, unless
// its body can be read or it is known not to.
func (x *Index) Synchronises(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return x.UsesChannel(node)
	}
	if function := x.Info.Types[call.Fun]; function.IsType() || function.IsBuiltin() {
		return x.IsCall(call, "close")
	}
	return x.bodyOf(call.Fun) == nil && !x.Prints(call) && !x.Pauses(call) && !HasPrefix(x.CalleeName(call),
		"fmt.Sprint", "fmt.Errorf", "errors.", "math.", "math/", "strconv.", "strings.", "time.", "unicode.", "os.Exit")
}

// Acquires reports whether node may order its goroutine after another one.
func (x *Index) Acquires(node ast.Node) bool {
	return x.Synchronises(node) && !x.IsCall(node, "close", GroupAdd, GroupDone)
}

// Waits reports whether node may wait for another goroutine to get somewhere. One use of a lock or
// an atomic variable does not; a loop that polls them does.
func (x *Index) Waits(node ast.Node) bool {
	if loop, ok := node.(*ast.ForStmt); ok {
		return loop.Post == nil || loop.Cond == nil || slices.ContainsFunc(Direct(loop), x.Pauses)
	}
	return x.Acquires(node) && !HasPrefix(x.CalleeName(node), "sync.(*Mutex).", "sync.(*RWMutex).", "sync/atomic.")
}

// Changes returns the variables and fields that the goroutine of root changes, also atomically.
func (x *Index) Changes(root ast.Node) map[*types.Var]bool {
	changed := map[*types.Var]bool{}
	x.Executes(root, func(node ast.Node) bool {
		for _, target := range x.Targets(node) {
			changed[x.ChangedVariable(target)] = true
		}

		name := x.CalleeName(node)
		if call, ok := node.(*ast.CallExpr); ok && strings.HasPrefix(name, "sync/atomic.") && !strings.Contains(name, "Load") {
			v := x.ChangedVariable(call.Fun)
			if v == nil && len(call.Args) > 0 {
				v = x.ChangedVariable(call.Args[0])
			}
			changed[v] = true
		}
		return false
	})

	delete(changed, nil)
	return changed
}

// ChangesFile reports whether node is a call that home would make for a goroutine in a member.
func (x *Index) ChangesFile(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return false
	}

	name := x.CalleeName(call)
	if HasPrefix(name, "fmt.Fprint", "io.WriteString", "io.Copy") && len(call.Args) > 0 {
		writer, ok := Pointee(x.TypeOf(call.Args[0])).(*types.Named)
		return ok && FullName(writer.Obj()) == "os.File"
	}
	return HasPrefix(name, "os.WriteFile", "os.Create", "os.OpenFile", "os.Rename", "os.Remove", "os.Mkdir", "os.Link", "os.Symlink",
		"os.Truncate", "os.Chmod", "os.Chown", "os.Lchown", "os.Chtimes", "os.(*File).Write", "os.(*File).Truncate")
}

// IsFreshMap reports whether the function around e has made that map, itself or by a call.
func (x *Index) IsFreshMap(e ast.Expr, depth int) bool {
	const maxDepth = 6 // bounds the search

	if Is[*ast.CompositeLit](e) || x.IsCall(e, "make", "maps.Clone", "maps.Collect") || x.Info.Types[e].IsNil() {
		return true
	}

	var sources []ast.Expr
	if call, ok := e.(*ast.CallExpr); ok && x.bodyOf(call.Fun) != nil {
		for _, node := range Direct(x.bodyOf(call.Fun)) {
			if exit, ok := node.(*ast.ReturnStmt); ok && len(exit.Results) > 0 {
				sources = append(sources, exit.Results[0])
			}
		}
	} else if v := x.Variable(e); v != nil && DeclaredIn(v, x.EnclosingBody(e)) {
		sources = x.Values[v]
	}
	return len(sources) > 0 && depth < maxDepth && !slices.ContainsFunc(sources, func(from ast.Expr) bool { return !x.IsFreshMap(from, depth+1) })
}

const (
	GroupAdd  = "sync.(*WaitGroup).Add"
	GroupDone = "sync.(*WaitGroup).Done"
	GroupWait = "sync.(*WaitGroup).Wait"
)

// StartedFunction returns nil if the go statement calls a variable or an interface. The running program
// knows neither by its name.
func (x *Index) StartedFunction(s Start) types.Object {
	function, ok := x.Object(s.Function).(*types.Func)
	if !ok || function.Signature().Recv() != nil && types.IsInterface(function.Signature().Recv().Type()) {
		return nil
	}
	return function
}

// ConvertsAddress reports whether call turns a pointer into a number.
func (x *Index) ConvertsAddress(call *ast.CallExpr) bool {
	converts := x.Info.Types[call.Fun].IsType() && len(call.Args) == 1 &&
		x.TypeOf(call).Underlying() == types.Typ[types.Uintptr] && x.TypeOf(call.Args[0]).Underlying() == types.Typ[types.UnsafePointer]
	return converts || x.IsCall(call, "reflect.Value.Pointer", "reflect.Value.UnsafeAddr")
}

// FormatsAddress reports whether call is one of a function like fmt.Printf with the verb %p.
func (x *Index) FormatsAddress(call *ast.CallExpr) bool {
	arguments := call.Args
	if x.IsCall(call, "fmt.Fprintf", "fmt.Appendf") && len(arguments) > 0 {
		arguments = arguments[1:]
	} else if !x.IsCall(call, "fmt.Sprintf", "fmt.Printf", "fmt.Errorf", "log.Printf", "log.(*Logger).Printf") {
		return false
	}
	if len(arguments) == 0 {
		return false
	}

	format := x.Info.Types[arguments[0]].Value
	return format != nil && strings.Contains(strings.ReplaceAll(format.ExactString(), "%%", ""), "%p")
}

// ChangesAtomically reports whether the function with a full name changes an atomic value or a sync.Map.
func ChangesAtomically(name string) bool {
	if method, ok := strings.CutPrefix(name, "sync.(*Map)."); ok {
		return method != "Load" && method != "Range"
	}
	return strings.HasPrefix(name, "sync/atomic.") && !strings.Contains(name, "Load")
}
