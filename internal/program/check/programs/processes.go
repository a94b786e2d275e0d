package programs

import (
	"go/ast"
	"go/types"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// checkSentTimer reports a timer or ticker that is sent over a channel. Those of home work everywhere.
func (c *checker) checkSentTimer(send *ast.SendStmt) {
	search := c.NewSearch()
	search.TimersOnly = true
	if found := search.InExpr(send.Value); found != nil && !c.runsOnlyAtHome(send) {
		c.Report(send, finding.Refused.Rule("timer-sent", "send the duration or the deadline, and let the receiver make the timer"),
			"%s is sent over a channel: the program ends if a member has made it, and another process uses it", found)
	}
}

// checkProcessQuery reports a call whose result depends on the calling process.
func (c *checker) checkProcessQuery(call *ast.CallExpr) {
	const askOnce = "if all goroutines need the same value, ask once in main and pass it on"

	switch name := c.CalleeName(call); name {
	case "os.Getpid", "os.Getppid", "syscall.Getpid", "syscall.Getppid":
		if !c.runsOnlyAtHome(call) {
			c.Report(call, finding.Differs.Rule("process-id", askOnce), "%s differs between processes", name)
		}
	case "os.Hostname":
		if !c.runsOnlyAtHome(call) {
			c.Report(call, finding.Differs.Rule("hostname", askOnce), "%s differs between machines", name)
		}
	case "runtime.NumGoroutine":
		c.Report(call, finding.Differs.Rule("goroutine-count", "count with a sync.WaitGroup or an atomic variable"),
			"%s counts the goroutines of one process only", name)
	}
}

// checkChildStreams reports a standard stream that a goroutine gives to an exec.Cmd.
func (c *checker) checkChildStreams(assignment *ast.AssignStmt) {
	for i, value := range assignment.Rhs {
		field, ok := c.Object(assignment.Lhs[i]).(*types.Var)
		if ok && field.IsField() && field.Pkg().Path() == "os/exec" && c.IsStandardStream(value) && !c.runsOnlyAtHome(assignment) {
			c.Report(assignment, finding.Differs.Rule("child-streams", c.howToKeepAtHome(assignment)+"; or use Output, and print the result"),
				"a child process gets the standard streams of the process that starts it, which in a member need not be home's")
		}
	}
}

// checkProcessState reports a change inside an object of which each process has its own. A variable
// of the standard library that the program assigns as a whole is shared.
func (c *checker) checkProcessState(assignment *ast.AssignStmt) {
	for _, target := range c.Targets(assignment) {
		root := c.RootVariable(target)
		if root == c.Variable(target) {
			continue
		}
		if values := c.Values[root]; len(values) == 1 && source.Is[*types.Pointer](root.Type()) {
			root = c.RootVariable(values[0]) // t := http.DefaultTransport.(*http.Transport)
		}
		if root == nil {
			continue
		}

		switch source.FullName(root) {
		case "net/http.DefaultTransport":
			if !c.runsOnlyAtHome(assignment) {
				c.Report(target, finding.Differs.Rule("process-state", "make the change in main, or make a value of your own"),
					"a change of http.DefaultTransport in a member holds only there, and that member then makes its requests itself")
			}
		case "net.DefaultResolver":
			c.Report(target, finding.Differs.Rule("process-state", "make a value of your own in the goroutines that need it"),
				"each process has its own %s.%s: the others do not see this change", root.Pkg().Name(), root.Name())
		}
	}
}

// checkKeptAddress reports a pointer that is stored as a number or as text where other goroutines can get it.
func (c *checker) checkKeptAddress(call *ast.CallExpr) {
	switch {
	case c.IsCall(call, "fmt.Sprintf") && c.FormatsAddress(call) && c.isKept(call):
		c.Report(call, finding.Differs.Rule("address-text", "keep the pointer itself, or give the object a number"),
			"an address is kept as text, but its object has another address in each process")
	case c.ConvertsAddress(call) && c.isKept(call):
		c.Report(call, finding.Differs.Rule("uintptr", "keep the pointer itself"),
			"a pointer is kept as a uintptr, but its object has another address in each process")
	}
}

// isKept reports whether the value of e is a key of a map, or is stored beyond the local variables of its
// function.
func (c *checker) isKept(e ast.Node) bool {
	var target ast.Expr
	switch parent := c.Parents[e].(type) {
	case *ast.SendStmt, *ast.CompositeLit, *ast.KeyValueExpr:
		return true
	case *ast.IndexExpr:
		return parent.Index == e && source.Is[*types.Map](c.TypeOf(parent.X).Underlying())
	case *ast.CallExpr:
		return source.Is[*ast.GoStmt](c.Parents[parent]) || c.IsCall(parent, "append") || source.HasPrefix(c.CalleeName(parent), "sync/atomic.")
	case *ast.AssignStmt:
		target = counterpart(e, parent.Rhs, parent.Lhs)
	case *ast.ValueSpec:
		target = counterpart(e, parent.Values, parent.Names)
	}
	if target == nil {
		return false
	}

	v, body := c.Variable(target), c.EnclosingBody(e)
	if !source.Is[*ast.Ident](target) || v != nil && v.Kind() == types.PackageVar {
		return true
	}
	for use := range ast.Preorder(body) {
		if v != nil && use.Pos() > e.End() && c.Variable(use) == v && (c.EnclosingBody(use) != body || c.isKept(use)) {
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
