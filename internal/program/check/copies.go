package check

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	marking "github.com/distgear/distgear/internal/program/roots"
	"github.com/distgear/distgear/internal/woven/spine"
)

// Copies has the settings of a server that runs as copies. Without roots, Run suggests some.
type Copies struct {
	Roots, Own, Shared []string // as in distgear.yaml
	Join               string   // only its name is checked
	Unlocked           bool     // the roots may be changed without a shared lock
}

// A copyChecker applies the rules for copies to one main package.
type copyChecker struct {
	*locator
	*reporter
	settings Copies

	accesses []*access
	changers map[ast.Node]bool     // the statements and calls that may change the state while the program serves
	rootsFor map[*types.Var]string // the results of rootFor
}

var errNoMain = errors.New("copies are checked from their function main, and none of the packages has one: name the server's main package")

// checkCopies checks each main package that the settings fit. The others, such as the tools
// beside a server, are left out.
func checkCopies(p *program, settings Copies) ([]Finding, error) {
	var findings []Finding
	var faults []error
	checked := 0
	for _, pkg := range p.packages {
		if pkg.DepOnly || pkg.types.Name() != "main" {
			continue
		}
		command := p.importedBy(pkg)
		if err := command.checkNames(settings); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", pkg.ImportPath, err))
			continue
		}

		o := newOrigins(newServer(newCallGraph(newIndex(command, func(*sourcePackage) bool { return true }))))
		c := &copyChecker{reporter: &reporter{files: p.fset}, settings: settings, rootsFor: map[*types.Var]string{}}
		c.check(o, o.findRoots(settings.Roots))
		findings = append(findings, c.findings...)
		checked++
	}
	if checked == 0 {
		return nil, cmp.Or(errors.Join(faults...), errNoMain)
	}

	// The verdicts come first, in the order of the spine, so that what needs attention is at the end.
	isVerdict := func(f Finding) bool { return f.Kind == Shared || f.Kind == Own }
	remarks := sortFindings(slices.DeleteFunc(slices.Clone(findings), isVerdict))
	return append(slices.DeleteFunc(findings, func(f Finding) bool { return !isVerdict(f) }), remarks...), nil
}

// checkNames returns the error that a build would, if a name in the settings matches nothing.
func (p *program) checkNames(settings Copies) error {
	var packages []marking.Package
	for _, pkg := range p.packages {
		packages = append(packages, marking.Package{ImportPath: pkg.ImportPath, Name: pkg.types.Name(), Dir: pkg.Dir, GoFiles: pkg.GoFiles})
	}
	_, err := marking.Mark(packages, marking.Names{Roots: settings.Roots, Fields: slices.Concat(settings.Own, settings.Shared), Join: settings.Join})
	return err
}

// findRoots resolves names that checkNames has accepted.
func (o *origins) findRoots(names []string) (roots []root) {
	variables := o.rootVariables()
	for _, name := range names {
		var found *types.Var
		for _, v := range variables {
			matches := (o.resultOf[v] != nil || strings.HasSuffix(name, "."+v.Name())) && namesMatch(name, v.Pkg(), o.localName(v))
			if matches && (found == nil || v.Parent() != nil && v.Parent().Contains(found.Pos())) { // the outer of two namesakes
				found = v
			}
		}
		if found != nil {
			roots = append(roots, root{name, found})
		}
	}
	return roots
}

func (c *copyChecker) check(o *origins, roots []root) {
	rules := spine.Rules{Own: c.settings.Own, Shared: c.settings.Shared}
	c.locator = newLocator(o, newState(newDescriber(o, o.modulesOf(roots)), roots, rules))
	c.accesses = traceAccesses(c.locator)
	c.findChangers()

	for _, pkg := range c.packages {
		for _, file := range pkg.files {
			c.checkImports(pkg, file)
		}
	}
	for _, r := range roots {
		c.checkRoot(r)
	}
	c.reportVerdicts()
	c.checkPrivateState()
	c.checkPrivateQueues()
	c.checkSharedAccesses()
	c.checkLifecycle()
	c.checkStoredResources()
	c.checkStoredDurations()

	for _, code := range c.runningCode() {
		for _, node := range direct(code) {
			call, isCall := node.(*ast.CallExpr)
			if (isCall || is[*ast.ForStmt](node)) && c.state.isSubject(c.declaration(node)) {
				c.checkTicker(node)
				if isCall {
					c.checkSecret(call)
				}
			}
		}
	}
}

func (c *copyChecker) findChangers() {
	c.changers = map[ast.Node]bool{}
	var pending []ast.Node
	for _, a := range c.accesses {
		// What has a type of the state is taken to be stored if its change is synchronised.
		isStored := a.region >= inData || a.region == likelyData && (a.serving.writing > 0 || a.operation == writesAtomically)
		if isStored && a.serving.phase != 0 && (a.isWrite() || a.operation == sends) {
			pending = append(pending, a.node)
		}
	}

	visited := map[*function]bool{nil: true}
	for ; len(pending) > 0; pending = pending[1:] {
		c.changers[pending[0]] = true
		if f := c.functionAround(pending[0]); !visited[f] {
			visited[f] = true
			for _, call := range f.callers {
				pending = append(pending, call)
			}
		}
	}
}

// changesState reports whether code, with its literals and what it calls, may change the state.
func (c *copyChecker) changesState(code ast.Node) bool {
	for node := range ast.Preorder(code) {
		if c.changers[node] {
			return true
		}
	}
	return false
}

// checkRoot reports a root that is not made exactly once.
func (c *copyChecker) checkRoot(r root) {
	if r.variable.Kind() == types.PackageVar {
		return
	}
	if f := c.functionOf(r.variable); f == nil {
		c.reportVariable(r.variable, r.name, rule{Differs, "unreached-root", "name a root that start-up makes"},
			"no call seems to reach the root %s, and a copy joins only when all roots exist", r.name)
	} else if c.mayRepeat(f) {
		c.reportVariable(r.variable, r.name, rule{Differs, "repeated-root", "name the variable that keeps the one value"},
			"the root %s may be made more than once, which ends the copy", r.name)
	}
}

// reportVerdicts says of each root and each field of the spine whether the copies share it.
func (c *copyChecker) reportVerdicts() {
	finder := c.newSettingFinder()
	for _, p := range c.state.spine {
		verdict, remark := rule{Shared, "field", ""}, ""
		switch v := p.variable; {
		case !p.isShared:
			verdict.kind, remark = Own, ": "+p.reason
		case !v.IsField() && !slices.Contains(c.settings.Shared, p.name) && finder.isSetting(v):
			verdict.code, remark = "setting", ": a root that looks like a setting, and keeps the first copy's value"
		case !v.IsField():
			remark = ": a root"
		case p.isListed:
			remark = ": listed in shared"
		case types.IsInterface(v.Type()) && p.held != nil:
			remark = fmt.Sprintf(": if it holds a store when the copy joins, such as a %s.%s", p.held.Elem.PackageName, p.held.Elem.Name)
		case finder.isSetting(v):
			verdict.code, remark = "setting", ": looks like a setting, and keeps the first copy's value unless it is listed in own, and in dropped if a hub has stored it"
		}
		c.reportVariable(p.variable, p.name, verdict, "%s%s", p.name, remark)
	}
}

// isCounter reports whether any code adds to a number or subtracts from it. That code need not be known to serve:
// a program may work in its function main, and a library may be called by reflection.
func (x *index) isCounter(v *types.Var) bool {
	if basic, ok := v.Type().Underlying().(*types.Basic); !ok || basic.Info()&types.IsNumeric == 0 {
		return false
	}

	takesAddress := func(call *ast.CallExpr) bool {
		address, ok := call.Args[0].(*ast.UnaryExpr)
		return ok && x.variable(address.X) == v
	}
	for callee, calls := range x.calls {
		if strings.HasPrefix(fullName(callee), "sync/atomic.Add") && slices.ContainsFunc(calls, takesAddress) {
			return true
		}
	}

	return slices.ContainsFunc(x.writes[v], func(write ast.Node) bool {
		assignment, ok := write.(*ast.AssignStmt)
		if !ok {
			return is[*ast.IncDecStmt](write)
		}
		if assignment.Tok == token.ADD_ASSIGN || assignment.Tok == token.SUB_ASSIGN {
			return true
		}
		sum, ok := assignment.Rhs[0].(*ast.BinaryExpr)
		return ok && (sum.Op == token.ADD || sum.Op == token.SUB) && x.variable(sum.X) == v
	})
}

// reportVariable reports a finding at the declaration of v, which the settings call name.
func (c *copyChecker) reportVariable(v *types.Var, name string, r rule, format string, args ...any) {
	c.report(v, r, format, args...)
	c.findings[len(c.findings)-1].Name = name
}

// where names the line of a node within a sentence.
func (c *reporter) where(node ast.Node) string {
	at := c.files.Position(node.Pos())
	return fmt.Sprintf("%s:%d", filepath.Base(at.Filename), at.Line)
}
