package servers

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	marking "github.com/distgear/distgear/internal/program/roots"
)

// Copies has the settings of a server that runs as copies. Without roots and OneActive, Check suggests the roots of
// the plan.
type Copies struct {
	Roots, Own, Shared, Settings, Inherit, Accept []string // as in distgear.yaml
	Hidden                                        []string // without those that are dropped
	Statistics                                    []string
	Join                                          string
	Unlocked                                      bool // the roots may be changed without a shared lock
	OneActive, OwnShutdown                        bool // the first implies the second
}

func (c Copies) hasOwnShutdown() bool { return c.OwnShutdown || c.OneActive }

// A copyChecker applies the rules for copies to one main package, with one choice of settings.
type copyChecker struct {
	*survey
	*locator
	*finding.Reporter
	*origins // both the survey and the locator have it
	settings Copies
	roots    []root

	listings   []listing          // what the entries of inherit mean
	debtFinder func() *debtFinder // makes it at the first call

	accesses     []*access
	situations   map[ast.Node]situation
	storedWrites map[ast.Node][]*access // the changes of the state
	changers     trail                  // the statements and calls that may change the state while the program serves
	rootsFor     map[*types.Var]string  // the results of rootFor
}

var errNoMain = errors.New("copies are checked from their function main, and none of the packages has one: name the server's main package")

// Check checks each main package that the settings fit. The others, such as the tools
// beside a server, are left out.
func Check(p *source.Program, settings Copies) ([]finding.Finding, error) {
	var findings []finding.Finding
	var faults []error
	checked := 0
	for _, pkg := range p.Commands() {
		if err := checkNamesIn(p.ImportedBy(pkg), settings); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", pkg.ImportPath, err))
			continue
		}

		if s := surveyCommand(p, pkg); len(settings.Roots) == 0 && !settings.OneActive {
			findings = append(findings, s.suggestPlan(pkg)...)
		} else {
			findings = append(findings, newCopyChecker(s, s.findRoots(settings.Roots), settings).check()...)
		}
		checked++
	}
	if checked == 0 {
		return nil, cmp.Or(errors.Join(faults...), errNoMain)
	}
	return accept(sortForCopies(findings), settings.Accept), nil
}

func surveyCommand(p *source.Program, command *source.Package) *survey {
	return newSurvey(newOrigins(newServingCommand(source.NewIndex(p.ImportedBy(command), func(*source.Package) bool { return true }))))
}

// sortForCopies puts the verdicts first, in the order of the spine, so that what needs attention is at the end.
func sortForCopies(findings []finding.Finding) []finding.Finding {
	remarks := finding.Sort(slices.DeleteFunc(slices.Clone(findings), finding.Finding.IsVerdict))
	return append(slices.DeleteFunc(findings, func(f finding.Finding) bool { return !f.IsVerdict() }), remarks...)
}

// isLeftToCopies reports whether only a running copy reports the case of a code. Check cannot tell whether an entry of
// accept with such a code is unused.
func isLeftToCopies(code string) bool {
	return slices.Contains([]string{observedState, "late-start", "repeated-root", "unreached-root", "stored-closure"}, code)
}

// accept marks the findings that some entries, CODE or CODE:NAME, list. It reports the entries that match none.
func accept(findings []finding.Finding, entries []string) []finding.Finding {
	for _, entry := range entries {
		code, name, hasName := strings.Cut(entry, ":")
		isUsed := false
		for i, f := range findings {
			if f.Code == code && !f.IsVerdict() && f.Kind != finding.Root && f.Kind != finding.Unused && (!hasName || strings.HasSuffix("/"+f.Name, "/"+name)) {
				findings[i].Kind, findings[i].Do, isUsed = finding.Accepted, "", true
			}
		}
		if !isUsed && !isLeftToCopies(code) {
			findings = append(findings, finding.Finding{
				Kind: finding.Unused, Code: "unused-entry", Name: entry, What: "the entry " + entry + " of accept matches no finding", Do: "take " + entry + " out of accept",
			})
		}
	}
	return findings
}

// checkNames returns the error that a build would, if a name in the settings matches nothing.
func (s *server) checkNames(settings Copies) error { return checkNamesIn(s.Program, settings) }

func checkNamesIn(p *source.Program, settings Copies) error {
	var packages []marking.Package
	for _, pkg := range p.Packages {
		packages = append(packages, marking.Package{ImportPath: pkg.ImportPath, Name: pkg.Types.Name(), Dir: pkg.Dir, GoFiles: slices.Concat(pkg.GoFiles, pkg.CgoFiles)})
	}
	_, err := marking.Mark(packages, marking.Names{
		Roots: settings.Roots, Fields: slices.Concat(settings.Own, settings.Shared), Settings: settings.Settings, Join: settings.Join,
		Inherit: settings.Inherit, Hidden: settings.Hidden, Statistics: settings.Statistics,
	})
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

func newCopyChecker(s *survey, roots []root, settings Copies) *copyChecker {
	o := s.origins
	c := &copyChecker{
		survey: s, origins: o, Reporter: &finding.Reporter{Files: o.Fset}, settings: settings, roots: roots,
		locator:      newLocator(o, newState(newDescriber(o, o.modulesOf(roots)), roots, spineRules(settings))),
		storedWrites: map[ast.Node][]*access{}, rootsFor: map[*types.Var]string{},
	}
	c.listings = o.findListings(settings.Inherit)
	c.debtFinder = sync.OnceValue(func() *debtFinder { return newDebtFinder(c) })

	traced := trace(c.locator)
	c.accesses, c.situations = traced.accesses, traced.situations
	var changes []ast.Node
	for _, a := range c.accesses {
		if a.isWrite() && c.isStored(a) {
			c.storedWrites[a.node] = append(c.storedWrites[a.node], a)
		}
		if (a.isWrite() || a.operation == sends) && c.isStored(a) && a.serving.phase != 0 {
			changes = append(changes, a.node)
		}
	}
	c.changers = c.trailTo(changes, true)
	return c
}

// check applies the rules that hold with the checker's settings.
func (c *copyChecker) check() []finding.Finding {
	for _, pkg := range c.Packages {
		for _, file := range pkg.Files {
			c.CheckImports(pkg, file)
		}
	}
	c.reportVerdicts()
	c.checkSettings()
	c.checkStatistics()
	c.checkPrivateState()
	c.checkPrivateQueues()
	c.checkSharedAccesses()
	c.checkStoredResources()
	c.checkStoredDurations()
	c.checkPointersOfC()
	c.checkDatabases()
	c.checkDebts()
	c.checkFurtherHolders()

	if !c.settings.OneActive {
		c.checkConnections()
		c.checkOwners()
		c.checkClocks()
	}
	if c.settings.hasOwnShutdown() {
		c.checkEarlyRetirement()
	} else {
		c.checkLifecycle()
	}
	c.checkShutdown()
	return sortForCopies(c.Findings)
}

// isStored reports whether an access is one of the state. What only has a type of the state is taken to be stored if
// its change is synchronised.
func (c *copyChecker) isStored(a *access) bool {
	return c.state.shares(a.variable) && (a.region >= inData || a.region == likelyData && (a.serving.writing > 0 || a.operation == writesAtomically))
}

// storedVariables returns the roots and the fields that the copies share.
func (c *copyChecker) storedVariables() []*types.Var {
	stored := slices.Clone(c.state.dataFields)
	for _, p := range c.state.spine {
		if p.isShared {
			stored = append(stored, p.variable)
		}
	}
	return stored
}

// changesState reports whether code, with its literals and what it calls, may change the state.
func (c *copyChecker) changesState(code ast.Node) bool {
	for node := range ast.Preorder(code) {
		if c.changers[node] != nil {
			return true
		}
	}
	return false
}

// reportVerdicts says of each root and each field of the spine whether the copies share it.
func (c *copyChecker) reportVerdicts() {
	for _, p := range c.state.spine {
		verdict, remark := finding.Shared.Rule("field", ""), ""
		switch v := p.variable; {
		case !p.isShared:
			verdict.Kind, remark = finding.Own, ": "+p.reason
		case p.isSetting:
			verdict.Kind, remark = finding.Own, ": a root that is listed in settings"
		case !v.IsField():
			remark = ": a root"
		case p.isListed:
			remark = ": listed in shared"
		case types.IsInterface(v.Type()) && p.held != nil:
			remark = fmt.Sprintf(": if it holds a store when the copy joins, such as a %s.%s", p.held.Elem.PackageName, p.held.Elem.Name)
		}
		c.reportVariable(p.variable, p.name, verdict, "%s%s", p.name, remark)
	}
}

// isCounter reports whether any code adds to a number or subtracts from it. That code need not be known to serve:
// a program may work in its function main, and a library may be called by reflection.
func (s *server) isCounter(v *types.Var) bool {
	if basic, ok := v.Type().Underlying().(*types.Basic); !ok || basic.Info()&types.IsNumeric == 0 {
		return false
	}

	takesAddress := func(call *ast.CallExpr) bool {
		address, ok := call.Args[0].(*ast.UnaryExpr)
		return ok && s.Variable(address.X) == v
	}
	for callee, calls := range s.Calls {
		if strings.HasPrefix(source.FullName(callee), "sync/atomic.Add") && slices.ContainsFunc(calls, takesAddress) {
			return true
		}
	}

	return slices.ContainsFunc(s.Writes[v], func(write ast.Node) bool {
		assignment, ok := write.(*ast.AssignStmt)
		if !ok {
			return source.Is[*ast.IncDecStmt](write)
		}
		if assignment.Tok == token.ADD_ASSIGN || assignment.Tok == token.SUB_ASSIGN {
			return true
		}
		sum, ok := assignment.Rhs[0].(*ast.BinaryExpr)
		return ok && (sum.Op == token.ADD || sum.Op == token.SUB) && s.Variable(sum.X) == v
	})
}

// reportVariable reports a finding at the declaration of v, which the settings call name.
func (c *copyChecker) reportVariable(v *types.Var, name string, r finding.Rule, format string, args ...any) {
	c.ReportNamed(v, name, r, format, args...)
	c.Findings[len(c.Findings)-1].Variable = v
}

// reportUse reports a finding about v at a place where v is used.
func (c *copyChecker) reportUse(at ast.Node, v *types.Var, r finding.Rule, format string, args ...any) {
	c.ReportNamed(at, c.nameOf(v), r, format, args...)
	c.Findings[len(c.Findings)-1].Variable = v
}
