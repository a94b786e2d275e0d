//go:build linux && amd64

package drivers

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// Workers under `distgear run` use main's database from members, three of which die amid their statements. PostgreSQL
// gets each statement once, and no transaction is left open.
func TestWovenPool(t *testing.T) {
	testkit.InStep(t, "postgres", "it needs PostgreSQL")
	const want = "36 rows, 36 jobs, 36 attempts, total 14581800\n0 connections in use; kills: true true true\n"

	command := filepath.Join(t.TempDir(), "distgear")
	if output, err := exec.CommandContext(t.Context(), "go", "build", "-C", "../../../../..", "-o", command, "./cmd/distgear").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}

	for _, name := range []string{pq, pgxSQL} {
		t.Run(name, func(t *testing.T) {
			schema := "test_" + strings.ToLower(rand.Text())
			d, err := connect(name, os.Getenv("TEST_POSTGRES")+"&search_path="+schema)
			check(t, err)
			t.Cleanup(d.close)
			d.exec(t, "CREATE SCHEMA "+schema)

			var stderr strings.Builder
			run := exec.CommandContext(t.Context(), command, "run", "-n", "5", "-spread", "main.worker", "-explain", "./testdata/pool", name, d.address)
			run.Stderr = &stderr
			if output, err := run.Output(); err != nil || string(output) != want {
				t.Errorf("the program ends with %v and prints\n%swant\n%s\n%s", err, output, want, &stderr)
			}
		})
	}
}
