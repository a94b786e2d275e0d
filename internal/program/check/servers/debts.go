package servers

// This file says what a copy owes to the state: the work that is lost with the copy, unless an heir does it.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// A mark is a statement, or the call that makes a timer, with the kind of the entry of inherit that means it.
type mark struct {
	kind duties.Kind
	node ast.Node
}

// A debt is work that a request leaves for later, and that the state needs.
type debt struct {
	at    ast.Node // the place of its finding
	marks []mark   // each of them would pass the debt on; the best comes first
	hint  ast.Node // the call or the write that tells best what the debt is

	// variables has what the work changes, or the tables of the object that it serves. To add to them is a registration.
	variables []*types.Var
	variable  *types.Var // the one that the finding of a deferred call is about

	code, what string   // of its finding
	names      []string // each has a finding
	why        string   // the reason beside its entry
	otherwise  string   // the remedy that needs no entry; empty means the advice for the ghosts of variable
}

// A debtFinder knows the debts of a program for one state. They depend neither on the mode nor on the key inherit.
type debtFinder struct {
	*copyChecker
	debts []*debt

	changes   map[ast.Node]*access // the writes, closes and releases that may concern the state
	inOrder   []*access            // the same, in the order of the source
	sends     map[*types.Var][]ast.Node
	inboxes   []inbox
	ofStartUp map[*source.Function]bool // start-up runs these, or begins the goroutines and timers that do
	isData    map[*types.Var]bool       // the stored variables, but for the insides of connections
	pointedTo map[*types.Named]bool     // the structs to which the state has pointers

	toChange        trail // to the changes
	toLaterChange   trail // the same, also through the starts of timers and goroutines
	toUndo          trail // to the changes that undo something, also through errands
	toSubject       trail // to the changes of the subject's variables
	toRead, toWrite trail // to the uses of connections
	toBlock         trail // to all that may block
	toWork          trail // the same, but for writes to connections, which seldom take long

	stays    map[ast.Node]bool // the results of servesClient
	verdicts map[mark]*verdict
	bequests map[passing]*bequest
	effects  map[ast.Node][]ast.Node // those within a piece of code; see effectsIn
	steps    map[ast.Node][]step     // likewise; see stepsIn
}

func newDebtFinder(c *copyChecker) *debtFinder {
	f := &debtFinder{
		copyChecker: c, changes: map[ast.Node]*access{}, sends: map[*types.Var][]ast.Node{}, isData: map[*types.Var]bool{},
		pointedTo: map[*types.Named]bool{}, stays: map[ast.Node]bool{}, verdicts: map[mark]*verdict{},
		bequests: map[passing]*bequest{}, effects: map[ast.Node][]ast.Node{}, steps: map[ast.Node][]step{},
	}
	visited := map[types.Type]bool{}
	for _, r := range c.roots {
		f.addDataOf(r.variable, visited)
	}
	f.findChanges()
	f.findStartUp()
	f.toChange = f.trailToChanges(func(*access) bool { return true })
	f.toLaterChange = f.throughStarts(f.toChange, f.bodiesStartedBy)
	f.toUndo = f.throughStarts(f.trailToChanges(f.undoes), f.errandsOf)
	f.toSubject = f.trailToChanges(func(a *access) bool { return c.state.isSubject(a.variable) })
	f.toRead, f.toWrite = c.trailTo(c.runningNodes(c.readsStream), false), c.trailTo(c.runningNodes(c.writesSocket), false)
	blocking := c.runningNodes(c.blocks)
	f.toBlock = c.trailTo(blocking, false)
	f.toWork = c.trailTo(slices.DeleteFunc(blocking, c.writesSocket), false)

	if len(c.roots) > 0 {
		f.findDebts()
	}
	return f
}

// findDebts applies the rules in the order in which they depend on each other.
func (f *debtFinder) findDebts() {
	var starts []*ast.CallExpr
	for _, node := range f.running {
		switch node := node.(type) {
		case *ast.DeferStmt:
			f.addDeferred(node)
		case *ast.BlockStmt:
			if f.ByBody[node] != nil && f.isOfRequest(node) {
				f.addHangUp(node)
			}
		case *ast.CallExpr:
			switch {
			case f.startsGoroutine(node) && f.isOfRequest(node):
				starts = append(starts, node)
			case f.IsCall(node, "time.NewTimer", "time.NewTicker") && f.isOfRequest(node):
				f.addStoredTimer(node)
			case f.IsCall(node, "time.(*Timer).Reset") && f.isOfRequest(node):
				f.addResetOfOwnTimer(node)
			}
		}
	}

	// Whether the goroutine of a connection is needed depends on its hang-up.
	hangUps := f.debts
	f.debts = slices.DeleteFunc(slices.Clone(f.debts), f.isSecondHangUp)
	for _, start := range starts {
		f.addStartsAt(start)
	}

	// No entry can mean these, so they are only for what the rules above have left.
	f.addInterruptedWork(slices.Concat(hangUps, f.debts))
	f.addHooks()

	f.debts = slices.DeleteFunc(slices.Clone(f.debts), f.isPauseOfSleeper)
	slices.SortStableFunc(f.debts, func(a, b *debt) int { return int(a.at.Pos() - b.at.Pos()) })
}

// findStartUp follows start-up into its goroutines and timers, but not into the loops in which these wait for work.
func (f *debtFinder) findStartUp() {
	f.ofStartUp = map[*source.Function]bool{}
	for pending := slices.Clone(f.Entries); len(pending) > 0; pending = pending[1:] {
		for _, node := range source.Direct(pending[0]) {
			call, ok := node.(*ast.CallExpr)
			if !ok || f.phaseWithin(call, background) == serving || f.isAtEnd(call) {
				continue
			}
			for _, callee := range f.runBy(call) {
				if !f.ofStartUp[callee] {
					f.ofStartUp[callee], pending = true, append(pending, callee.Body)
				}
			}
		}
	}
}

// isOfRequest reports whether serving code runs node. The function of a sync.Once counts if the state has that Once.
func (f *debtFinder) isOfRequest(node ast.Node) bool {
	if f.isForeign(f.Declaration(node)) {
		return false
	}
	function := f.FunctionAround(node)
	if body, ok := node.(*ast.BlockStmt); ok && f.ByBody[body] != nil {
		function = f.ByBody[body]
	}
	return f.stageOf(node) == whileServing || slices.ContainsFunc(f.runners[function], func(call *ast.CallExpr) bool {
		return f.IsCall(call, onceDo) && f.stageOf(call) == whileServing && f.state.data[f.ReceiverOf(call)] != nil
	})
}
