package check

// This file has the rules for the end of a copy: what its shutdown code does to the state, and what it still owes when it dies.

import (
	"go/ast"
	"go/types"
	"slices"
)

const setOwnShutdown = "set shutdown: own"

// checkShutdown reports the shutdown code that reaches the state, however many calls lie between.
func (c *copyChecker) checkShutdown() {
	// The rules for flags and channels have more to say about their variables.
	isReported := map[*types.Var]bool{}
	for _, f := range c.findings {
		isReported[f.variable] = isReported[f.variable] || f.Code == "shared-flag" || f.Code == "shared-close"
	}

	changed := map[ast.Node]*access{}
	var changes []ast.Node
	for _, a := range c.accesses {
		isChange := a.isWrite() || a.operation == sends || a.operation == closes
		if c.settings.hasOwnShutdown() {
			isChange = a.isWrite() && !c.isRemoval(a.node) && (is[*ast.IndexExpr](a.target) || a.operation == writes && c.adds(a.node))
		}
		if isChange && c.isStored(a) && !isReported[a.variable] && (c.state.isSubject(a.variable) || a.region == inSpine) {
			changed[a.node], changes = a, append(changes, a.node)
		}
	}

	toChange := c.trailTo(changes, true)
	for _, statement := range c.stops {
		via, change := toChange.first(statement)
		if via == nil || c.isForeign(c.declaration(via)) {
			continue
		}

		name := c.nameOf(changed[change].variable)
		if c.settings.hasOwnShutdown() {
			c.reportNamed(via, name, rule{Differs, "last-flush", "if a successor needs that change, make it while the server serves"},
				"shutdown code may add to %s (%s), and that is not stored", name, c.where(change))
		} else {
			c.reportNamed(via, name, rule{Wrong, "shared-shutdown", setOwnShutdown},
				"the shutdown of one copy changes %s (%s) for all copies, also for those that start later", name, c.where(change))
		}
	}
}

// checkEarlyRetirement reports a shared flag that shutdown code sets before it waits for its workers. A copy with a
// shutdown of its own stores nothing after that change.
func (c *copyChecker) checkEarlyRetirement() {
	toWait := c.trailTo(c.runningNodes(func(n ast.Node) bool {
		return (isReceive(n) || c.isCall(n, "sync.(*WaitGroup).Wait")) && c.isAtEnd(n) && c.state.isSubject(c.declaration(n))
	}), false)

	for _, a := range c.allAssets(tracksProcess) {
		p := c.state.parts[a.variable]
		if p == nil || !p.isShared || c.stageOf(a.at) != atEnd || len(toWait) == 0 {
			continue
		}
		c.reportVariable(a.variable, p.name, rule{Wrong, "shared-flag", c.howToOwn(a.variable)},
			"shutdown code sets %s (%s), after which nothing is stored: the work that it then waits for is lost", p.name, c.where(a.at))
	}
}

// checkDebts reports what a copy has promised to do to the state, and no other copy does if it ends first.
func (c *copyChecker) checkDebts() {
	var writes, removals []ast.Node
	for _, a := range c.accesses {
		if a.isWrite() && c.isStored(a) && a.serving.phase != 0 && c.state.isSubject(a.variable) {
			writes = append(writes, a.node)
			if c.isRemoval(a.node) && (!is[*types.Basic](a.variable.Type().Underlying()) || c.isOwnCode(a.node)) {
				removals = append(removals, a.node)
			}
		}
	}
	toWrite, toRemoval := c.trailTo(writes, false), c.trailTo(removals, false)

	isReported := map[*types.Var]bool{}
	for _, node := range c.running {
		if !is[*ast.DeferStmt](node) && !is[*ast.CallExpr](node) || c.stageOf(node) != whileServing || !c.state.isSubject(c.declaration(node)) {
			continue
		}

		if call, ok := node.(*ast.CallExpr); ok && c.startsGoroutine(call) {
			c.checkGoroutineOfRequest(call, toWrite)
		} else if deferred, ok := node.(*ast.DeferStmt); ok && toRemoval[deferred.Call] != nil && !c.isWithinSection(deferred) {
			removal := toRemoval[deferred.Call]
			v := c.storedWrites[removal][0].variable
			isReported[v] = true
			c.reportNamed(node, c.nameOf(v), rule{Lost, "deferred-removal", c.adviceForGhosts(v)},
				"if its copy is killed, this deferred call does not run, and %s keeps what it would remove (%s)", c.nameOf(v), c.where(removal))
		}
	}
	c.checkGhosts(isReported)
	c.checkSessions()
}

// isWithinSection reports whether a deferred call runs before a deferred Unlock, and so is stored with what it undoes.
func (c *copyChecker) isWithinSection(deferred *ast.DeferStmt) bool {
	return slices.ContainsFunc(direct(c.enclosingBody(deferred)), func(n ast.Node) bool {
		earlier, ok := n.(*ast.DeferStmt)
		return ok && earlier.Pos() < deferred.Pos() && c.isCall(earlier.Call, "sync.(*Mutex).Unlock", "sync.(*RWMutex).Unlock")
	})
}

// checkGoroutineOfRequest reports a timer or a goroutine that a request starts, and that the state needs after the request.
func (c *copyChecker) checkGoroutineOfRequest(start *ast.CallExpr, toWrite trail) {
	const storeDeadline = "store the deadline, and test it when the value is used"

	for _, f := range c.runBy(start) {
		write, name := toWrite.endFrom(f.body), c.functionName(f.body)
		if c.isCall(start, "time.AfterFunc") && write != nil {
			c.reportNamed(start, name, rule{Lost, "lost-timer", storeDeadline}, "this timer changes the state (%s), and never fires if its copy ends first", c.where(write))
			continue
		}

		// The goroutine's own function and those that it calls directly show what it is for.
		nodes := direct(f.body)
		for _, node := range nodes {
			if call, ok := node.(*ast.CallExpr); ok && len(c.callees[call]) == 1 && !c.startsGoroutine(call) {
				nodes = append(slices.Clip(nodes), direct(c.callees[call][0].body)...)
			}
		}
		for _, node := range nodes {
			isPause := c.isCall(node, "time.Sleep") || c.receivesTime(node)
			isLoop := c.enclosingLoop(node) != nil || is[*ast.RangeStmt](node)
			switch from := c.channelOf(node); {
			case isLoop && from != nil && !isPause && c.servesStoredChannel(from):
				c.reportNamed(start, name, rule{Lost, "lost-goroutine", "keep what this goroutine serves out of the state, with active: one and own; or do its work under a lock"},
					"this goroutine serves %s (%s), and ends with its copy: the channel stays in the state, and its senders wait for ever",
					c.nameOf(c.variable(from)), c.where(node))
			case isPause && isLoop && toWrite.endFrom(c.turnOf(node)) != nil:
				c.reportNamed(start, name, rule{Lost, "lost-goroutine", storeDeadline},
					"this goroutine changes the state by the clock (%s), and no other copy goes on with that when its copy ends", c.where(node))
			case isPause && !isLoop && c.writeAfter(node, toWrite) != nil:
				c.reportNamed(start, name, rule{Lost, "lost-timer", storeDeadline},
					"this goroutine waits and then changes the state (%s), which never happens if its copy ends first", c.where(c.writeAfter(node, toWrite)))
			}
		}
	}
}

// servesStoredChannel reports whether e is a channel of messages in the data.
func (c *copyChecker) servesStoredChannel(e ast.Expr) bool {
	v := c.variable(e)
	return v != nil && c.state.data[v] != nil && c.carriesMessages(v)
}

func (c *copyChecker) writeAfter(pause ast.Node, toWrite trail) ast.Node {
	for _, statement := range c.following(pause) {
		if write := toWrite.endFrom(statement); write != nil {
			return write
		}
	}
	return nil
}

// checkGhosts reports the shared collections whose entries are removed when their clients hang up. While all copies
// serve, those with sockets or callbacks have a graver finding.
func (c *copyChecker) checkGhosts(isReported map[*types.Var]bool) {
	const what = "if a copy is killed, %s keeps the %s of its clients (%s), and the code that would remove them never runs"

	before := len(c.findings)
	for _, v := range c.storedVariables() {
		if b := c.bindingOf(v); b != nil && !b.isNested && !isReported[v] && c.state.isSubject(v) && (c.settings.OneActive || b.tie == toChannel) {
			c.reportVariable(v, c.nameOf(v), rule{Lost, "ghost-entries", c.adviceForGhosts(v)}, what, c.nameOf(v), b.tie, c.where(b.at))
		}
	}

	for _, v := range c.storedVariables() {
		if c.settings.OneActive && len(c.findings) == before && c.state.isSubject(v) && c.isSocket(v.Type()) && c.isReplaced(v) {
			c.reportVariable(v, c.nameOf(v), rule{Lost, "ghost-entries", removeBySweep}, what, c.nameOf(v), toSocket, c.where(c.writes[v][0]))
		}
	}
}

// checkSessions reports a table that is not shared because each entry needs its goroutine. Unlike a set of connections it
// is looked into by a name that a client brings along, so the client notices when the entry is gone.
func (c *copyChecker) checkSessions() {
	for _, a := range c.allAssets(holdsConnections) {
		v := a.variable
		table, isMap := v.Type().Underlying().(*types.Map)
		if !c.settings.OneActive || !isMap || c.state.shares(v) || c.connectionsIn(v).tie != toChannel || c.connectionsIn(v).isNested {
			continue
		}

		isDeferred := false
		if removal := c.removalFrom(v); removal != nil {
			for call := range c.trailTo([]ast.Node{removal}, false) {
				isDeferred = isDeferred || is[*ast.DeferStmt](c.parents[call]) && c.enclosingBody(call) == c.enclosingBody(a.at)
			}
		}
		if is[*types.Basic](table.Key().Underlying()) && c.isStructOfProgram(table.Elem()) && !isDeferred {
			remedy := "do the entries' work under a lock, and share them; if clients begin anew when their entry is unknown, set accept: lost-sessions:" + c.nameOf(v)
			c.reportVariable(v, c.nameOf(v), rule{Lost, "lost-sessions", remedy},
				"each entry of %s needs a goroutine of its copy (%s), so a take-over ends all of them, also in a rolling upgrade", c.nameOf(v), c.where(a.at))
		}
	}
}

const removeBySweep = "give each entry a deadline, and remove those that have passed it"

// adviceForGhosts offers own only for a top-level set: in data it would leave the successor a nil map.
func (c *copyChecker) adviceForGhosts(v *types.Var) string {
	switch own := c.howToOwn(v); {
	case c.state.parts[v] == nil || own == "" || c.connectionsIn(v) == nil:
		return removeBySweep
	case c.settings.OneActive:
		return own
	default:
		return setOneActive + ", and " + own + "; or " + removeBySweep
	}
}
