package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/tools/go/analysis/unitchecker"

	"github.com/distgear/distgear/internal/program/determinism"
)

// isCalledByVet reports whether the arguments are those that go vet passes to its -vettool: a question about
// the tool, or flags and the file that describes one package.
func isCalledByVet(args []string) bool {
	if len(args) == 1 && (args[0] == "-V=full" || args[0] == "-flags") {
		return true
	}
	if len(args) == 0 || !strings.HasSuffix(args[len(args)-1], "vet.cfg") {
		return false
	}

	// A command of ours may take such a file too, but has its name before it.
	commands := newRoot(&app{}).Commands()
	return !slices.ContainsFunc(commands, func(c *cobra.Command) bool { return slices.Contains(args, c.Name()) })
}

// serveVet answers go vet, and ends the process.
func serveVet() { unitchecker.Main(determinism.Analyzer) }
