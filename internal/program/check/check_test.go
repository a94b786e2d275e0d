package check

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/test/testkit"
)

// Each check reads its imports from source, and so makes much garbage. The tests collect that less often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}

// writeArchive writes the files of an archive, as the module "example" unless it has a go.mod. It completes o for them.
func writeArchive(t *testing.T, archive *txtar.Archive, o Options) Options {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(archive.Files, func(f txtar.File) bool { return f.Name == "go.mod" }) {
		archive.Files = append(archive.Files, txtar.File{Name: "go.mod", Data: []byte("module example\ngo 1.25\n")})
	}
	if err := txtar.Write(archive, dir); err != nil {
		t.Fatal(err)
	}

	o.Dir = dir
	o.Go = func(ctx context.Context, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Env = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=1", "GOPROXY=off", "GOFLAGS=", "GOWORK=off")
		return cmd
	}
	return o
}

// checkArchive checks the files of an archive. The findings name files as the archive does.
func checkArchive(t *testing.T, archive *txtar.Archive, o Options) ([]Finding, error) {
	t.Helper()
	o = writeArchive(t, archive, o)
	findings, err := Run(t.Context(), o)
	for i, f := range findings {
		findings[i].File = filepath.ToSlash(strings.TrimPrefix(f.File, o.Dir+string(filepath.Separator)))
	}
	return findings, err
}

// TestRules compares the findings in each archive with its comments "// want CODE: part of the text".
// A line without one has no finding, except that its goroutine may travel, if it is outside lib/.
func TestRules(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	for _, name := range []string{"placement", "libraries", "processes", "ordering", "races"} {
		t.Run(name, func(t *testing.T) {
			archive, err := txtar.ParseFile(filepath.Join("testdata", name+".txtar"))
			if err != nil {
				t.Fatal(err)
			}
			compareWithComments(t, archive, Options{Packages: []string{"./..."}})
		})
	}
}

func compareWithComments(t *testing.T, archive *txtar.Archive, o Options) {
	t.Helper()
	wanted := map[string]string{}
	for _, file := range archive.Files {
		for i, line := range strings.Split(string(file.Data), "\n") {
			if _, want, ok := strings.Cut(line, "// want "); ok {
				wanted[fmt.Sprintf("%s:%d", file.Name, i+1)] = want
			}
		}
	}

	findings, err := checkArchive(t, archive, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		place := fmt.Sprintf("%s:%d", f.File, f.Line)
		code, text, _ := strings.Cut(wanted[place], ": ")
		if f.Code == code && strings.Contains(f.What, text) {
			delete(wanted, place)
		} else if f.Kind == Shared || f.Kind == Own || f.Kind == Root {
			continue
		} else if f.Kind != Travels || strings.HasPrefix(f.File, "lib/") {
			t.Errorf("%s: unexpected %s: %s", place, f.Code, f.What)
		}
	}
	for place, want := range wanted {
		t.Errorf("%s: missing %s", place, want)
	}
}

func TestSettings(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	const text = `-- main.go --
package main
type Pool struct{}
func (*Pool) run() { go func() {}() }
func worker() {}
func main() {
	go worker()
	go new(Pool).run()
}
`
	for _, c := range []struct{ home, spread, want string }{
		{"", "", "free free free"},
		{"main.worker", "", "free home free"},
		{"main.(*Pool).run", "all", "home spread home"},
		{"main.(*Pool).run.func1 ./main.go:6", "main.(*Pool)", "home home spread"},
		{"main.main", "", "free home home"},
		{"main", "main", "home home home"},
		{"ain.go:6 main.work", "main.go:7", "unused-entry unused-entry free free spread"},
	} {
		findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Home: strings.Fields(c.home), Spread: strings.Fields(c.spread)})
		var got []string
		for _, f := range findings {
			switch {
			case f.Kind == Home:
				got = append(got, "home")
			case strings.Contains(f.What, "the setting spread"):
				got = append(got, "spread")
			default:
				got = append(got, f.Code)
			}
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("home %q, spread %q: got %v, %v; want %s", c.home, c.spread, got, err, c.want)
		}
	}
}

func TestSettings_CoverOtherModules(t *testing.T) {
	archive, err := txtar.ParseFile(filepath.Join("testdata", "libraries.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	findings, err := checkArchive(t, archive, Options{Home: []string{"lib"}})
	if err != nil || len(findings) == 0 || slices.ContainsFunc(findings, func(f Finding) bool { return f.Code != "setting" }) {
		t.Errorf("got %v, %v; want all go statements at home", findings, err)
	}
}

// The running program matches the settings with functions, so a variable or an interface must not match here.
func TestSettings_NameOnlyFunctions(t *testing.T) {
	const text = `-- main.go --
package main
var hook func()
type Runner interface{ Run() }
func start(r Runner, local func()) {
	go hook()
	go r.Run()
	go local()
}
func main() {}
`
	findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Home: []string{"main.hook", "main.Runner.Run"}})
	var kinds []Kind
	for _, f := range findings {
		kinds = append(kinds, f.Kind)
	}
	if err != nil || !slices.Equal(kinds, []Kind{Unused, Unused, Travels, Travels, Travels}) || findings[4].What != "local in main.start" {
		t.Errorf("got %v, %v", findings, err)
	}
}

func TestBuildFlags(t *testing.T) {
	const text = `-- main.go --
package main
func main() {}
-- tagged.go --
//go:build extra

package main
func extra() { go main() }
-- other.txt --
package main
func main() { go main() }
-- overlay.json --
{"Replace": {"main.go": "other.txt"}}
`
	for flag, want := range map[string]string{"-tags=extra": "tagged.go", "-overlay=overlay.json": "main.go"} {
		findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{BuildFlags: []string{flag}})
		if err != nil || len(findings) != 1 || findings[0].File != want {
			t.Errorf("%s: got %v, %v; want one finding in %s", flag, findings, err, want)
		}
	}
}

func TestFaultyPrograms(t *testing.T) {
	for _, c := range []struct{ source, pattern, want string }{
		{"func main() { go missing() }", ".", "main.go:2:18: undefined: missing"},
		{"func main() { go }", ".", "main.go:2:18: expected operand"},
		{`import _ "example/missing"`, ".", "main.go:2:8: package example/missing"},
		{"func main() {}", "./missing", "directory not found"},
		{"func main() {}", "example/missing/...", "no package outside the standard library matches"},
	} {
		archive := txtar.Parse([]byte("-- main.go --\npackage main\n" + c.source))
		if _, err := checkArchive(t, archive, Options{Packages: []string{c.pattern}}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s in %s: got %v; want %s", c.source, c.pattern, err, c.want)
		}
	}
}
