package servers

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// A privateState is a variable or field that lasts, that serving changes, and that each copy has for itself.
type privateState struct {
	variable *types.Var
	writes   []*access
}

// checkPrivateState reports the state that the roots leave out, and suggests roots for it.
func (c *copyChecker) checkPrivateState() {
	states := c.privateStates()
	var wanted []*types.Var
	for _, s := range states {
		if c.obstacleToSharing(s).remedy != "" {
			continue
		}
		for _, v := range append(c.privateLocksOf(s.writes), s.variable) {
			if !slices.Contains(wanted, v) {
				wanted = append(wanted, v)
			}
		}
	}

	rootOf := map[*types.Var]string{}
	for _, s := range c.suggestRoots(wanted) {
		var names []string
		for _, v := range s.covered {
			rootOf[v], names = s.name, append(names, c.nameOf(v))
		}
		if len(names) == 1 && names[0] == s.name {
			c.reportVariable(s.variable, s.name, finding.Root.Rule("root", ""), "%s", s.name)
		} else {
			c.reportVariable(s.variable, s.name, finding.Root.Rule("root", ""), "%s would share %s", s.name, abridge(names))
		}
	}

	for _, s := range states {
		c.reportPrivateState(s, c.adviceForPrivate(s, rootOf))
	}
}

// checkFurtherHolders reports the state that the roots leave out, and that has no finding yet. Most is that of libraries,
// or a second value of a root's type.
func (c *copyChecker) checkFurtherHolders() {
	isReported := map[*types.Var]bool{}
	for _, f := range c.Findings {
		isReported[f.Variable] = isReported[f.Variable] || strings.HasPrefix(f.Code, "private-")
	}
	missing, left := c.chooseRoots(c.roots, func(a asset) bool {
		return a.role > holdsKey || c.state.data[a.variable] != nil || slices.ContainsFunc(a.path, func(v *types.Var) bool { return isReported[v] || c.state.isNamedOwn(v) })
	})

	report := func(a asset, remedy string) {
		v := a.path[0]
		kind, outcome := c.outcomeOfPrivate()
		if remedy = c.phrase(advice{remedy, valuesMayDiffer}, v); a.role == holdsKey {
			c.reportVariable(v, c.nameOf(v), kind.Rule("private-secret", remedy), "%s has a key that start-up draws (%s), and %s%s", c.nameOf(v), c.Where(a.at), outcome, c.guessBehind(a))
		} else {
			c.reportVariable(v, c.nameOf(v), kind.Rule("private-state", remedy), "%s changes while the program serves (%s), and %s%s", c.nameOf(v), c.Where(a.at), outcome, c.guessBehind(a))
		}
	}
	for _, h := range missing {
		report(h.assets[0], "add "+c.nameOf(h.variable)+" to roots")
	}
	for _, a := range left {
		if !c.state.shares(a.variable) {
			report(a, "keep it in a root")
		}
	}
}

// outcomeOfPrivate says what becomes of a variable that is not shared. It is a fault with settings such as those of Choose,
// so that both init and the build report it.
func (c *copyChecker) outcomeOfPrivate() (finding.Kind, string) {
	switch {
	case c.settings.OneActive:
		return finding.Lost, "a failover loses it"
	case c.settings.OwnShutdown:
		return finding.Wrong, "each copy has its own"
	}
	return finding.Differs, "each copy has its own"
}

func abridge(names []string) string {
	const maxNames = 4

	if len(names) > maxNames+1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return strings.Join(names, ", ")
}

func (c *copyChecker) privateStates() (states []*privateState) {
	byVariable := map[*types.Var]*privateState{}
	for _, a := range c.accesses {
		if a.region != private || a.serving.phase == 0 || !c.isState(a) {
			continue
		}
		if byVariable[a.variable] == nil {
			byVariable[a.variable] = &privateState{variable: a.variable}
			states = append(states, byVariable[a.variable])
		}
		byVariable[a.variable].writes = append(byVariable[a.variable].writes, a)
	}
	return states
}

// isState reports whether an access changes what clients may later ask for, as opposed to a
// loop's variables, a logger, or the table of a process's connections.
func (c *copyChecker) isState(a *access) bool {
	v := a.variable
	if !a.isWrite() || !c.state.isSubject(v) || c.state.isNamedOwn(v) || isLifecycleFlag(v) {
		return false
	}
	if writer := c.Declaration(a.node); c.isInstrument(writer) || c.isFramework(writer) {
		return false
	}
	if source.IsPlainInterface(v.Type()) || source.HasPrefix(typeName(v.Type()), "context.", "expvar.") {
		return false
	}
	if c.resourceIn(v.Type()) != "" || c.connectionsIn(v) != nil || c.isLibraryCache(v) {
		return false
	}
	if !c.PackageOf(v).IsOwn() && !c.leadsToState(v) {
		return false
	}

	if !c.state.isSubject(c.Declaration(a.node)) {
		return c.changesMap(a) && a.serving.private > 0 && !c.isLibraryCache(c.ChangedVariable(a.target))
	}
	if !v.IsField() && v.Kind() != types.PackageVar && c.EnclosingBody(a.node) == c.EnclosingBody(c.names[v]) {
		return c.changesMap(a) || c.isKeptByGoroutine(a)
	}
	return true
}

// isKeptByGoroutine reports whether a write leaves a count, or a part of a message, in a variable of a goroutine.
func (c *copyChecker) isKeptByGoroutine(a *access) bool {
	v := a.variable
	if c.ChangedVariable(a.target) != v {
		return false // the write changes an object that another goroutine has sent
	}
	if len(c.mentions[v]) > 0 && c.isSetInEachRound(c.mentions[v]) {
		return false
	}
	return !c.isLoopVariable(v, a.node) || c.followsMessage(a.node)
}

// followsMessage reports whether node is part of what a goroutine does with a value from a channel, other than a clock's.
func (s *server) followsMessage(node ast.Node) bool {
	return slices.ContainsFunc(source.Direct(s.EnclosingBody(node)), func(n ast.Node) bool {
		return s.channelOf(n) != nil && !s.receivesTime(n) && source.Contains(s.turnOf(n), node)
	})
}

func (c *copyChecker) changesMap(a *access) bool {
	entry, ok := a.target.(*ast.IndexExpr)
	return ok && source.Is[*types.Map](c.TypeOf(entry.X).Underlying()) || source.HasPrefix(c.CalleeName(a.node), "delete", "sync.(*Map).")
}

// privateLocksOf returns the private locks under which writes happen.
func (c *copyChecker) privateLocksOf(writes []*access) (guards []*types.Var) {
	for _, write := range writes {
		if lock := write.privateLock(); lock != nil && !slices.Contains(guards, lock) {
			guards = append(guards, lock)
		}
	}
	return guards
}

// reportPrivateState offers own only where that may be right. It shares nothing, and merely ends the finding.
func (c *copyChecker) reportPrivateState(s *privateState, do advice) {
	name := c.nameOf(s.variable)

	if i := slices.IndexFunc(s.writes, c.handsOutIDs); i >= 0 {
		kind := finding.Differs
		do.ownIf = "the numbers need to be distinct only within one copy"
		if c.isNearSharedWrite(s.writes[i]) {
			kind, do.ownIf = finding.Wrong, ""
		}
		outcome := "copies hand out"
		if c.settings.OneActive {
			kind, outcome = finding.Wrong, "a successor hands out"
			if !c.leadsToState(s.variable) {
				kind = finding.Lost // as with a loop that numbers its connections
			}
		}
		guessed := ""
		if !c.usesCount(s.writes[i]) {
			guessed = guessedFrom(s.variable.Name())
		}
		c.reportVariable(s.variable, name, kind.Rule("private-counter", c.phrase(do, s.variable)),
			"each copy counts %s for itself (%s), so %s the same numbers%s", name, c.Where(s.writes[i].node), outcome, guessed)
		return
	}

	// What has a lock of its own, or is atomic, only happens to be changed within the section.
	for _, a := range s.writes {
		if a.operation == writes && a.serving.writing > 0 && a.serving.private == 0 && !c.settings.OneActive {
			if do.ownIf == valuesMayDiffer && !c.mayBeStatistic(a) {
				do.ownIf = ""
			}
			c.reportVariable(s.variable, name, finding.Wrong.Rule("private-under-lock", c.phrase(do, s.variable)),
				"%s is changed under a shared lock (%s), but is not shared: other copies see only a part of that section", name, c.Where(a.node))
			return
		}
	}
	kind, outcome := c.outcomeOfPrivate()
	c.reportVariable(s.variable, name, kind.Rule("private-state", c.phrase(do, s.variable)),
		"%s changes while the program serves (%s), and %s", name, c.Where(s.writes[0].node), outcome)
}

// handsOutIDs reports whether a write advances a counter whose values name things. A statistic
// differs from it in that the function does not use the value, or only compares or prints it.
func (c *copyChecker) handsOutIDs(a *access) bool {
	switch node := a.node.(type) {
	case *ast.IncDecStmt:
		if node.Tok != token.INC {
			return false
		}
	case *ast.AssignStmt:
		sum, ok := node.Rhs[0].(*ast.BinaryExpr)
		if node.Tok != token.ADD_ASSIGN && (!ok || sum.Op != token.ADD || c.Variable(sum.X) != a.variable) {
			return false
		}
	case *ast.CallExpr:
		if !strings.HasPrefix(c.Object(node.Fun).Name(), "Add") {
			return false
		}
		if a.operation == writesAtomically && c.isKept(node) {
			return true
		}
	}

	basic, isBasic := c.TypeOf(a.target).Underlying().(*types.Basic)
	if source.Is[*ast.IndexExpr](a.target) || isBasic && basic.Info()&types.IsInteger == 0 {
		return false
	}
	return nameOfID.fits(a.variable.Name()) || c.usesCount(a)
}

// usesCount reports whether the function that advances a counter assigns or returns its value.
func (c *copyChecker) usesCount(a *access) bool {
	if a.operation == writesAtomically && c.isKept(a.node) {
		return true
	}
	return slices.ContainsFunc(source.Direct(c.EnclosingBody(a.node)), func(n ast.Node) bool {
		return c.Variable(n) == a.variable && !source.Contains(a.node, n) && n != c.names[a.variable] && c.isKept(n)
	})
}

// isKept reports whether a value is assigned or returned, perhaps as a part of something.
func (c *copyChecker) isKept(value ast.Node) bool {
	for n := range c.Enclosing(value) {
		if assignment, ok := n.(*ast.AssignStmt); ok {
			return c.Variable(value) == nil || c.Variable(assignment.Lhs[0]) != c.Variable(value)
		}
		if e, ok := n.(*ast.BinaryExpr); ok && e.Op != token.ADD && e.Op != token.SUB || source.Is[ast.Stmt](n) {
			return source.Is[*ast.ReturnStmt](n)
		}
	}
	return false
}

// isNearSharedWrite reports whether the function of an access, or one that calls it, changes the state.
func (c *copyChecker) isNearSharedWrite(a *access) bool {
	if a.serving.writing == 0 && source.DeclaredIn(a.variable, c.EnclosingBody(a.node)) {
		return false // a loop that numbers its connections leads to every write
	}
	return a.serving.writing > 0 || c.changesState(c.EnclosingBody(a.node)) ||
		slices.ContainsFunc(c.FunctionAround(a.node).Callers, func(call *ast.CallExpr) bool { return c.changesState(c.EnclosingBody(call)) })
}

// isPeriodic reports whether each round of an endless loop waits for the clock.
func (s *server) isPeriodic(loop *ast.ForStmt) bool {
	nodes := source.Direct(loop.Body)
	if loop.Cond != nil || !s.waitsForWork(loop, s.phaseOf(loop)) {
		return false
	}
	return slices.ContainsFunc(nodes, func(n ast.Node) bool {
		return s.IsCall(n, "time.After") || s.IsCall(n, "time.Sleep") && s.Parents[s.Parents[n]] == loop.Body && !slices.ContainsFunc(nodes, isReceive)
	})
}

// checkPrivateQueues reports the channels over which handlers leave changes of the state to another goroutine.
func (c *copyChecker) checkPrivateQueues() {
	feedsState := map[*types.Var]bool{}
	for _, a := range c.accesses {
		if a.operation != receives || a.region != private || c.state.isNamedOwn(a.variable) {
			continue
		}
		for n := a.node; n != nil && !source.IsFunction(n); n = c.Parents[n] {
			if source.Is[*ast.CommClause](n) || loopBody(n) != nil {
				feedsState[a.variable] = feedsState[a.variable] || c.changesState(n)
				break
			}
		}
	}

	for _, a := range c.accesses {
		if a.operation != sends || a.serving.phase == 0 || !feedsState[a.variable] || !c.state.isSubject(a.variable) {
			continue
		}

		// A loop that reads a connection and passes each message on has answered none of them.
		if isRelayed := c.lacksBuffer(a.variable) && c.EnclosingLoop(a.node) != nil; !isRelayed && !c.awaitsReply(a.node) {
			delete(feedsState, a.variable)
			c.reportUse(a.node, a.variable, finding.Differs.Rule("private-queue", c.adviceForQueue(a.variable)),
				"changes of the state wait in %s, which dies with its copy: a request that was acknowledged may be lost", c.nameOf(a.variable))
		}
	}
}
