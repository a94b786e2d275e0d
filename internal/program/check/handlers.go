package check

import (
	"context"
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/analysis"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/determinism"
)

// A Report is what RunAll has found.
type Report struct {
	Findings []Finding

	HasLibrary   bool // some of the named packages use the library
	HasUnchanged bool // some belong to no such package
}

// RunAll is Run for packages of which some may use the library. In those it checks the handlers of durable events, and
// not the go statements, which never travel. Options.Copies makes it the same as Run.
func RunAll(ctx context.Context, o Options) (Report, error) {
	listed, err := source.List(ctx, o.query())
	if err != nil {
		return Report{}, err
	}

	library, unchanged := splitByLibrary(listed)
	if len(library) == 0 || o.Copies != nil {
		findings, err := checkListed(ctx, o, listed)
		return Report{Findings: findings, HasUnchanged: true}, err
	}

	r := Report{HasLibrary: true, HasUnchanged: len(unchanged) > 0}
	if r.HasUnchanged {
		if r.Findings, err = checkListed(ctx, o, unchanged); err != nil {
			return Report{}, err
		}
	}
	findings, err := checkHandlers(ctx, o, library)
	r.Findings = append(r.Findings, findings...)
	return r, err
}

// splitByLibrary returns two lists, each with its imports first: that of the named packages which use the library, and
// that of the named packages which none of those imports. Both have their own copies of the packages.
func splitByLibrary(listed []*source.Package) (library, unchanged []*source.Package) {
	uses := map[string]bool{determinism.Library: true}
	for _, pkg := range listed {
		uses[pkg.ImportPath] = uses[pkg.ImportPath] || slices.ContainsFunc(pkg.Imports, func(path string) bool { return uses[path] })
	}

	always := func(*source.Package) bool { return true }
	inLibrary := importClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly && uses[pkg.ImportPath] }, always)
	inUnchanged := importClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly && !inLibrary[pkg.ImportPath] }, always)
	for _, pkg := range listed {
		if inLibrary[pkg.ImportPath] {
			library = append(library, new(*pkg))
		}
		if inUnchanged[pkg.ImportPath] {
			unchanged = append(unchanged, new(*pkg))
		}
	}
	return library, unchanged
}

// importClosure returns the paths of the roots and of what they import. It omits the packages that it may not enter.
func importClosure(listed []*source.Package, isRoot, mayEnter func(*source.Package) bool) map[string]bool {
	wanted, closure := map[string]bool{}, map[string]bool{}
	for _, pkg := range slices.Backward(listed) {
		if (isRoot(pkg) || wanted[pkg.ImportPath]) && mayEnter(pkg) {
			closure[pkg.ImportPath] = true
			for _, path := range pkg.Imports {
				wanted[path] = true
			}
		}
	}
	return closure
}

// checkHandlers runs the analyzer of durable handlers. The drivers of golang.org/x/tools would read export data, which
// load avoids.
func checkHandlers(ctx context.Context, o Options, listed []*source.Package) ([]Finding, error) {
	// Most of the source lies below the library, where only the declarations matter.
	analyzed := importClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly }, func(pkg *source.Package) bool {
		return !pkg.Standard && !determinism.IsLibrary(pkg.PlainPath())
	})
	for _, pkg := range listed {
		pkg.SkipsBodies, pkg.KeepsComments = !analyzed[pkg.ImportPath], analyzed[pkg.ImportPath]
	}
	loaded, err := source.Load(ctx, o.query(), listed)
	if err != nil {
		return nil, err
	}

	var findings []Finding
	facts := map[types.Object]analysis.Fact{} // the analyzer has one type of fact
	for _, pkg := range loaded.Packages {
		if pkg.SkipsBodies {
			continue
		}

		module := &analysis.Module{Path: pkg.ModulePath()}
		if pkg.Module != nil {
			module.Version = pkg.Module.Version
		}
		result, err := determinism.Analyzer.Run(&analysis.Pass{
			Analyzer: determinism.Analyzer, Fset: loaded.Fset, Files: pkg.Files, Pkg: pkg.Types, TypesInfo: loaded.Info, Module: module,
			Report:           func(analysis.Diagnostic) {}, // the result has the same in parts
			ExportObjectFact: func(object types.Object, fact analysis.Fact) { facts[object] = fact },
			ImportObjectFact: func(object types.Object, into analysis.Fact) bool {
				fact, ok := facts[object]
				if ok {
					reflect.ValueOf(into).Elem().Set(reflect.ValueOf(fact).Elem())
				}
				return ok
			},
		})
		if err != nil {
			return nil, err
		}
		if !pkg.IsOwn() {
			continue
		}

		for _, f := range result.([]determinism.Finding) {
			place := loaded.Fset.Position(f.Pos)
			findings = append(findings, Finding{File: place.Filename, Line: place.Line, Column: place.Column, Kind: Wrong, Code: f.Code, What: f.What, Do: f.Do})
		}
	}
	return findings, nil
}
