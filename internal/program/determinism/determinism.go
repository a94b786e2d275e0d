// Package determinism finds code in the handlers of durable events that goes wrong when a handler is
// called again: clocks, randomness, races, effects and a swallowed ErrSuspended.
//
// [Analyzer] runs under go vet and under `distgear check`. docs/reference/findings.md lists its
// findings and what it misses.
//
// # Method
//
// Each function gets a summary: its slips, and those of the functions that it calls. Summaries cross
// packages as facts. A slip becomes a finding if it is in the summary of a durable handler.
//
// A finding stands where the program must change. In a function that has a Run, that is the slip
// itself. Any other function may also serve actions, so the finding stands at the handler's call of it.
//
// A false alarm costs more than a miss, which replay still catches in most cases. So each rule is
// silent when in doubt.
//
// # Files
//
//   - index.go, values.go: what the rules ask about the source; which functions an expression may hold
//   - handlers.go: which functions handle durable events
//   - summary.go: the walk through a function and its callees
//   - calls.go, logging.go: the calls that are slips; logs and metrics, which are none
//   - races.go, order.go: what depends on the scheduler, or on the order of a map
//   - suspension.go, suspension_values.go: what a handler does after ErrSuspended
//   - accept.go: the comment that silences a finding
package determinism

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Library is the import path of package distgear.
const Library = "github.com/distgear/distgear"

// Analyzer reports the slips in durable handlers. Its result is a []Finding.
var Analyzer = &analysis.Analyzer{
	Name: "distgear",
	Doc: `find code in durable handlers that goes wrong when they are called again

The handler of a durable event is called again whenever its run resumes. The
analyzer reports clocks, randomness, races, effects and a swallowed ErrSuspended
in such handlers and in the functions that they call.

The comment "//distgear:accept CODE REASON" silences a finding.`,
	URL:        "https://github.com/distgear/distgear/blob/main/docs/reference/findings.md#durable-handlers",
	Run:        run,
	ResultType: reflect.TypeFor[[]Finding](),
	FactTypes:  []analysis.Fact{new(fact)},
}

// The codes of findings.
const (
	codeClock     = "clock"
	codeRandom    = "random"
	codeRace      = "race"
	codeOrder     = "order"
	codeEffect    = "effect"
	codeSuspended = "suspended"
	codeAccept    = "accept" // a faulty comment, which cannot be accepted
)

// A Finding is a diagnostic in its parts.
type Finding struct {
	Pos  token.Pos
	Code string
	What string // ends with the code, which the user needs to accept the finding
	Do   string // the remedy
}

// A slip is something that a durable handler must not do. The exported fields are stored in facts.
type slip struct {
	Code, What, Do string
	Origin         string // the file and line of the slip itself
	Outside        bool   // it reaches a network, a database or another process

	pos token.Pos // where it is reported
	via string    // the function that is called at pos, if the slip lies within that
}

func (s slip) finding() Finding {
	what := s.What
	if s.via != "" {
		what = fmt.Sprintf("in %s (%s), %s", s.via, s.Origin, what)
	}
	return Finding{Pos: s.pos, Code: s.Code, What: what + " [" + s.Code + "]", Do: s.Do}
}

// A fact is what other packages need to know about a function.
type fact struct {
	Behavior behavior // of a call
	Result   behavior // of a call of the function that it returns

	CalledParams  []int // the parameters that it calls
	HandlerParams []int // the parameters that it makes handlers of durable events
	MaybeDurable  bool  // whether those events are durable depends on a variable
}

// AFact implements [analysis.Fact].
func (*fact) AFact() {}

// A checker analyzes one package.
type checker struct {
	*index
	pass *analysis.Pass

	// isDependency is set for a package of another module that does not use the library. Its clocks, random
	// numbers, files and variables mostly serve caches, padding and statistics, so only outside effects count.
	isDependency bool

	accepted      []acceptance
	summaries     map[ast.Node]*summary // by *ast.FuncDecl or *ast.FuncLit
	effects       map[ast.Node]bool     // those seen so far, also if they are accepted
	handlerParams map[*types.Var]bool   // true if it depends on a variable whether the event is durable
}

func run(pass *analysis.Pass) (any, error) {
	var findings []Finding
	path, usesLibrary := pass.Pkg.Path(), importsLibrary(pass.Pkg, map[*types.Package]bool{})
	if IsLibrary(path) || !usesLibrary && (isStandard(pass) || isInstrumentPath(path)) {
		return findings, nil
	}

	c := &checker{
		index: newIndex(pass), pass: pass, isDependency: !usesLibrary && pass.Module != nil && pass.Module.Version != "",
		summaries: map[ast.Node]*summary{}, effects: map[ast.Node]bool{}, handlerParams: map[*types.Var]bool{},
	}
	slips := c.readAcceptances()
	if usesLibrary {
		slips = append(slips, c.checkHandlers()...)
	}
	c.exportFacts()

	for _, s := range slips {
		findings = append(findings, s.finding())
	}
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.Pos, b.Pos), cmp.Compare(a.What, b.What)) })
	findings = slices.Compact(findings)
	for _, f := range findings {
		pass.Report(analysis.Diagnostic{Pos: f.Pos, Category: f.Code, Message: f.What + ": " + f.Do, URL: pass.Analyzer.URL})
	}
	return findings, nil
}

func (c *checker) exportFacts() {
	for _, decl := range c.funcs {
		fn, ok := c.info.Defs[decl.Name].(*types.Func)
		if !ok || !fn.Exported() {
			continue
		}

		s, result := c.summarize(decl), &summary{}
		for _, returned := range c.results(decl) {
			for _, to := range c.callees(returned) {
				c.addCallee(result, returned, to)
			}
		}

		f, takesFunc := &fact{Behavior: s.behavior, Result: result.behavior}, false
		for i, param := range slices.Collect(fn.Signature().Params().Variables()) {
			takesFunc = takesFunc || holdsFunc(param.Type())
			if s.calledParams[param] {
				f.CalledParams = append(f.CalledParams, i)
			}
			if maybe, ok := c.handlerParams[param]; ok {
				f.HandlerParams, f.MaybeDurable = append(f.HandlerParams, i), maybe
			}
		}
		if takesFunc || !f.Behavior.isEmpty() || !f.Result.isEmpty() {
			c.pass.ExportObjectFact(fn, f)
		}
	}
}

// factOf returns the fact about a function of another package, or nil.
func (c *checker) factOf(fn *types.Func) *fact {
	if f := new(fact); fn != nil && fn.Pkg() != nil && fn.Pkg() != c.pass.Pkg && c.pass.ImportObjectFact(fn, f) {
		return f
	}
	return nil
}

// IsLibrary reports whether a package is part of DistGear itself. The analyzer knows such packages by their API,
// and does not read their functions. DistGear's examples and tests count as users.
func IsLibrary(path string) bool {
	rest, ok := strings.CutPrefix(path+"/", Library+"/")
	isUser := strings.HasPrefix(rest, "examples/") || strings.HasPrefix(rest, "internal/test/") || strings.HasPrefix(rest, "bench/") ||
		strings.Contains(rest, "/testdata/") || strings.HasSuffix(path, "_test")
	return ok && !isUser
}

func importsLibrary(pkg *types.Package, seen map[*types.Package]bool) bool {
	if seen[pkg] {
		return false
	}
	seen[pkg] = true
	return pkg.Path() == Library || slices.ContainsFunc(pkg.Imports(), func(p *types.Package) bool { return importsLibrary(p, seen) })
}

func isStandard(pass *analysis.Pass) bool {
	if m := pass.Module; m != nil && m.Path != "" {
		return m.Path == "std"
	}
	first, _, _ := strings.Cut(pass.Pkg.Path(), "/")
	return !strings.Contains(first, ".")
}
