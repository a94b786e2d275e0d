// Package handlers runs the analyzer of durable handlers on a program's source, for `distgear check` and for geartest.
package handlers

import (
	"context"
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/analysis"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/determinism"
)

// ImportClosure returns the paths of the roots and of what they import. It omits the packages that it may not enter.
func ImportClosure(listed []*source.Package, isRoot, mayEnter func(*source.Package) bool) map[string]bool {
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

// Check runs the analyzer of durable handlers. The drivers of golang.org/x/tools would read export data, which
// source.Load avoids.
func Check(ctx context.Context, q source.Query, listed []*source.Package) ([]finding.Finding, error) {
	// Most of the source lies below the library, where only the declarations matter.
	analyzed := ImportClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly }, func(pkg *source.Package) bool {
		return !pkg.Standard && !determinism.IsLibrary(pkg.PlainPath())
	})
	for _, pkg := range listed {
		pkg.SkipsBodies, pkg.KeepsComments = !analyzed[pkg.ImportPath], analyzed[pkg.ImportPath]
	}
	loaded, err := source.Load(ctx, q, listed)
	if err != nil {
		return nil, err
	}

	var findings []finding.Finding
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
			findings = append(findings, finding.Finding{File: place.Filename, Line: place.Line, Column: place.Column, Kind: finding.Wrong, Code: f.Code, What: f.What, Do: f.Do})
		}
	}
	return findings, nil
}
