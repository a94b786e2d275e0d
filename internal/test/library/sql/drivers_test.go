package sql

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestDrivers runs the tests of package outbox, with SQLite.
func TestDrivers(t *testing.T) {
	testkit.Long(t, "it downloads and compiles SQLite and the PostgreSQL drivers")
	t.Parallel()
	goInDrivers := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", append([]string{"-C", "drivers"}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}

	// Go repeats a test that has passed only if a folder or a variable that the test itself has read changes.
	t.Logf("DISTGEAR_TESTS=%s DISTGEAR_SEED=%s", os.Getenv("DISTGEAR_TESTS"), os.Getenv("DISTGEAR_SEED"))
	const ownFolders = `{{if and .Module (or .Module.Main .Module.Replace)}}folder {{.Dir}}{{end}}`
	for line := range strings.Lines(goInDrivers("list", "-deps", "-test", "-f", ownFolders, ".")) {
		if folder, ok := strings.CutPrefix(strings.TrimSpace(line), "folder "); ok {
			if _, err := os.ReadDir(folder); err != nil {
				t.Fatal(err)
			}
		}
	}

	goInDrivers("test", "-count=1", "-vet=off", ".")
}
