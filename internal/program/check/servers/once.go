package servers

// This file has the rules for what is right in one process only. The setting active: one mends all of it.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

const setOneActive = "set active: one"

// isDatabase reports whether a package is a database that runs within the process, and keeps its data in files.
func isDatabase(path string) bool {
	return source.HasPrefix(path, "go.etcd.io/bbolt", "github.com/boltdb/bolt", "github.com/dgraph-io/badger", "github.com/cockroachdb/pebble",
		"github.com/syndtr/goleveldb", "github.com/nutsdb/nutsdb", "github.com/marcboeker/go-duckdb", "github.com/duckdb/duckdb-go",
		"github.com/linxGnu/grocksdb", "github.com/PowerDNS/lmdb-go") || strings.Contains(path, "sqlite")
}

// checkDatabases reports the embedded databases that the program opens.
func (c *copyChecker) checkDatabases() {
	r := finding.Wrong.Rule("embedded-database", setOneActive+", and give all copies the same files, on a volume that they share; or use a database server")
	what := "%s is an embedded database, and each copy has its own: DistGear does not share its files"
	if c.settings.OneActive {
		r.Kind, r.Do = finding.Lost, "give all copies the same files, on a volume that they share, and open them only after the join; or use a database server"
		what = "%s is an embedded database, and each copy has its own: a successor has only what its own files hold"
	}

	reported := map[string]bool{}
	for _, node := range c.running {
		call, ok := node.(*ast.CallExpr)
		if !ok || c.PackageOf(c.Object(call.Fun)) == nil || isDatabase(c.Declaration(call).Pkg().Path()) {
			continue
		}

		callee, name := c.Object(call.Fun), c.embeddedDriverOf(call)
		guessed := ""
		if isDatabase(callee.Pkg().Path()) && nameOfConstructor.fits(callee.Name()) {
			name, guessed = callee.Pkg().Name(), guessedFrom(callee.Name())
		} else if nameOfOpening.fits(callee.Name()) && len(call.Args) > 0 && c.Info.Types[call.Args[0]].Value != nil {
			if driver := strings.Trim(c.Info.Types[call.Args[0]].Value.String(), `"`); source.HasPrefix(driver, "sqlite", "duckdb") {
				name, guessed = driver, guessedFrom(driver)
			}
		}
		if name != "" && !reported[name] {
			reported[name] = true
			c.ReportNamed(call, name, r, what+"%s", name, guessed)
		}
	}
}

// checkConnections reports the sets through which one client's request reaches other clients, and cannot as copies.
func (c *copyChecker) checkConnections() {
	for _, a := range c.allAssets(holdsConnections) {
		v := a.variable
		if lookup := c.lookupIn(v); lookup != nil && !c.state.shares(v) && !slices.ContainsFunc(a.path, c.state.isNamedOwn) {
			do := advice{setOneActive, "each copy needs only its own clients"}
			c.reportVariable(v, c.nameOf(v), finding.Wrong.Rule("private-connections", c.phrase(do, v)),
				"each copy has its own %s, so a request reaches only the %s of its own copy (%s)%s", c.nameOf(v), c.connectionsIn(v).tie, c.Where(lookup), c.guessBehind(a))
		}
	}

	for _, v := range c.storedVariables() {
		if b := c.bindingOf(v); b != nil && !b.isNested && b.tie != toChannel && c.state.isSubject(v) {
			c.reportVariable(v, c.nameOf(v), finding.Wrong.Rule("stored-connection", setOneActive),
				"%s holds %s (%s), which work only in the copy that has made them", c.nameOf(v), b.tie, c.Where(b.at))
		}
	}
}

// An owner is the turn of the only goroutine that receives from a channel on which requests send.
type owner struct {
	receive ast.Node
	channel *types.Var
	turn    ast.Node
}

// owners returns the turns of such goroutines that change the state.
func (c *copyChecker) owners() (owners []owner) {
	for _, a := range c.accesses {
		f := c.FunctionAround(a.node)
		if a.operation != receives || a.serving.phase == 0 && !source.Is[*ast.RangeStmt](a.node) || c.phases[f] == serving || c.mayRepeat(f) || c.receivesTime(a.node) {
			continue
		}
		_, isSentOn := c.uses(a.variable, sends)
		if turn := c.turnOf(a.node); isSentOn && c.state.isSubject(c.Declaration(a.node)) && c.changesState(turn) {
			owners = append(owners, owner{a.node, a.variable, turn})
		}
	}
	return owners
}

// checkOwners reports a turn that takes shared locks more than once. In one process no other turn can come between
// its critical sections, so it may test in one and act in the next.
func (c *copyChecker) checkOwners() {
	isSharedLock := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || !c.IsCall(call, "sync.(*Mutex).Lock", "sync.(*RWMutex).Lock", "sync.(*RWMutex).RLock") {
			return false
		}
		_, p := c.subjectOf(call)
		return p.region == inSpine
	}

	for _, o := range c.owners() {
		if locks := slices.DeleteFunc(c.nodesRunBy(o.turn), func(n ast.Node) bool { return !isSharedLock(n) }); len(locks) > 1 {
			c.ReportNamed(o.receive, c.nameOf(o.channel), finding.Wrong.Rule("owner-goroutine", setOneActive+"; or do each turn in one critical section"),
				"one goroutine orders what arrives on %s, but each copy runs that goroutine: another copy's turn can come between its critical sections (%s, %s)",
				c.nameOf(o.channel), c.Where(locks[0]), c.Where(locks[1]))
		}
	}
}

// checkClocks reports periodic work that start-up begins. It is a fault if doing it twice differs from doing it once.
func (c *copyChecker) checkClocks() {
	const remedy = setOneActive + "; or keep the time of its last run in a root, and test it under the lock"

	isReported := map[ast.Node]bool{}
	for _, turn := range c.clockTurns() {
		if effect, at := c.repeatedEffect(turn); at != nil {
			isReported[c.EnclosingBody(turn)] = true
			c.ReportNamed(turn, c.functionName(turn), finding.Wrong.Rule("ticker", remedy), "this clock ticks in every copy, and each of them %s (%s)", effect, c.Where(at))
		}
	}

	for _, node := range c.running {
		loop, isLoop := node.(*ast.ForStmt)
		if !isLoop && !c.IsCall(node, "time.NewTicker", "time.Tick") || c.phaseOf(node) == serving || isLoop && !c.isPeriodic(loop) {
			continue
		}
		if !isReported[c.EnclosingBody(node)] && c.state.isSubject(c.Declaration(node)) {
			c.ReportNamed(node, c.functionName(node), finding.Differs.Rule("ticker", "if the work must not be repeated, "+setOneActive),
				"this clock ticks in every copy, so its work is done once for each copy")
		}
	}
}

// repeatedEffect returns what a turn of a clock does that must happen only once, and where. A sweep is harmless: what one
// copy has removed, the next does not find. So is work that tests and sets the time of its last run.
func (c *copyChecker) repeatedEffect(turn ast.Node) (effect string, at ast.Node) {
	if c.isForeign(c.Declaration(turn)) {
		return "", nil
	}

	var writes []*access
	var outside ast.Node
	testsTime := false
	for _, node := range c.nodesRunBy(turn) {
		writes = append(writes, c.storedWrites[node]...)
		testsTime = testsTime || c.IsCall(node, "time.Since", "time.Until", "time.Time.After", "time.Time.Before", "time.Time.Sub")
		if outside == nil && c.actsOutside(node) && c.state.isSubject(c.Declaration(turn)) {
			outside = node
		}
	}

	notesTime := slices.ContainsFunc(writes, func(a *access) bool { return a.region == inSpine && typeName(a.variable.Type()) == "time.Time" })
	isSweep := testsTime || slices.ContainsFunc(writes, func(a *access) bool { return c.isRemoval(a.node) })
	switch {
	case testsTime && notesTime:
		return "", nil
	case outside != nil:
		return "acts outside the program", outside
	}
	for _, a := range writes {
		if !isSweep || c.isOwnCode(turn) && c.isOwnCode(a.node) && c.adds(a.node) && !c.accountsForRemoval(a) {
			return "changes the state", a.node
		}
	}
	return "", nil
}

// accountsForRemoval reports whether the names around a write say that it only keeps the books of a sweep.
func (c *copyChecker) accountsForRemoval(a *access) bool {
	return nameOfEvicted.fits(a.variable.Name()) ||
		nameOfEviction.fits(c.Declaration(a.node).Name())
}

// actsOutside reports whether node may change something beyond its process.
func (s *server) actsOutside(node ast.Node) bool {
	return s.ChangesFile(node) && !source.HasPrefix(s.CalleeName(node), "fmt.", "io.") || source.HasPrefix(s.CalleeName(node), "net/http.Get", "net/http.Post",
		"net/http.(*Client).", "net/smtp.", "net.Dial", "net/rpc.(*Client).", "os/exec.(*Cmd).", "database/sql.(*DB).Exec", "database/sql.(*DB).Begin")
}

// adds reports whether a write adds to a number or to a slice.
func (s *server) adds(write ast.Node) bool {
	switch write := write.(type) {
	case *ast.IncDecStmt:
		return write.Tok == token.INC
	case *ast.AssignStmt:
		return write.Tok != token.ASSIGN && write.Tok != token.SUB_ASSIGN || s.IsCall(write.Rhs[0], "append") && !s.isRemoval(write)
	}
	return strings.Contains(s.CalleeName(write), "Add") && !s.isRemoval(write)
}
