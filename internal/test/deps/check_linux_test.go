package deps

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A checkedTree is a repository with our .ci/run, in which each step only records that it has run.
type checkedTree struct {
	t          *testing.T
	dir, cache string
	steps      []string // all, sorted
}

func newCheckedTree(t *testing.T) *checkedTree {
	c := &checkedTree{t: t, dir: t.TempDir(), cache: t.TempDir()}
	scripts := os.DirFS("../../../.ci")
	if err := os.CopyFS(filepath.Join(c.dir, ".ci"), scripts); err != nil {
		t.Fatal(err)
	}
	source, err := fs.ReadFile(scripts, "steps.sh")
	if err != nil {
		t.Fatal(err)
	}

	var standIns strings.Builder
	standIns.WriteString("chrt() { true; }\n") // at the lowest priority, steps would wait for all other tests

	// The command after false is reached only if a failing command does not end its step.
	for _, match := range regexp.MustCompile(`(?m)^step_(\w+)\(\)`).FindAllSubmatch(source, -1) {
		c.steps = append(c.steps, string(match[1]))
		standIns.WriteString(string(match[0]) + ` { echo "$step" >>"$cache/ran"; if [ "$step" = "$FAILING" ]; then false; fi; true; }` + "\n")
	}
	slices.Sort(c.steps)
	c.write(".ci/steps.sh", standIns.String())

	c.git("init", "-q")
	c.git("commit", "-q", "--allow-empty", "-m", "Begin")
	return c
}

func (c *checkedTree) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), name, args...)
	cmd.Dir = c.dir

	// A Git hook that runs the tests exports variables that lead to the user's repository.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "GIT_") })
	cmd.Env = append(cmd.Env, "GIT_CONFIG_GLOBAL=/dev/null", "DISTGEAR_CACHE="+c.cache)
	return cmd
}

func (c *checkedTree) git(args ...string) {
	c.t.Helper()
	if out, err := c.command("git", append([]string{"-c", "user.name=test", "-c", "user.email="}, args...)...).CombinedOutput(); err != nil {
		c.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}

func (c *checkedTree) write(name, content string) {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// check runs the check, in which one step or none fails. It returns the sorted steps that have run, and the output.
func (c *checkedTree) check(failing string, args ...string) (ran []string, output string) {
	c.t.Helper()
	record := filepath.Join(c.cache, "ran")
	if err := os.WriteFile(record, nil, 0o600); err != nil {
		c.t.Fatal(err)
	}

	cmd := c.command("bash", append([]string{".ci/run"}, args...)...)
	cmd.Env = append(cmd.Env, "FAILING="+failing)
	out, err := cmd.CombinedOutput()
	if (err != nil) != (failing != "") {
		c.t.Fatalf("with the failing step %q the check ends with %v:\n%s", failing, err, out)
	}

	names, err := os.ReadFile(record)
	if err != nil {
		c.t.Fatal(err)
	}
	return slices.Sorted(strings.FieldsSeq(string(names))), string(out)
}

func (c *checkedTree) expectAllSteps(when string, args ...string) {
	c.t.Helper()
	if ran, output := c.check("", args...); !slices.Equal(ran, c.steps) {
		c.t.Errorf("%s, the check runs %v, want %v:\n%s", when, ran, c.steps, output)
	}
}

// expectDue checks that a landing runs the steps of every landing and the due ones, gives at most one other step its
// turn, and names the rest as deferred. It returns the step that had its turn.
func (c *checkedTree) expectDue(when string, due ...string) (inTurn string) {
	c.t.Helper()
	ran, output := c.check("")
	needed := append(strings.Fields("format modules build lint runtime types weave test whole race"), due...)
	_, deferred, _ := strings.Cut(output, "DEFERRED")

	for _, step := range c.steps {
		switch hasRun := slices.Contains(ran, step); {
		case slices.Contains(needed, step):
			if !hasRun {
				c.t.Errorf("%s, the step %s does not run:\n%s", when, step, output)
			}
		case hasRun && inTurn == "":
			inTurn = step
		case hasRun:
			c.t.Errorf("%s, the steps %s and %s run, and neither is due:\n%s", when, inTurn, step, output)
		case !strings.Contains(deferred, " "+step):
			c.t.Errorf("%s, the step %s neither runs nor is named as deferred:\n%s", when, step, output)
		}
	}
	return inTurn
}

func TestCheck_ChoosesItsStepsByTheChange(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.expectAllSteps("on a new machine")

	c.write("README.md", "one")
	first := c.expectDue("after a change of a page")
	c.write("README.md", "two")
	if second := c.expectDue("after another change of a page"); first == "" || second == "" || first == second {
		t.Errorf("the deferred steps do not take turns: %q, then %q", first, second)
	}

	c.write("internal/ledger/statefile/file.go", "one")
	c.expectDue("after a change that two steps watch", "chaos", "bulk")
	c.expectAllSteps("when asked for all", "--full")

	c.write("go.mod", "module example")
	c.expectAllSteps("after a change of the dependencies")
}

func TestCheck_FailsWithAnyStep(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.check("")
	c.write("internal/ops/console/page.ts", "one")

	// The check starts these in three ways: among the due ones, in the background, and with the time that is left.
	// The console comes twice, since a step that has failed stays due.
	for _, step := range []string{"console", "console", "lint", "race"} {
		if _, output := c.check(step); !regexp.MustCompile(`FAILED after \d+ s: ` + step + `;`).MatchString(output) {
			t.Errorf("the verdict does not name the step %s:\n%s", step, output)
		}
	}
}

// A step whose files have moved would never be due again.
func TestCheck_WatchesFilesThatExist(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("../../../.ci/run")
	if err != nil {
		t.Fatal(err)
	}

	rows := regexp.MustCompile(`(?m)^\t\[(\w+)\]='(.*)'$`).FindAllStringSubmatch(string(script), -1)
	if len(rows) == 0 {
		t.Fatal(".ci/run has no table of watched files")
	}
	for _, row := range rows {
		for pattern := range strings.FieldsSeq(row[2]) {
			// For Git, a leading star also stands for folders, so no move can escape such a pattern.
			if found, _ := filepath.Glob("../../../" + pattern); len(found) == 0 && pattern[0] != '*' {
				t.Errorf("the step %s watches %s, which matches no file", row[1], pattern)
			}
		}
	}
}
