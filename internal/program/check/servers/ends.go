package servers

// This file has the rules for the end of a copy: what its shutdown code does to the state, and the clients that it leaves there.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

const setOwnShutdown = "set shutdown: own"

// checkShutdown reports the shutdown code that reaches the state, however many calls lie between.
func (c *copyChecker) checkShutdown() {
	// The rules for flags and channels have more to say about their variables.
	isReported := map[*types.Var]bool{}
	for _, f := range c.Findings {
		isReported[f.Variable] = isReported[f.Variable] || f.Code == "shared-flag" || f.Code == "shared-close"
	}

	changed := map[ast.Node]*access{}
	var changes []ast.Node
	for _, a := range c.accesses {
		isChange := a.isWrite() || a.operation == sends || a.operation == closes
		if c.settings.hasOwnShutdown() {
			isChange = a.isWrite() && !c.isRemoval(a.node) && (source.Is[*ast.IndexExpr](a.target) || a.operation == writes && c.adds(a.node))
		}
		if isChange && c.isStored(a) && !isReported[a.variable] && (c.state.isSubject(a.variable) || a.region == inSpine) {
			changed[a.node], changes = a, append(changes, a.node)
		}
	}

	toChange := c.trailTo(changes, true)
	for _, statement := range c.stops {
		via, change := toChange.first(statement)
		if via == nil || c.isForeign(c.Declaration(via)) {
			continue
		}

		name := c.nameOf(changed[change].variable)
		if c.settings.hasOwnShutdown() {
			c.ReportNamed(via, name, finding.Differs.Rule("last-flush", "if a successor needs that change, make it while the server serves"),
				"shutdown code may add to %s (%s), and that is not stored", name, c.Where(change))
		} else {
			c.ReportNamed(via, name, finding.Wrong.Rule("shared-shutdown", setOwnShutdown),
				"the shutdown of one copy changes %s (%s) for all copies, also for those that start later", name, c.Where(change))
		}
	}
}

// checkEarlyRetirement reports a shared flag that shutdown code sets before it waits for its workers. A copy with a
// shutdown of its own stores nothing after that change.
func (c *copyChecker) checkEarlyRetirement() {
	toWait := c.trailTo(c.runningNodes(func(n ast.Node) bool {
		return (isReceive(n) || c.IsCall(n, "sync.(*WaitGroup).Wait")) && c.isAtEnd(n) && c.state.isSubject(c.Declaration(n))
	}), false)

	for _, a := range c.allAssets(tracksProcess) {
		p := c.state.parts[a.variable]
		if p == nil || !p.isShared || c.stageOf(a.at) != atEnd || len(toWait) == 0 {
			continue
		}
		c.reportVariable(a.variable, p.name, finding.Wrong.Rule("shared-flag", c.howToOwn(a.variable)),
			"shutdown code sets %s (%s), after which nothing is stored: the work that it then waits for is lost", p.name, c.Where(a.at))
	}
}

// checkGhosts reports the shared collections whose entries are removed when their clients hang up. While all copies
// serve, those with sockets or callbacks have a graver finding.
func (c *copyChecker) checkGhosts() {
	const what = "if a copy is killed, %s keeps the %s of its clients (%s), and the code that would remove them never runs"

	// The debt of a hang-up has a finding of its own, unless it is covered, and so has that of the goroutine of a room. A
	// timer's finding is not about the table.
	f := c.debtFinder()
	isLookedAfter := func(v *types.Var) bool {
		return slices.ContainsFunc(f.debts, func(d *debt) bool {
			isRoom := d.code == "lost-goroutine" && c.bindingOf(v) != nil && c.bindingOf(v).tie == toChannel
			return f.looksAfter(d, v) && (!source.Is[*ast.CallExpr](d.at) || isRoom || f.covers(marksOf(c.listings), d))
		})
	}

	isHangUp := func(d *debt) bool { return !source.Is[*ast.CallExpr](d.at) && len(d.variables) > 0 }

	before := len(c.Findings)
	for _, v := range c.storedVariables() {
		if b := c.bindingOf(v); b != nil && !b.isNested && !isLookedAfter(v) && c.state.isSubject(v) && (c.settings.OneActive || b.tie == toChannel) {
			c.reportVariable(v, c.nameOf(v), finding.Lost.Rule("ghost-entries", c.adviceForGhosts(v)), what, c.nameOf(v), b.tie, c.Where(b.at))
		}
	}

	for _, v := range c.storedVariables() {
		if c.settings.OneActive && len(c.Findings) == before && c.state.isSubject(v) && c.isSocket(v.Type()) && c.isReplaced(v) && !isLookedAfter(v) && !slices.ContainsFunc(f.debts, isHangUp) {
			c.reportVariable(v, c.nameOf(v), finding.Lost.Rule("ghost-entries", removeBySweep), what, c.nameOf(v), toSocket, c.Where(c.Writes[v][0]))
		}
	}
}

// checkSessions reports a table that is not shared because each entry needs its goroutine. Unlike a set of connections it
// is looked into by a name that a client brings along, so the client notices when the entry is gone.
func (c *copyChecker) checkSessions() {
	for _, a := range c.allAssets(holdsConnections) {
		v := a.variable
		if !c.settings.OneActive || !c.isTableOfStructs(a) || c.state.shares(v) || c.connectionsIn(v).tie != toChannel || c.connectionsIn(v).isNested {
			continue
		}

		isDeferred := false
		if removal := c.removalFrom(v); removal != nil {
			for call := range c.trailTo([]ast.Node{removal}, false) {
				isDeferred = isDeferred || source.Is[*ast.DeferStmt](c.Parents[call]) && c.EnclosingBody(call) == c.EnclosingBody(a.at)
			}
		}
		if !isDeferred {
			remedy := "do the entries' work under a lock, and share them; if clients start a new session when their entry is unknown, set accept: lost-sessions:" + c.nameOf(v)
			c.reportVariable(v, c.nameOf(v), finding.Lost.Rule("lost-sessions", remedy),
				"each entry of %s needs a goroutine of its copy (%s), so a failover ends all of them, also in a rolling upgrade", c.nameOf(v), c.Where(a.at))
		}
	}
}

// isTableOfStructs reports whether a set of connections has structs by names or numbers.
func (c *copyChecker) isTableOfStructs(set asset) bool {
	var key, entry types.Type
	if table, ok := set.variable.Type().Underlying().(*types.Map); ok {
		key, entry = table.Key(), table.Elem()
	} else if call, ok := set.at.(*ast.CallExpr); ok && source.HasPrefix(c.CalleeName(call), "sync.(*Map).") && len(call.Args) == 2 {
		key, entry = c.TypeOf(call.Args[0]), c.TypeOf(call.Args[1])
	}
	return key != nil && source.Is[*types.Basic](key.Underlying()) && c.isStructOfProgram(entry)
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
