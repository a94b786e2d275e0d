// Package check reports, without running a program, how it will behave on several processes: where
// its goroutines may run, what is refused, what differs between processes, and what is right only
// by luck of scheduling.
//
//	findings, err := check.Run(ctx, check.Options{Go: tools.Plain, Packages: []string{"./..."}})
//
// # What is promised
//
// Findings are about the named packages, and about what they import from the main modules. Of other
// modules it reports plugins, and the go statements that those packages can reach. Test files
// are not read, and nothing is compiled.
//
// The package judges by types and assignments, the running program by values. It never says that
// a goroutine will travel: that depends on what interfaces hold, and on the gain that the running
// program measures. The rules about scheduling are silent when in doubt, so a program without
// findings may still have races.
//
// With Options.Copies it reports instead what the copies of a server share, and what a server that
// is right alone gets wrong as copies. It then follows calls into all modules. Choose plans such a
// server's settings, from the same analysis.
//
// RunAll also takes programs that use the library, and runs package determinism on them.
//
// # Files
//
//   - load.go, cache.go: listing, parsing and type-checking, and how a build spares them
//   - handlers.go: the programs that use the library
//   - index.go, effects.go: what the rules ask about the source
//   - libraries.go: the go statements of other modules
//   - placement.go, resources.go: go statements, and what keeps a goroutine at home
//   - survival.go, exposures.go: whether the goroutines of a go statement outlive their member
//   - processes.go, files.go: what is refused, and what differs between processes
//   - cgo.go: the uses of C, and its pointers in the state of copies
//   - drivers.go: the embedded databases behind the drivers of package sql
//   - home.go: which code runs only at home, and what would keep it there
//   - ordering.go, races.go: what is right only by luck
//
// For copies, each of these builds on those before it:
//
//   - callgraph.go: what calls may call, and what interfaces may hold
//   - serving.go: which code is start-up, and which serves
//   - spine_types.go, state.go: what some roots share
//   - places.go: whether an expression means shared or private memory
//   - sections.go: the accesses, with the locks under which they happen
//   - trails.go, shutdown.go: which calls lead where, and which code runs only at the end
//   - mutations.go: all that may change a variable
//   - holders.go, connections.go, choice.go: what lasts and changes, whatever the settings, and the roots that share it
//   - copies.go, copies_*.go, startup.go, roots.go: the rules, and their remedies
//   - copies_counters.go, copies_statistics.go: what becomes of the values of counters, and which may be stored late
//   - copies_debts.go, copies_{changes,waits,pairs,registrations}.go: what a copy owes when it ends, and the terms for that
//   - copies_{defers,hangups,goroutines,hooks}.go: the rules that find each kind of such debts
//   - copies_heirs.go, copies_captures.go, copies_entries.go, copies_inherit.go: whether an heir can do that, and by which entries
//   - plan.go, plan_hidden.go, plan_inherit.go: the settings that `distgear init` writes
//   - guesses.go: all guesses from English names
//   - observed.go, plan_observed.go: the changes that running copies have reported, and what settings make of them
package check

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"os/exec"
	"slices"
)

// Options says what to check.
type Options struct {
	Go         func(ctx context.Context, args ...string) *exec.Cmd // makes a go command; required
	Dir        string                                              // where it runs; empty means as Go has set it
	BuildFlags []string                                            // Go's own, each as -name or -name=value
	Packages   []string                                            // patterns or files; none means "."

	Home, Spread []string // entries as in protocol.EnvHome and protocol.EnvSpread
	Repeat       []string // entries as in protocol.EnvRepeat
	Commands     []string // entries as in protocol.EnvCommands
	CAnywhere    []string // entries as in protocol.EnvCAnywhere

	SurvivalOff   string // unless empty, why members would take no checkpoints
	SurviveAlways bool   // members would take them at any price

	Copies *Copies // nil means that the program has a home
	Cache  string  // a folder that keeps the findings about copies for the next call; empty means none
}

// Kind classifies a Finding.
type Kind string

// The kinds of findings. Each go statement has one of the first two.
const (
	Travels Kind = "travels" // no rule keeps the goroutines at home; whether they travel is decided at run time
	Home    Kind = "home"    // the goroutines stay in the process that starts them
	Differs Kind = "differs" // each process has its own value
	Luck    Kind = "luck"    // right only by luck of scheduling
	Refused Kind = "refused" // the program is not built, or ends there
	Unused  Kind = "unused"  // an entry of a setting matches nothing; it has no place
)

// The kinds of findings about copies, beside Differs, Luck and Refused. Each root and each field of
// the spine has one of the first two.
const (
	Shared Kind = "shared"
	Own    Kind = "own"
	Root   Kind = "root"  // a suggestion for the setting roots
	Wrong  Kind = "wrong" // right in one process, and wrong as copies; also a slip in a durable handler
	Lost   Kind = "lost"  // right until a copy is killed, or another takes over

	Accepted Kind = "accepted" // the setting accept lists the finding
)

// Finding is one remark on a place in the source, or on a setting.
type Finding struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Column int    `json:"column"`
	Kind   Kind   `json:"kind"`
	Code   string `json:"code"` // names the rule, for programs that filter
	What   string `json:"what"`
	Do     string `json:"do,omitempty"`   // the remedy
	Name   string `json:"name,omitempty"` // of copies: the variable, field or function, as the settings name it

	Survival *Survival `json:"survival,omitempty"` // of the kind Travels

	variable *types.Var // of copies: what the finding is about, or what its remedy would share

	isInOwnCode bool // of a refused entry of inherit: the user can change that line
}

// IsFault reports whether the finding makes `distgear check` fail.
func (f Finding) IsFault() bool { return slices.Contains([]Kind{Refused, Wrong, Lost, Luck}, f.Kind) }

func (f Finding) isVerdict() bool { return f.Kind == Shared || f.Kind == Own }

// Run checks packages and returns the findings in the order of their places, after those of the
// kinds Shared and Own. An error means that nothing was checked; for a program that does not
// compile it lists the faults with their lines.
func Run(ctx context.Context, o Options) ([]Finding, error) {
	listed, err := listPackages(ctx, o)
	if err != nil {
		return nil, err
	}
	return checkListed(ctx, o, listed)
}

func checkListed(ctx context.Context, o Options, listed []*sourcePackage) ([]Finding, error) {
	cached := newCacheEntry(o, listed)
	if findings, ok := cached.read(); ok {
		return findings, nil
	}

	loaded, err := load(ctx, o, listed)
	if err != nil {
		return nil, err
	}
	if o.Copies != nil {
		findings, err := checkCopies(loaded, *o.Copies)
		if err == nil {
			cached.write(findings)
		}
		return findings, err
	}

	c := &checker{newIndex(loaded, (*sourcePackage).isOwn), &reporter{files: loaded.fset}, o.Home}
	unusedForMachines := slices.Concat(c.applyCAnywhere(o.CAnywhere), loaded.unusedCommands(o.Commands))
	for _, pkg := range c.packages {
		for _, file := range pkg.files {
			c.checkImports(pkg, file)
			if pkg.isOwn() {
				c.checkFile(file)
			}
		}
	}
	placements := map[ast.Node]int{} // the index of each go statement's finding
	for _, s := range c.starts {
		placements[s.node] = len(c.findings)
		c.checkPlacement(s, o.Home, o.Spread)
		if s.body != nil {
			c.checkAddInside(s)
			c.checkAwaited(s)
			c.checkUnlockedWrites(s)
		}
	}

	// The rules above take the index for that of the user's own code, so libraries come last.
	for _, s := range c.libraryStarts() {
		c.starts = append(c.starts, s)
		placements[s.node] = len(c.findings)
		c.checkPlacement(s, o.Home, o.Spread)
	}
	c.addSurvival(placements, o)

	unused := slices.Concat(c.unusedEntries("home", o.Home), c.unusedEntries("spread", o.Spread), c.unusedEntries("repeat", o.Repeat))
	return slices.Concat(unused, unusedForMachines, sortFindings(c.findings)), nil
}

// sortFindings sorts by place and drops repetitions: several go statements may lead a rule to the same place.
func sortFindings(findings []Finding) []Finding {
	compare := func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line, a.Column-b.Column, cmp.Compare(a.Code, b.Code), cmp.Compare(a.Name, b.Name))
	}
	slices.SortStableFunc(findings, compare)
	return slices.CompactFunc(findings, func(a, b Finding) bool { return compare(a, b) == 0 })
}

// checker applies the rules to a program with a home.
type checker struct {
	*index
	*reporter
	home []string // the entries of that setting
}

// reporter collects findings.
type reporter struct {
	files    *token.FileSet
	findings []Finding
}

// rule is what the findings of one sort have in common.
type rule struct {
	kind     Kind
	code, do string
}

func (c *reporter) report(at interface{ Pos() token.Pos }, r rule, format string, args ...any) {
	place := c.files.Position(at.Pos())
	c.findings = append(c.findings, Finding{
		File: place.Filename, Line: place.Line, Column: place.Column,
		Kind: r.kind, Code: r.code, What: fmt.Sprintf(format, args...), Do: r.do,
	})
}

// checkFile applies the rules that do not begin at a go statement.
func (c *checker) checkFile(file *ast.File) {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.CallExpr:
			c.checkProcessQuery(node)
			c.checkSystemCall(node)
			c.checkKeptAddress(node)
			c.checkCondWait(node)
			c.checkEarlyDone(node)
		case *ast.AssignStmt:
			c.checkProcessState(node)
			c.checkChildStreams(node)
		case *ast.SendStmt:
			c.checkSentTimer(node)
		case *ast.ForStmt:
			c.checkSpinning(node)
		}
	}
}
