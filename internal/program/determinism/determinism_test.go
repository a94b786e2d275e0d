package determinism_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/check"
)

// A check reads its imports from source, and so makes much garbage. The tests collect that less often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

const root = "../../.."

// findingsIn checks packages as `distgear check` does, and returns the findings in durable handlers.
func findingsIn(t *testing.T, flags, packages []string) []check.Finding {
	t.Helper()
	report, err := check.RunAll(t.Context(), check.Options{
		Go:         func(ctx context.Context, args ...string) *exec.Cmd { return exec.CommandContext(ctx, "go", args...) },
		BuildFlags: flags, Packages: packages,
	})
	if err != nil {
		t.Fatal(err)
	}
	return report.Findings
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	for i := range paths {
		if paths[i], err = filepath.Abs(paths[i]); err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestRules compares the findings in testdata with its comments "want CODE: part of the text; CODE: …".
func TestRules(t *testing.T) {
	comment := regexp.MustCompile(`/[/*] want (.*?)( \*/.*)?$`)
	wanted := map[string][]string{}
	for _, path := range glob(t, "testdata/*/*.go") {
		for i, line := range strings.Split(read(t, path), "\n") {
			if m := comment.FindStringSubmatch(line); m != nil {
				wanted[fmt.Sprintf("%s:%d", filepath.Base(path), i+1)] = strings.Split(m[1], "; ")
			}
		}
	}

	for _, f := range findingsIn(t, nil, glob(t, "testdata/*")) {
		place := fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		i := slices.IndexFunc(wanted[place], func(want string) bool {
			code, text, _ := strings.Cut(want, ": ")
			return f.Code == code && strings.Contains(f.What+f.Do, text)
		})
		if i < 0 || f.Do == "" {
			t.Errorf("%s: unexpected: %s: %s", place, f.What, f.Do)
			continue
		}
		wanted[place] = slices.Delete(wanted[place], i, i+1)
	}
	for place, missing := range wanted {
		for _, want := range missing {
			t.Errorf("%s: missing %s", place, want)
		}
	}
}

// TestExamplesAndManual: the examples have no finding, nor has the code that the manual shows. The manual
// also takes code from test suites, whose other handlers are wrong on purpose.
func TestExamplesAndManual(t *testing.T) {
	const handlerParam = "*distgear.Run"

	var packages []string
	for _, path := range glob(t, root+"/examples/*/*.go") {
		if strings.Contains(read(t, path), handlerParam) {
			packages = append(packages, filepath.Dir(path))
		}
	}

	shown := map[string]string{} // by file
	excerpt := regexp.MustCompile("(?s)<!-- (\\S+\\.go) -->\n```go\n(.*?)\n```")
	for _, page := range append(glob(t, root+"/docs/*/*.md"), glob(t, root+"/README.md")...) {
		for _, m := range excerpt.FindAllStringSubmatch(read(t, page), -1) {
			path := glob(t, filepath.Join(root, m[1]))[0]
			if strings.Contains(m[2], handlerParam) || strings.Contains(m[2], "(ctx, r, ") {
				shown[path] += m[2] + "\n"
				packages = append(packages, filepath.Dir(path))
			}
		}
	}
	slices.Sort(packages)
	if packages = slices.Compact(packages); len(packages) < 8 || len(shown) < 5 {
		t.Fatalf("only %d packages and %d files with excerpts were found: does the test still fit the tree?", len(packages), len(shown))
	}

	examples := glob(t, root+"/examples")[0]
	for _, f := range findingsIn(t, []string{"-test"}, packages) {
		line := strings.TrimSpace(strings.Split(read(t, f.File), "\n")[f.Line-1])
		if strings.HasPrefix(f.File, examples) || strings.Contains(shown[f.File], line) {
			t.Errorf("%s:%d: %s", f.File, f.Line, f.What)
		}
	}
}
