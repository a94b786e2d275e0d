package testkit

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// Long skips a test or subtest in a plain `go test`, and logs the reason and the command that runs
// it. It is for what takes seconds and cannot be made smaller with [Sized].
//
// The test runs at whole length, and also if the flag -run selects it. To select a subtest, the
// pattern needs a slash.
func Long(t testing.TB, reason string) {
	t.Helper()
	if Whole() || isSelected(t.Name(), flag.Lookup("test.run").Value.String()) {
		return
	}
	t.Skipf("long test: %s; run it with: DISTGEAR_TESTS=whole %s", reason, Command(t))
}

// isSelected reports whether a running test was chosen by the pattern of -run, and not only through its parent.
func isSelected(name, pattern string) bool {
	if strings.Contains(name, "/") {
		return strings.Contains(pattern, "/")
	}
	return pattern != ""
}

// InStep skips a test unless it runs in the named step of .ci/run, which installs what the test needs.
func InStep(t testing.TB, step, reason string) {
	t.Helper()
	if os.Getenv("DISTGEAR_STEP") != step {
		t.Skipf("%s; run it with: make check STEPS=%s", reason, step)
	}
}

// Command returns the shell command that runs only this test from the root of the repository.
func Command(t testing.TB) string {
	dir := "."
	if info, ok := debug.ReadBuildInfo(); ok {
		dir += strings.TrimSuffix(strings.TrimPrefix(info.Path, "github.com/distgear/distgear"), ".test")
	}

	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	quoted := "'" + strings.ReplaceAll(pattern, "'", `'\''`) + "'"

	// Unlike a package argument, -C also reaches the tests of a nested module.
	return fmt.Sprintf("go test -C %s -run %s", dir, quoted)
}
