package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestPrograms runs the scripts for run, build, test, check and init.
func TestPrograms(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob("testdata/check/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	runProgramScripts(t, append(scripts, plainScript))
}

// plainScript is the one script in its directory that builds no woven program.
const plainScript = "testdata/programs/plain.txtar"

func TestPrograms_Woven(t *testing.T) {
	testkit.Long(t, "its scripts build dozens of programs")
	t.Parallel()
	scripts, err := filepath.Glob("testdata/programs/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	runProgramScripts(t, slices.DeleteFunc(scripts, func(script string) bool { return script == plainScript }))
}

func runProgramScripts(t *testing.T, scripts []string) {
	testscript.Run(t, testscript.Params{
		Files: scripts,
		Setup: func(e *testscript.Env) error {
			for _, name := range []string{"HOME", "XDG_CACHE_HOME", "DISTGEAR_CACHE", "GOFLAGS"} {
				e.Setenv(name, os.Getenv(name))
			}

			// A hub limits the time that it spends on queries. If the scripts shared one, their
			// queries would crowd each other out on a busy machine.
			gateway, hub := serve(e.T().(testing.TB))
			e.Setenv("HUB", hub)
			e.Setenv("DISTGEAR_GATEWAY", gateway)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"status": expectStatus},
	})
}

// expectStatus is the script command "status CODE COMMAND ARGS…": the command, as a process of its own, exits with this code.
func expectStatus(ts *testscript.TestScript, _ bool, args []string) {
	code := 0
	err := ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code, err = exit.ExitCode(), nil
	}
	if err != nil || strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, not %s: %v", code, args[0], err)
	}
}
