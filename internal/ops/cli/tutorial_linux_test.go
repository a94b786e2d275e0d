package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestProgramsTutorial: commands of docs/start/program.md print what the page shows.
//
// The page also shows that the goroutines of the first version wait for a lock. That verdict comes from
// measured times, which a stalled machine changes, so it is not checked here.
func TestProgramsTutorial(t *testing.T) {
	testkit.Long(t, "it builds and runs the tutorial's program")
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	page, err := os.ReadFile(filepath.Join(root, "docs", "start", "program.md"))
	if err != nil {
		t.Fatal(err)
	}

	for version, commands := range map[string][]string{
		"locking": {"distgear check .", "go run ."},
		"mended":  {"go run .", "distgear run -n 2 -explain ."},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(filepath.Join(root, "examples", "unchanged", "collatz", version))); err != nil {
			t.Fatal(err)
		}
		runIn(t, dir, "go mod init collatz")

		for _, command := range commands {
			output := measured.ReplaceAllString(runIn(t, dir, command), "")
			if !strings.Contains(measured.ReplaceAllString(string(page), ""), "$ "+command+"\n"+output+"```") {
				t.Errorf("%s: the page does not show what %q prints:\n%s", version, command, output)
			}
		}
	}
}

// measured matches the rows of an explanation, whose figures differ from run to run.
var measured = regexp.MustCompile(`distgear:   .*\n`)

// preparing matches the line that only the first command on a machine prints.
var preparing = regexp.MustCompile(`distgear: preparing .*\n`)

// runIn runs a command, and returns what it has printed on both streams.
func runIn(t *testing.T, dir, command string) string {
	t.Helper()
	words := strings.Fields(command)
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return preparing.ReplaceAllString(string(output), "")
}
