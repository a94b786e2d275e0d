package main

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The real go vet is read, so that a new form of its output cannot pass for a clean result.
func TestVet_ReportsOnlyOurFiles(t *testing.T) {
	l := linter{scratch: t.TempDir()}
	for name, text := range map[string]string{
		"go.mod":            "module example\ngo 1.26\n",
		"src/p/theirs.go":   "package p\nfunc F(n int) { n = n }\n",
		"src/p/distgear.go": "package p\nfunc G(n int) { n = n }\n",
	} {
		must(t, writeFile(filepath.Join(l.scratch, name), []byte(text), 0o600))
	}

	cmd := exec.Command("go", "vet")
	cmd.Env = cmd.Environ()
	found, err := l.vet(cmd, "./src/p")
	must(t, err)

	lines := inOurFiles(found, map[string]string{"p/distgear.go": "_src/p/distgear.go"}, "/elsewhere", filepath.Join(l.scratch, "src"))
	if len(found) != 2 || len(lines) != 1 || !strings.HasPrefix(lines[0], "_src/p/distgear.go:2:17: self-assignment") {
		t.Errorf("of %v it reports %q", found, lines)
	}
}

func TestParseVet_FailsWithAnAnalyzer(t *testing.T) {
	if _, err := parseVet([]byte(`{"p": {"asmdecl": {"error": "no such file"}}}`)); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("got %v, want the analyzer's error", err)
	}
}

func TestParseGolangci(t *testing.T) {
	report := `{"Issues": [{"FromLinter": "unused", "Text": "func f is unused", "Pos": {"Filename": "/src/p/a.go", "Line": 3, "Column": 6}}]}`
	found, err := parseGolangci([]byte(report))
	if want := []finding{{"/src/p/a.go:3:6", "func f is unused", "unused"}}; err != nil || !slices.Equal(found, want) {
		t.Errorf("got %v, %v; want %v", found, err, want)
	}

	// Neither of these says that the source was checked.
	for _, report := range []string{"", strings.Replace(report, `"unused"`, `"typecheck"`, 1)} {
		if _, err := parseGolangci([]byte(report)); err == nil {
			t.Errorf("no error for %q", report)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
