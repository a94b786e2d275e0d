// Package programs has the rules of package check for a program with a home.
//
//	findings := programs.Check(loaded, programs.Settings{})
//
// # Files
//
//   - placement.go: go statements, and what keeps a goroutine at home
//   - libraries.go: the go statements of other modules
//   - survival.go, exposures.go: whether the goroutines of a go statement outlive their member
//   - processes.go, files.go: what is refused, and what differs between processes
//   - machines.go: the settings commands and c_anywhere
//   - home.go: which code runs only at home, and what would keep it there
//   - ordering.go, races.go: what is right only by luck
package programs

import (
	"go/ast"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// Settings has the settings of a program with a home.
type Settings struct {
	Home, Spread, Repeat, Commands, CAnywhere []string // as in distgear.yaml

	SurvivalOff   string // unless empty, why members would take no checkpoints
	SurviveAlways bool   // members would take them at any price
}

// Check applies the rules to a program, and returns the findings in the order of their places.
func Check(loaded *source.Program, settings Settings) []finding.Finding {
	c := &checker{source.NewIndex(loaded, (*source.Package).IsOwn), &finding.Reporter{Files: loaded.Fset}, settings.Home}
	unusedForMachines := slices.Concat(c.applyCAnywhere(settings.CAnywhere), c.unusedCommands(settings.Commands))
	for _, pkg := range c.Packages {
		for _, file := range pkg.Files {
			c.CheckImports(pkg, file)
			if pkg.IsOwn() {
				c.checkFile(file)
			}
		}
	}
	placements := map[ast.Node]int{} // the index of each go statement's finding
	for _, s := range c.Starts {
		placements[s.Node] = len(c.Findings)
		c.checkPlacement(s, settings.Home, settings.Spread)
		if s.Body != nil {
			c.checkAddInside(s)
			c.checkAwaited(s)
			c.checkUnlockedWrites(s)
		}
	}

	// The rules above take the index for that of the user's own code, so libraries come last.
	for _, s := range c.libraryStarts() {
		c.Starts = append(c.Starts, s)
		placements[s.Node] = len(c.Findings)
		c.checkPlacement(s, settings.Home, settings.Spread)
	}
	c.addSurvival(placements, settings)

	unused := slices.Concat(c.unusedEntries("home", settings.Home), c.unusedEntries("spread", settings.Spread), c.unusedEntries("repeat", settings.Repeat))
	return slices.Concat(unused, unusedForMachines, finding.Sort(c.Findings))
}

// checker applies the rules to a program with a home.
type checker struct {
	*source.Index
	*finding.Reporter
	home []string // the entries of that setting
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
