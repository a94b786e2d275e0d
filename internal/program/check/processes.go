package check

import (
	"go/ast"
	"go/types"
	"strings"
)

// checkImports reports plugins.
func (c *reporter) checkImports(pkg *sourcePackage, file *ast.File) {
	for _, spec := range file.Imports {
		if strings.Trim(spec.Path.Value, "`\"") == "plugin" {
			c.report(spec, rule{Refused, "plugin", "link the plugin's packages into the program"},
				"package %s loads plugins, whose code the other processes would lack", pkg.ImportPath)
		}
	}
}

// checkSentTimer reports a timer or ticker that is sent over a channel. Those of home work everywhere.
func (c *checker) checkSentTimer(send *ast.SendStmt) {
	search := c.newSearch()
	search.timersOnly = true
	if found := search.inExpr(send.Value); found != nil && !c.runsOnlyAtHome(send) {
		c.report(send, rule{Refused, "timer-sent", "send the duration or the deadline, and let the receiver make the timer"},
			"%s is sent over a channel: the program ends if a member has made it, and another process uses it", found)
	}
}

// checkProcessQuery reports a call whose result depends on the calling process.
func (c *checker) checkProcessQuery(call *ast.CallExpr) {
	const askOnce = "if all goroutines need the same value, ask once in main and pass it on"

	switch name := c.calleeName(call); name {
	case "os.Getpid", "os.Getppid", "syscall.Getpid", "syscall.Getppid":
		if !c.runsOnlyAtHome(call) {
			c.report(call, rule{Differs, "process-id", askOnce}, "%s differs between processes", name)
		}
	case "os.Hostname":
		if !c.runsOnlyAtHome(call) {
			c.report(call, rule{Differs, "hostname", askOnce}, "%s differs between machines", name)
		}
	case "runtime.NumGoroutine":
		c.report(call, rule{Differs, "goroutine-count", "count with a sync.WaitGroup or an atomic variable"},
			"%s counts the goroutines of one process only", name)
	}
}

// checkChildStreams reports a standard stream that a goroutine gives to an exec.Cmd.
func (c *checker) checkChildStreams(assignment *ast.AssignStmt) {
	for i, value := range assignment.Rhs {
		field, ok := c.object(assignment.Lhs[i]).(*types.Var)
		if ok && field.IsField() && field.Pkg().Path() == "os/exec" && c.isStandardStream(value) && !c.runsOnlyAtHome(assignment) {
			c.report(assignment, rule{Differs, "child-streams", c.howToKeepAtHome(assignment) + "; or use Output, and print the result"},
				"a child process gets the standard streams of the process that starts it, which in a member need not be home's")
		}
	}
}

// checkProcessState reports a change inside an object of which each process has its own. A variable
// of the standard library that the program assigns as a whole is shared.
func (c *checker) checkProcessState(assignment *ast.AssignStmt) {
	for _, target := range c.targets(assignment) {
		root := c.rootVariable(target)
		if root == c.variable(target) {
			continue
		}
		if values := c.values[root]; len(values) == 1 && is[*types.Pointer](root.Type()) {
			root = c.rootVariable(values[0]) // t := http.DefaultTransport.(*http.Transport)
		}
		if root == nil {
			continue
		}

		switch fullName(root) {
		case "net/http.DefaultTransport":
			if !c.runsOnlyAtHome(assignment) {
				c.report(target, rule{Differs, "process-state", "make the change in main, or make a value of your own"},
					"a change of http.DefaultTransport in a member holds only there, and that member then makes its requests by itself")
			}
		case "net.DefaultResolver":
			c.report(target, rule{Differs, "process-state", "make a value of your own in the goroutines that need it"},
				"each process has its own %s.%s: the others do not see this change", root.Pkg().Name(), root.Name())
		}
	}
}

// checkKeptAddress reports a pointer that is stored as a number or as text where other goroutines can get it.
func (c *checker) checkKeptAddress(call *ast.CallExpr) {
	switch {
	case c.isCall(call, "fmt.Sprintf") && c.formatsAddress(call) && c.isKept(call):
		c.report(call, rule{Differs, "address-text", "keep the pointer itself, or give the object a number"},
			"an address is kept as text, but its object has another address in each process")
	case c.convertsAddress(call) && c.isKept(call):
		c.report(call, rule{Differs, "uintptr", "keep the pointer itself"},
			"a pointer is kept as a uintptr, but its object has another address in each process")
	}
}

// convertsAddress reports whether call turns a pointer into a number.
func (x *index) convertsAddress(call *ast.CallExpr) bool {
	converts := x.info.Types[call.Fun].IsType() && len(call.Args) == 1 &&
		x.typeOf(call).Underlying() == types.Typ[types.Uintptr] && x.typeOf(call.Args[0]).Underlying() == types.Typ[types.UnsafePointer]
	return converts || x.isCall(call, "reflect.Value.Pointer", "reflect.Value.UnsafeAddr")
}

// formatsAddress reports whether call is one of a function like fmt.Printf with the verb %p.
func (x *index) formatsAddress(call *ast.CallExpr) bool {
	arguments := call.Args
	if x.isCall(call, "fmt.Fprintf", "fmt.Appendf") && len(arguments) > 0 {
		arguments = arguments[1:]
	} else if !x.isCall(call, "fmt.Sprintf", "fmt.Printf", "fmt.Errorf", "log.Printf", "log.(*Logger).Printf") {
		return false
	}
	if len(arguments) == 0 {
		return false
	}

	format := x.info.Types[arguments[0]].Value
	return format != nil && strings.Contains(strings.ReplaceAll(format.ExactString(), "%%", ""), "%p")
}

// isKept reports whether the value of e is a key of a map, or is stored beyond the local variables of its
// function.
func (c *checker) isKept(e ast.Node) bool {
	var target ast.Expr
	switch parent := c.parents[e].(type) {
	case *ast.SendStmt, *ast.CompositeLit, *ast.KeyValueExpr:
		return true
	case *ast.IndexExpr:
		return parent.Index == e && is[*types.Map](c.typeOf(parent.X).Underlying())
	case *ast.CallExpr:
		return is[*ast.GoStmt](c.parents[parent]) || c.isCall(parent, "append") || hasPrefix(c.calleeName(parent), "sync/atomic.")
	case *ast.AssignStmt:
		target = counterpart(e, parent.Rhs, parent.Lhs)
	case *ast.ValueSpec:
		target = counterpart(e, parent.Values, parent.Names)
	}
	if target == nil {
		return false
	}

	v, body := c.variable(target), c.enclosingBody(e)
	if !is[*ast.Ident](target) || v != nil && v.Kind() == types.PackageVar {
		return true
	}
	for use := range ast.Preorder(body) {
		if v != nil && use.Pos() > e.End() && c.variable(use) == v && (c.enclosingBody(use) != body || c.isKept(use)) {
			return true
		}
	}
	return false
}

// counterpart returns the target that value is assigned to, or nil.
func counterpart[T ast.Expr](value ast.Node, values []ast.Expr, targets []T) ast.Expr {
	for i := range min(len(values), len(targets)) {
		if values[i] == value {
			return targets[i]
		}
	}
	return nil
}
