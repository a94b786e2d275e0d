package build

import (
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/roots"
)

func TestWithRoots_PluginsCannotBeOpened(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"go.mod":  "module m\ngo 1.16\n",
		"main.go": "package main\nimport \"plugin\"\nfunc main() { _, err := plugin.Open(\"x.so\"); println(err.Error()) }",
	})
	b, err := New(t.Context(), Config{Dir: dir, Stdout: t.Output(), Stderr: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	marking, err := b.withRoots(t.Context(), []string{"."}, roots.Names{})
	if err != nil {
		t.Fatal(err)
	}
	output, err := b.command(t.Context(), Plain, slices.Concat([]string{"run"}, marking.config.Flags, []string{"."})...).CombinedOutput()
	if err != nil || !strings.Contains(string(output), "a copy cannot load plugins") {
		t.Errorf("%v\n%s", err, output)
	}
}
