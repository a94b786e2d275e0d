// Package static runs the analyzer of `distgear check` on the durable handlers of a test's nodes.
//
// A test rarely shows a clock, a select or an effect in a handler: most runs of a test are never replayed, and a replay
// notices only what changes the handler's calls. Replaying each run would repeat the effects in the test instead.
package static

import (
	"context"
	"os/exec"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/handlers"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/determinism"
)

// A verdict is the result of the analyzer for one package.
type verdict struct {
	findings []finding.Finding
	err      error
}

// verdicts has a func() verdict for each directory. An analysis takes about two seconds, so all tests share it.
var verdicts sync.Map

// Check fails the test for each finding in the packages that declare the durable handlers of a node.
func Check(t testing.TB, n *nodeapi.Node) {
	t.Helper()
	checked := map[string]bool{"": true}
	for _, event := range n.Names.Events() {
		dir := sourceOf(event)
		if checked[dir] {
			continue
		}
		checked[dir] = true

		analysis, _ := verdicts.LoadOrStore(dir, sync.OnceValue(func() verdict { return analyze(dir) }))
		v := analysis.(func() verdict)()
		if v.err != nil { // as when the test's binary runs without its source
			t.Logf("the durable handlers in %s are not checked: %v", dir, v.err)
		}
		for _, f := range v.findings {
			t.Errorf("a durable handler is wrong: %s:%d:%d: %s\n\tdo: %s\n\tif it is harmless, add above that line: //distgear:accept %s REASON",
				f.File, f.Line, f.Column, f.What, f.Do, f.Code)
		}
	}
}

// sourceOf returns the directory of a durable event's handler, or its import path under -trimpath. It returns "" for
// any other event, and for the handlers of tests and of DistGear itself, which often count their calls on purpose.
func sourceOf(event any) string {
	fields := reflect.Indirect(reflect.ValueOf(event)) // a distgear.Event of any types, or a struct that embeds one
	if fields.Kind() != reflect.Struct {
		return ""
	}
	durable, on := fields.FieldByName("Durable"), fields.FieldByName("On")
	if durable.Kind() != reflect.Bool || !durable.Bool() || on.Kind() != reflect.Func || on.IsNil() {
		return ""
	}

	f := runtime.FuncForPC(on.Pointer())
	file, _ := f.FileLine(f.Entry())
	isOurs := strings.HasPrefix(f.Name(), determinism.Library) && !strings.Contains(f.Name(), "/testdata/") && !strings.Contains(f.Name(), "/examples/")
	switch {
	case isOurs, strings.HasSuffix(file, "_test.go"):
		return ""
	case !strings.HasSuffix(file, ".go"): // the compiler has generated a method value
		slash := strings.LastIndex(f.Name(), "/") + 1
		name, _, _ := strings.Cut(f.Name()[slash:], ".")
		return f.Name()[:slash] + strings.ReplaceAll(strings.TrimSuffix(name, "_test"), "%2e", ".")
	}
	return path.Dir(file)
}

// analyze checks a package, and what it imports from the main modules.
func analyze(dir string) verdict {
	q := source.Query{Packages: []string{dir}, Go: func(ctx context.Context, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, "go", args...)
	}}
	if build, ok := debug.ReadBuildInfo(); ok {
		if i := slices.IndexFunc(build.Settings, func(s debug.BuildSetting) bool { return s.Key == "-tags" }); i >= 0 {
			q.BuildFlags = []string{"-tags=" + build.Settings[i].Value}
		}
	}

	listed, err := source.List(context.Background(), q)
	isForeign := func(pkg *source.Package) bool { return !pkg.DepOnly && pkg.Module != nil && !pkg.Module.Main }
	if err != nil || slices.ContainsFunc(listed, isForeign) { // the user cannot change another module
		return verdict{err: err}
	}
	findings, err := handlers.Check(context.Background(), q, listed)
	return verdict{findings, err}
}
