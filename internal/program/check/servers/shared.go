package servers

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
	"github.com/distgear/distgear/internal/woven/resources"
)

// checkSharedAccesses reports the uses of the state that lack a shared lock, and the sections that are not atomic.
func (c *copyChecker) checkSharedAccesses() {
	guarded, replaced := map[*types.Var]bool{}, map[*types.Var]bool{}
	for _, a := range c.accesses {
		if a.operation == writes && a.region == inSpine && a.serving.writing > 0 {
			guarded[a.variable] = true
			replaced[a.variable] = replaced[a.variable] || c.Variable(a.target) == a.variable && !source.Is[*ast.CallExpr](a.node)
		}
	}

	// One finding for each variable and function is enough to lead the user there.
	type subject struct {
		variable *types.Var
		body     ast.Node
	}
	reported := map[subject]bool{}
	for _, a := range c.accesses {
		key := subject{a.variable, c.EnclosingBody(a.node)}
		if a.region < inData || a.serving.phase == 0 || reported[key] || !c.state.isSubject(c.Declaration(a.node)) {
			continue
		}

		before := len(c.Findings)
		switch held := a.serving; {
		case !c.state.shares(a.variable): // an interface has mixed up unrelated values
		case a.publishedBy != nil && c.state.isSubject(c.Declaration(a.publishedBy)):
			c.reportUse(a.publishedBy, a.variable, finding.Differs.Rule("split-section", "if the changes belong together, make all of them before this"),
				"this splits a critical section: if the copy dies here, the earlier changes may stay, without that of %s (%s)", c.nameOf(a.variable), c.Where(a.node))
		case held.writing > 0 || held.untraced > 0 || c.settings.OneActive:
		case a.operation == writes:
			c.checkUnlockedChange(a)
		case a.operation == reads && held.reading == 0 && guarded[a.variable] && (replaced[a.variable] || c.readsContents(a.node)):
			c.reportUse(a.node, a.variable, finding.Luck.Rule("unlocked-read", "take the lock, at least for reading; or "+setOneActive),
				"%s is read without its lock: the copy may miss a change that another copy has already acknowledged", c.nameOf(a.variable))
		}
		reported[key] = len(c.Findings) > before
	}
}

// readsContents reports whether a collection is looked into, rather than passed on.
func (c *copyChecker) readsContents(e ast.Node) bool {
	parent := c.Parents[e]
	isMap := source.Is[*types.Map](c.Variable(e).Type().Underlying())
	return isMap && (source.Is[*ast.IndexExpr](parent) || source.Is[*ast.RangeStmt](parent) || c.IsCall(parent, "len"))
}

func (c *copyChecker) checkUnlockedChange(a *access) {
	name := c.nameOf(a.variable)
	kind, outcome := finding.Wrong, "changes in different copies overwrite each other"
	if a.region == inSpine && !c.settings.Unlocked {
		kind, outcome = finding.Refused, "that ends the copy"
	}

	switch {
	case a.privateLock() != nil:
		lock := c.nameOf(a.privateLock())
		c.reportUse(a.node, a.variable, kind.Rule("private-lock", c.howToShare(a.privateLock())),
			"%s is changed under %s, of which each copy has its own: %s", name, lock, outcome)
		c.Findings[len(c.Findings)-1].Variable = a.privateLock()
	case a.region != inSpine:
		// Data may belong to one goroutine, which has taken it from a channel or out of a map.
	case c.isInOwnerLoop(a.node):
		c.reportUse(a.node, a.variable, kind.Rule("owner-goroutine", setOneActive+"; or guard it with a mutex in the root"),
			"%s has no lock because one goroutine owns it, but each copy runs that goroutine: %s", name, outcome)
	case !c.settings.Unlocked:
		c.reportUse(a.node, a.variable, kind.Rule("unlocked-change", c.adviceForUnlockedChange(a)),
			"%s is changed without a shared lock for writing: %s", name, outcome)
	}
}

// rootFor returns the name of a root that would share v, or "".
func (c *copyChecker) rootFor(v *types.Var) string {
	if _, ok := c.rootsFor[v]; !ok {
		c.rootsFor[v] = ""
		for _, s := range c.suggestRoots([]*types.Var{v}) {
			c.rootsFor[v] = s.name
		}
	}
	return c.rootsFor[v]
}

// isInOwnerLoop reports whether node runs in the loop of a goroutine that is started once, or in a
// function that only such a loop calls.
func (s *server) isInOwnerLoop(node ast.Node) bool {
	f := s.FunctionAround(node)
	return s.phases[f] == background || len(f.Callers) > 0 && !slices.ContainsFunc(f.Callers, func(call *ast.CallExpr) bool {
		return s.startsGoroutine(call) || s.phases[s.FunctionAround(call)] != background
	})
}

// isLifecycleFlag reports whether the name and type of v say that it tells whether a process serves.
func isLifecycleFlag(v *types.Var) bool {
	isFlag := slices.Contains([]string{"bool", "int32", "uint32"}, v.Type().Underlying().String()) ||
		slices.Contains([]string{"sync/atomic.Bool", "sync/atomic.Int32", "sync/atomic.Uint32"}, typeName(v.Type()))
	return isFlag && nameOfLifecycleFlag.fits(v.Name())
}

// checkLifecycle reports the changes of the spine by which one copy's start or end would be that of all.
func (c *copyChecker) checkLifecycle() {
	for _, a := range c.accesses {
		p, function := c.state.parts[a.variable], c.Declaration(a.node)
		if a.region != inSpine || !c.state.isSubject(function) {
			continue
		}

		// A handler that closes something, such as an auction, means it for all copies.
		atEnd := a.serving.phase == 0 && nameOfEnd.fits(function.Name())
		switch {
		case a.operation == closes:
			c.reportClose(a, p)
		case !a.isWrite() || p.isListed || !a.variable.IsField():
		case atEnd || isLifecycleFlag(a.variable) && a.serving.phase == 0:
			telling := a.variable.Name()
			if atEnd {
				telling = function.Name()
			}
			c.reportVariable(a.variable, p.name, finding.Wrong.Rule("shared-flag", c.adviceForLifecycle(a.variable)),
				"%s is changed when one copy starts or stops (%s), and then holds for all copies, also for later ones%s", p.name, c.Where(a.node), guessedFrom(telling))
		}
	}
}

// reportClose reports the close of a channel in the spine. A handler may mean it for all copies, and so may a
// producer that has sent all its work. Any other close belongs to the end of one copy.
func (c *copyChecker) reportClose(closing *access, channel *part) {
	const what = "this closes %s for all copies, also for those that start later"

	anywhere, whileServing := c.uses(channel.variable, sends)
	if c.closesForAll(closing) || anywhere && !whileServing {
		c.reportUse(closing.node, channel.variable, finding.Differs.Rule("shared-close", "close it only if the work of all copies is over"), what, channel.name)
		return
	}
	c.reportUse(closing.node, channel.variable, finding.Wrong.Rule("shared-close", c.adviceForClose(channel)), what, channel.name)
}

// closesForAll reports whether an access closes a channel in the course of serving.
func (c *copyChecker) closesForAll(a *access) bool {
	return a.operation == closes && a.serving.phase != 0 && !c.followsStopRequest(a.node)
}

// followsStopRequest reports whether node is in the case of a select that receives a signal or the end of a context.
// The loop around that select counts as serving.
func (c *copyChecker) followsStopRequest(node ast.Node) bool {
	isStopRequest := func(n ast.Node) bool {
		if !isReceive(n) {
			return false
		}
		from := n.(*ast.UnaryExpr).X
		channel, ok := c.TypeOf(from).Underlying().(*types.Chan)
		return ok && typeName(channel.Elem()) == "os.Signal" || c.IsCall(from, "context.Context.Done")
	}

	for n := range c.Enclosing(node) {
		if clause, ok := n.(*ast.CommClause); ok && clause.Comm != nil && slices.ContainsFunc(source.Direct(clause.Comm), isStopRequest) {
			return true
		}
	}
	return false
}

// checkStoredResources reports what the state holds that works only in the copy that made it.
func (c *copyChecker) checkStoredResources() {
	for _, v := range c.storedVariables() {
		if !c.state.isSubject(v) || c.settings.OneActive && c.resourceIn(v.Type()) != "a file" {
			continue
		}
		name := c.nameOf(v)
		switch what := c.resourceIn(v.Type()); what {
		case "":
		case source.ATimer, source.ATicker:
			if c.keepsInheritedTimers(v) {
				continue
			}
			c.reportVariable(v, name, finding.Differs.Rule("stored-timer", "store the deadline, and test it when the value is used"),
				"%s holds %s: other copies cannot stop it, and it never fires if its copy dies", name, what)
		case resources.Socket:
			c.reportVariable(v, name, finding.Wrong.Rule("stored-resource", setOneActive), "%s holds %s, which other copies cannot use", name, what)
		default:
			c.reportVariable(v, name, finding.Differs.Rule("stored-resource", "no setting shares it: use it only in the copy that opened it, which other copies can reach over a channel in the state"),
				"%s holds %s, which other copies cannot use", name, what)
		}
	}
}

// keepsInheritedTimers reports whether inherit lists each timer that v may hold. Any copy can stop those.
func (c *copyChecker) keepsInheritedTimers(v *types.Var) bool {
	values := slices.Clone(c.sources[v])
	for _, write := range c.Writes[v] {
		if assignment, ok := write.(*ast.AssignStmt); ok && source.Is[*ast.IndexExpr](assignment.Lhs[0]) {
			values = append(values, assignment.Rhs[0])
		}
	}

	listed := 0
	for _, value := range values {
		for _, maker := range c.makersOf(value) {
			if slices.Contains(marksOf(c.listings), mark{duties.Timer, maker}) {
				listed++
			} else if source.HasPrefix(c.CalleeName(maker), "time.") {
				return false
			}
		}
	}
	return listed > 0
}

// resourceIn names the resource that t is or is a collection of, or returns "".
func (c *copyChecker) resourceIn(t types.Type) string {
	for visited := map[types.Type]bool{}; !visited[t]; {
		visited[t] = true
		if what := c.resourceNamed(t); what != "" {
			return what
		}
		if m, ok := t.Underlying().(*types.Map); ok && c.resourceNamed(m.Key()) != "" {
			return c.resourceNamed(m.Key())
		}
		if collection, ok := t.Underlying().(interface{ Elem() types.Type }); ok {
			t = collection.Elem()
		}
	}
	return ""
}

func (c *copyChecker) resourceNamed(t types.Type) string {
	named, ok := source.Pointee(t).(*types.Named)
	switch name := typeName(t); {
	case name == "os.File":
		return "a file"
	case ok && strings.HasSuffix(name, ".Conn") && (types.IsInterface(named) || !c.state.isSubject(named.Obj())):
		return "a socket"
	default:
		return source.ResourceOfType(name)
	}
}
