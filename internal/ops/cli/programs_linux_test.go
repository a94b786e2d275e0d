package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestPrograms runs the scripts for run, build, test and check. Those that need a woven toolchain, which
// takes minutes to prepare, are part of the whole length.
func TestPrograms(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob(filepath.Join("testdata", "programs", testkit.Sized("plain", "*")+".txtar"))
	if err != nil {
		t.Fatal(err)
	}
	scripts = append(scripts, filepath.Join("testdata", "check", "check.txtar"), filepath.Join("testdata", "check", "check_copies.txtar"),
		filepath.Join("testdata", "check", "init.txtar"), filepath.Join("testdata", "check", "mac.txtar"))
	gateway, hub := serve(t)

	testscript.Run(t, testscript.Params{
		Files: scripts,
		Setup: func(e *testscript.Env) error {
			for _, name := range []string{"HOME", "XDG_CACHE_HOME", "DISTGEAR_CACHE", "GOFLAGS"} {
				e.Setenv(name, os.Getenv(name))
			}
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
