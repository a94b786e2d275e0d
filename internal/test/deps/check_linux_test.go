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
	env        []string // added to that of each command
}

const standInFunctions = `
chrt() { true; } # at the lowest priority, steps would wait for all other tests

stand_in() {
	echo "$step" >>"$cache/ran"
	if [ "$step" = "$FAILING" ]; then false; fi # what follows hides this failure unless it ends the step
	if [ "$step" = "${INCOMPLETE:-}" ]; then not_checked "a part" "a tool is missing"; fi
	if [ "$step" = race ] && [ -v AFFECTED ]; then limit=0 && race_affected; fi
	if [[ " ${SLOW:-} " == *" $step "* ]]; then mkdir "$cache/slow"; sleep 1; rmdir "$cache/slow"; fi # fails beside another slow step
}

imported_by() { echo "${@: -1}"; }
race_candidates() { printf 'example/%s\n' {a..j} "${core#./}"; }
affected() { for name in $AFFECTED; do echo "example/$name"; done; }
race_plain() { echo "raced: [${*#example/}]"; }
`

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

	// The stand-ins replace the functions of the same names.
	var standIns strings.Builder
	standIns.Write(source)
	standIns.WriteString(standInFunctions)

	for _, match := range regexp.MustCompile(`(?m)^step_(\w+)\(\)`).FindAllSubmatch(source, -1) {
		c.steps = append(c.steps, string(match[1]))
		standIns.WriteString(string(match[0]) + " { stand_in; }\n")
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
	cmd.Env = append(cmd.Env, c.env...)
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
	c.write("gateway/openapi.json", "one")

	// The check starts these in three ways: among the due ones, in the background, and with the time that is left.
	// The console comes twice, since a step that has failed stays due.
	for _, step := range []string{"console", "console", "lint", "race"} {
		if _, output := c.check(step); !regexp.MustCompile(`FAILED after \d+ s: ` + step + `;`).MatchString(output) {
			t.Errorf("the verdict does not name the step %s:\n%s", step, output)
		}
	}
}

// The steps fail at the start, in the background, and at either end of the lanes.
func TestCheck_FullContinuesAfterAFailure(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	for _, step := range []string{"test", "lint", "postgres", "bench"} {
		ran, output := c.check(step, "--full")
		if !strings.Contains(output, " s: "+step+";") {
			t.Errorf("the verdict does not name the step %s:\n%s", step, output)
		}
		if !slices.Equal(ran, c.steps) {
			t.Errorf("after a failure of %s, the check has run %v, want %v", step, ran, c.steps)
		}
	}
}

// With empty caches, each of these steps compiles for longer than its timeout if it shares the processors with the other.
func TestCheck_FullCompilesOneToolchainAtATime(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.env = []string{"SLOW=ship cross"}
	c.expectAllSteps("if two steps are slow", "--full")
}

// A landing that is past its cutoff names the due steps that it has not run, and the next landing runs them.
// The steps darwin and vuln run in the background from the start.
func TestCheck_EndsInTimeOnANewMachine(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.env = []string{"DISTGEAR_CUTOFF=0"}
	if inTurn := c.expectDue("without time", "darwin", "vuln"); inTurn != "" {
		t.Errorf("the step %s has run after the cutoff", inTurn)
	}

	c.env = nil
	ran, output := c.check("")
	for _, step := range c.steps {
		if step != "darwin" && step != "vuln" && !slices.Contains(ran, step) {
			t.Errorf("with time, the step %s does not run:\n%s", step, output)
		}
	}
}

func TestCheck_RepeatsAnIncompleteStep(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.env = []string{"INCOMPLETE=machines"}
	if _, output := c.check(""); !strings.Contains(output, "NOT CHECKED: a part") {
		t.Errorf("the verdict does not name the missing part:\n%s", output)
	}

	c.env = nil
	for _, want := range []string{"due: machines\n", "due: no slower step\n"} {
		if _, output := c.check(""); !strings.Contains(output, want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}

// The landings of this test have no time left, so each runs only the changed packages and one batch.
func TestCheck_CatchesUpOnDeferredPackages(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	c.write("go.mod", "module example")
	c.check("", "race")

	const core = "internal/test/library/core"
	for _, landing := range []struct{ changed, affected, want string }{
		{"a/a.go", "a b c d e f g h i j", "a b c d e"},
		{"node.go", "b " + core, core + " f g h i"},
		{"README.md", "", "j b"},
		{"LICENSE", "", ""},
	} {
		c.write(landing.changed, "changed")
		c.env = []string{"AFFECTED=" + landing.affected}
		if _, output := c.check("", "race"); !strings.Contains(output, "raced: ["+landing.want+"]") {
			t.Errorf("after a change of %s, -race must run for %q:\n%s", landing.changed, landing.want, output)
		}
	}
}

func TestCheck_FollowsImports(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", "source .ci/due.sh && files_of commands")
	cmd.Dir, cmd.Stderr = root, t.Output()
	output, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}

	files := strings.Fields(string(output))
	for dir, want := range map[string]bool{
		"./internal/program/trial": true, "./internal/program/bypass": true, "./internal/program/launch": true,
		"./internal/woven": true, ".": false, "./outbox": false,
	} {
		if got := slices.Contains(files, dir); got != want {
			t.Errorf("a change in %s makes the step commands due: %v, want %v", dir, got, want)
		}
	}
}

func TestSoak_ContinuesAfterAFailure(t *testing.T) {
	t.Parallel()
	c := newCheckedTree(t)
	const script = `go() { echo "go $*"; [[ $* != *./space* ]]; } && export -f go && SOAK=0s bash .ci/soak spaces blackboard`
	output, err := c.command("bash", "-c", script).CombinedOutput()
	if err == nil {
		t.Error("the soak passes although a step has failed")
	}
	for _, want := range []string{"./blackboard", `make soak STEPS="spaces"`} {
		if !strings.Contains(string(output), want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}

// A step whose files have moved would never be due again.
func TestCheck_WatchesFilesThatExist(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("../../../.ci/due.sh")
	if err != nil {
		t.Fatal(err)
	}

	rows := regexp.MustCompile(`(?m)^\t\[(\w+)\]='(.*)'$`).FindAllStringSubmatch(string(script), -1)
	if len(rows) == 0 {
		t.Fatal(".ci/due.sh has no table of watched files")
	}
	for _, row := range rows {
		for pattern := range strings.FieldsSeq(row[2]) {
			// For Git, a leading star also stands for folders, so no move can escape such a pattern.
			if found, _ := filepath.Glob("../../../" + strings.TrimSuffix(pattern, "/...")); len(found) == 0 && pattern[0] != '*' {
				t.Errorf("the step %s watches %s, which matches no file", row[1], pattern)
			}
		}
	}
}
