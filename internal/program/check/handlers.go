package check

import (
	"context"
	"slices"

	"github.com/distgear/distgear/internal/program/check/handlers"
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
	findings, err := handlers.Check(ctx, o.query(), library)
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
	inLibrary := handlers.ImportClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly && uses[pkg.ImportPath] }, always)
	inUnchanged := handlers.ImportClosure(listed, func(pkg *source.Package) bool { return !pkg.DepOnly && !inLibrary[pkg.ImportPath] }, always)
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
