package history

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

func (op Op[In, Out]) describe() string {
	if op.Unknown {
		return fmt.Sprintf("%+v → ?", op.In)
	}
	return fmt.Sprintf("%+v → %+v", op.In, op.Out)
}

// writeReport saves the history as HTML and text, and returns a message with the path and an
// excerpt. With a nil info, the history is drawn as it was recorded.
func (c checker[S, In, Out]) writeReport(t testing.TB, info *porcupine.LinearizationInfo) string {
	var dir string
	if f := flag.Lookup("test.artifacts"); f != nil && f.Value.String() == "true" {
		dir = t.ArtifactDir()
	} else {
		var err error
		if dir, err = os.MkdirTemp("", "history-"); err != nil { //nolint:usetesting // it must outlive the test
			return err.Error()
		}
	}

	model, fits := c.model(), map[int]bool{}
	if info == nil {
		c.m.Step = nil // everything fits, so that it can be drawn
		model = c.model()
		_, all := porcupine.CheckOperationsVerbose(model, c.operations(), checkTimeout)
		info = &all
	}

	// An operation fits if it is in the longest linearization of its part.
	for _, part := range info.PartialLinearizationsOperations() {
		var longest []porcupine.Operation
		for _, some := range part {
			if len(some) > len(longest) {
				longest = some
			}
		}
		for _, o := range longest {
			fits[o.Input.(int)] = true
		}
	}

	var text strings.Builder
	first := -1
	for i, op := range c.ops {
		mark, end := ' ', "…"
		if !fits[i] {
			mark = '!'
			if first < 0 {
				first = i
			}
		}
		if !op.Unknown {
			end = fmt.Sprint(op.Return.Microseconds())
		}
		fmt.Fprintf(&text, "%c client %d, %d to %s µs: %s\n", mark, op.Client, op.Call.Microseconds(), end, op.describe())
	}

	page := filepath.Join(dir, "history.html")
	err := errors.Join(porcupine.VisualizePath(model, *info, page), os.WriteFile(filepath.Join(dir, "history.txt"), []byte(text.String()), 0o600))
	if err != nil {
		return err.Error()
	}

	// The cause is usually within this many lines of the first operation that does not fit.
	const around = 12
	lines := strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
	from := max(0, first-around)
	return fmt.Sprintf("history: %s\nof it, where the first (!) does not fit:\n%s", page, strings.Join(lines[from:min(len(lines), max(0, first)+around)], "\n"))
}
