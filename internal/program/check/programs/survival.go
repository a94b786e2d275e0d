package programs

// This file follows the code that the goroutines of a go statement may run, in all modules, and collects what
// would expose them. Unlike the rules about scheduling it reports what is possible, and not what is certain.

import (
	"fmt"
	"go/ast"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// An exposure is a hazard at a place.
type exposure struct {
	hazard
	at   ast.Node
	name string   // of what is there, such as "http.Get"
	via  ast.Node // the last of the user's own code on the way to it, or nil
}

// A conduct is what a goroutine does within some code, without the functions that it calls.
type conduct struct {
	calls        []edge
	exposures    []exposure
	mapLoops     []*ast.RangeStmt // those that allow no checkpoint
	unawaited    []ast.Node       // the go statements after which it goes on without waiting
	synchronises bool
	meets        bool // it synchronises in another way than by starting a goroutine
}

type edge struct {
	at   ast.Node
	body ast.Node
}

type survivalChecker struct {
	*source.CallGraph
	ownFiles  map[string]bool
	homebound map[ast.Node]bool // the go statements whose goroutines cannot travel
	conducts  map[ast.Node]*conduct
	loops     map[*ast.RangeStmt]bool // whether the body may synchronise
	always    bool                    // see Settings.SurviveAlways
}

// addSurvival completes the findings of the go statements that may travel. placements has their indices.
func (c *checker) addSurvival(placements map[ast.Node]int, settings Settings) {
	var judge *survivalChecker
	for _, s := range c.Starts {
		remark := &c.Findings[placements[s.Node]]
		if remark.Kind != finding.Travels {
			continue
		}
		if settings.SurvivalOff != "" {
			what := "would not survive once it has had an effect, since survival is off: " + settings.SurvivalOff
			remark.Survival = &finding.Survival{Verdict: finding.Exposed, Reasons: []finding.Reason{{Code: "off", What: what}}}
			continue
		}

		if judge == nil {
			judge = c.newSurvivalChecker(placements)
			judge.always = settings.SurviveAlways
		}
		_, repeats := c.matchingEntry(s, settings.Repeat)
		judge.complete(remark, s, repeats)
	}
}

func (c *checker) newSurvivalChecker(placements map[ast.Node]int) *survivalChecker {
	j := &survivalChecker{
		CallGraph: source.NewCallGraph(source.NewIndex(c.Program, func(*source.Package) bool { return true }), nil),
		ownFiles:  map[string]bool{}, homebound: map[ast.Node]bool{}, conducts: map[ast.Node]*conduct{}, loops: map[*ast.RangeStmt]bool{},
	}

	// The packages need not have a main, and the standard library calls methods that the graph does not see.
	for _, pkg := range c.Packages {
		for _, file := range pkg.Files {
			j.ownFiles[c.Fset.Position(file.Pos()).Filename] = pkg.IsOwn()
			for _, decl := range file.Decls {
				if declared, ok := decl.(*ast.FuncDecl); ok && pkg.IsOwn() {
					j.Declared(c.Object(declared.Name))
				}
			}
		}
	}
	for _, s := range c.Starts {
		j.Declared(j.Declaration(s.Node))
		j.homebound[s.Node] = c.Findings[placements[s.Node]].Kind == finding.Home
	}
	j.Settle()
	return j
}

// complete sets the Survival of a go statement's finding, and the remedy if there is one.
func (j *survivalChecker) complete(remark *finding.Finding, s source.Start, repeats bool) {
	var first conduct
	if statement, ok := s.Node.(*ast.GoStmt); ok {
		j.noteCall(&first, statement.Call)
	} else {
		j.noteFunction(&first, s.Node, s.Function)
	}

	callee := j.Object(s.Function)
	if len(first.calls)+len(first.exposures) == 0 && !source.Is[*types.Builtin](callee) && !j.IsStandard(j.StartedFunction(s)) {
		remark.Survival = &finding.Survival{Verdict: finding.Unknown}
		return
	}

	exposures, survival := withoutCallsToHome(j.exposuresFrom(&first), repeats), &finding.Survival{Verdict: finding.Survives}
	remark.Survival = survival
	isWaived := func(e exposure) bool { return repeats && e.repeated != "" }
	if left := slices.DeleteFunc(slices.Clone(exposures), isWaived); len(left) > 0 {
		survival.Verdict, exposures = finding.Exposed, left
	}

	var remedies []string
	for _, e := range exposures {
		what := fmt.Sprintf("would not survive %s: %s", e.when, j.describe(e))
		if isWaived(e) {
			what = fmt.Sprintf("would survive and may repeat %s, unless it synchronises while it holds one: %s", e.repeated, j.describe(e))
		} else if e.repeated != "" {
			remedies = append(remedies, "if its effects outside the program may happen twice, list "+j.place(s.Node)+" in the setting repeat")
		} else if e.hazard == runningRelative() {
			remedies = append(remedies, "set survive to always, which gives each new goroutine checkpoints of its own")
		}
		at := j.Fset.Position(e.at.Pos())
		survival.Reasons = append(survival.Reasons, finding.Reason{File: at.Filename, Line: at.Line, Code: e.code, What: what})
	}

	// One remedy at a time keeps the advice short. The next check names the other.
	if len(remedies) > 0 {
		remark.Do = remedies[0]
	}
}

func (j *survivalChecker) describe(e exposure) string {
	if j.isOwn(e.at) {
		return fmt.Sprintf("%s (%s)", e.name, j.place(e.at))
	}

	text := fmt.Sprintf("%s in %s (%s)", e.name, source.FullName(j.Declaration(e.at)), j.place(e.at))
	if e.via != nil {
		text += ", by way of " + j.place(e.via)
	}
	return text
}

func (j *survivalChecker) place(node ast.Node) string {
	at := j.Fset.Position(node.Pos())
	return fmt.Sprintf("%s:%d", filepath.Base(at.Filename), at.Line)
}

func (j *survivalChecker) isOwn(node ast.Node) bool {
	return j.ownFiles[j.Fset.Position(node.Pos()).Filename]
}

// walk visits a conduct and those of all that it may call, the nearest first, for as long as visit reports true.
func (j *survivalChecker) walk(first *conduct, visit func(c *conduct, via ast.Node) bool) {
	type stop struct {
		*conduct
		via ast.Node
	}

	visited := map[ast.Node]bool{}
	for queue := []stop{{first, nil}}; len(queue) > 0 && visit(queue[0].conduct, queue[0].via); queue = queue[1:] {
		for _, call := range queue[0].calls {
			if visited[call.body] {
				continue
			}
			visited[call.body] = true

			next := stop{j.conductOf(call.body), queue[0].via}
			if j.isOwn(call.at) {
				next.via = call.at
			}
			queue = append(queue, next)
		}
	}
}

// exposuresFrom returns the nearest exposure for each hazard.
func (j *survivalChecker) exposuresFrom(first *conduct) (found []exposure) {
	var relatives []exposure
	meets := false
	j.walk(first, func(c *conduct, via ast.Node) bool {
		meets = meets || c.meets
		for _, node := range c.unawaited {
			relatives = append(relatives, exposure{hazard: runningRelative(), at: node, name: "go", via: via})
		}

		here := slices.Clip(c.exposures)
		if i := slices.IndexFunc(c.mapLoops, j.synchronisesIn); i >= 0 {
			inLoop := hazard{code: "map-range", when: "if it synchronises within a range over a map that is shared or has pointers in its keys"}
			here = append(here, exposure{hazard: inLoop, at: c.mapLoops[i], name: "range " + types.ExprString(c.mapLoops[i].X)})
		}

		for _, e := range here {
			if e.via = via; !slices.ContainsFunc(found, func(other exposure) bool { return other.code == e.code }) {
				found = append(found, e)
			}
		}
		return true
	})

	// By default a member saves the cost of sharing what a short goroutine can reach. That goroutine and its starter
	// then have private objects in common, and neither can take a checkpoint while the other runs.
	if meets && len(relatives) > 0 && !j.always {
		found = append(found, relatives[0])
	}
	return found
}

func (j *survivalChecker) synchronisesIn(loop *ast.RangeStmt) bool {
	does, known := j.loops[loop]
	if !known {
		j.walk(j.conductOf(loop.Body), func(c *conduct, _ ast.Node) bool {
			does = c.synchronises
			return !does
		})
		j.loops[loop] = does
	}
	return does
}

func (j *survivalChecker) conductOf(body ast.Node) *conduct {
	if c := j.conducts[body]; c != nil {
		return c
	}

	c := new(conduct)
	j.conducts[body] = c
	for _, node := range source.Direct(body) {
		c.synchronises = c.synchronises || j.needsCheckpoint(node)

		// A goroutine that can travel has a finding of its own.
		if _, starts := j.AsStart(node); starts || source.Is[*ast.GoStmt](j.Parents[node]) {
			if j.homebound[node] {
				c.add(obstacle("relative", "while a goroutine that it has started and that cannot migrate is alive"), node, "go")
			} else if starts {
				c.unawaited = append(c.unawaited, node)
			}
			continue
		}

		// A function that waits after its go statements is taken to wait for their goroutines.
		c.meets = c.meets || j.needsCheckpoint(node)
		if j.UsesChannel(node) || strings.HasSuffix(j.CalleeName(node), "Group).Wait") {
			c.unawaited = nil
		}

		switch node := node.(type) {
		case *ast.CallExpr:
			j.noteCall(c, node)
		case *ast.RangeStmt:
			j.noteLoop(c, node)
		}
	}
	return c
}

func (c *conduct) add(h hazard, at ast.Node, name string) {
	c.exposures = append(c.exposures, exposure{hazard: h, at: at, name: name})
}

func (j *survivalChecker) noteLoop(c *conduct, loop *ast.RangeStmt) {
	if j.rangesOverUnstableMap(loop) {
		c.mapLoops = append(c.mapLoops, loop)
	}
	if !source.Is[*types.Signature](coreOf(j.TypeOf(loop.X))) {
		return
	}

	j.noteFunction(c, loop, loop.X)
	for _, node := range source.Direct(loop.Body) {
		if source.Is[*ast.DeferStmt](node) {
			c.add(obstacle("defer", "in a function that defers a call within a range over a function"), node, "defer")
		}
	}
}

func (j *survivalChecker) noteCall(c *conduct, call *ast.CallExpr) {
	j.noteFunction(c, call, call.Fun)
	if j.revealsAddress(call) {
		c.add(obstacle("address", "after it has turned an address into a number, a hash or text"), call, types.ExprString(call.Fun))
	}
	if j.usesSocket(call) {
		c.add(socketUse(), call, types.ExprString(call.Fun))
	}

	// The code of the standard library is not read. It is taken to call the functions that it is given, and the
	// methods of the interfaces.
	signature, ok := j.TypeOf(call.Fun).Underlying().(*types.Signature)
	if !ok || !source.Is[*types.Func](j.Object(call.Fun)) || !j.IsStandard(j.Object(call.Fun)) {
		return
	}
	for i, argument := range call.Args[:min(len(call.Args), signature.Params().Len())] {
		switch wanted := signature.Params().At(i).Type().Underlying().(type) {
		case *types.Signature:
			j.noteFunction(c, call, argument)
		case *types.Interface:
			j.noteMethods(c, argument, wanted)
		}
	}
}

// noteMethods adds calls of the methods with which a value fits an interface.
func (j *survivalChecker) noteMethods(c *conduct, value ast.Expr, wanted *types.Interface) {
	for _, t := range append(source.MembersOf[types.Type](j.CellOf(value)), j.TypeOf(value)) {
		for method := range wanted.Methods() {
			if f := j.Declared(source.MethodOf(t, method.Pkg(), method.Name())); f != nil {
				c.calls = append(c.calls, edge{value, f.Body})
			}
		}
	}
	j.Settle()
}

// noteFunction adds a call of each function that e may be.
func (j *survivalChecker) noteFunction(c *conduct, at ast.Node, e ast.Expr) {
	// The graph has no functions of the standard library, which a variable may hold too.
	for _, value := range append([]ast.Expr{e}, j.Values[j.Variable(e)]...) {
		name := source.FullName(j.Object(value))
		if h := hazardOfFunction(name); h.code != "" && !j.isOnlyStream(source.Operand(value), 0) {
			c.add(h, at, path.Base(name))
		}
	}

	// The raw system calls within this package are those of package syscall, most of which the runtime follows.
	if strings.HasPrefix(source.FullName(j.Object(e)), "golang.org/x/sys/unix.") {
		return
	}
	if declared := j.Declared(j.Object(e)); declared != nil {
		c.calls = append(c.calls, edge{at, declared.Body})
		return
	}
	for _, f := range source.MembersOf[*source.Function](j.CellOf(e)) {
		c.calls = append(c.calls, edge{at, f.Body})
	}
}
