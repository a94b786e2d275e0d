package cli

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/charmbracelet/x/term"

	"github.com/distgear/distgear/internal/cli/show"
)

// printResult writes text to standard output, ending in exactly one newline.
func (a *app) printResult(text string) error {
	if _, err := fmt.Fprintln(a.out, escapeC1(strings.TrimRight(text, "\n"))); err != nil {
		return exitErrorf(Failed, "writing the result: %w", err)
	}
	return nil
}

// printNote writes a line to standard error. It ignores write errors, which cannot be reported.
func (a *app) printNote(format string, args ...any) {
	_, _ = fmt.Fprintln(a.errs, show.Escape(fmt.Sprintf(format, args...)))
}

// printTable prints rows in aligned columns.
func (a *app) printTable(rows [][]string) error {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 8, 2, ' ', 0)
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, cell := range r {
			cells[i] = show.OneLine(cell) // a newline or tab in a name must not begin another row or column
		}
		_, _ = fmt.Fprintln(w, strings.Join(cells, "\t")) // writing to memory cannot fail
	}
	_ = w.Flush()

	lines := strings.Split(strings.TrimRight(b.String(), "\n"), "\n")
	for i, l := range lines {
		lines[i] = strings.TrimRight(l, " ")
	}
	return a.printResult(strings.Join(lines, "\n"))
}

// formatAge formats the time since t in a single unit, such as "5m".
func formatAge(t time.Time) string {
	if t.IsZero() {
		return "-"
	}

	d := time.Since(t)
	switch {
	case d < time.Second:
		return "now"
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

func (a *app) ink() show.Ink {
	if a.useColour() {
		return show.Paint
	}
	return show.Plain
}

// useColour reports whether to colour the output. By default it does so on a capable terminal. A
// non-empty NO_COLOR turns colours off. CLICOLOR_FORCE, unless empty or 0, turns them on even in
// a pipe.
func (a *app) useColour() bool {
	force := os.Getenv("CLICOLOR_FORCE")
	switch {
	case os.Getenv("NO_COLOR") != "":
		return false
	case force != "" && force != "0":
		return true
	}
	return os.Getenv("CLICOLOR") != "0" && !isDumbTerminal() && isTerminal(a.out)
}

func isDumbTerminal() bool {
	t := os.Getenv("TERM")
	return t == "dumb" || t == "" && runtime.GOOS != "windows"
}

// isTerminal reports whether v is a terminal.
func isTerminal(v any) bool {
	f, ok := v.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}
