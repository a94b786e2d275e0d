package command

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/charmbracelet/x/term"

	"github.com/distgear/distgear/internal/ops/cli/show"
)

// PrintResult writes text to standard output, ending in exactly one newline.
func (e *Env) PrintResult(text string) error {
	if _, err := fmt.Fprintln(e.Out, escapeC1(strings.TrimRight(text, "\n"))); err != nil {
		return Errorf(Failed, "writing the result: %w", err)
	}
	return nil
}

// PrintNote writes a line to standard error. It ignores write errors, which cannot be reported.
func (e *Env) PrintNote(format string, args ...any) {
	_, _ = fmt.Fprintln(e.Errs, show.Escape(fmt.Sprintf(format, args...)))
}

// PrintTable prints rows in aligned columns.
func (e *Env) PrintTable(rows [][]string) error {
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
	return e.PrintResult(strings.Join(lines, "\n"))
}

// Ink returns the ink for standard output: colours, or none.
func (e *Env) Ink() show.Ink {
	if e.UseColour() {
		return show.Paint
	}
	return show.Plain
}

// UseColour reports whether to colour the output. By default it does so on a capable terminal. A
// non-empty NO_COLOR turns colours off. CLICOLOR_FORCE, unless empty or 0, turns them on even in
// a pipe.
func (e *Env) UseColour() bool {
	force := os.Getenv("CLICOLOR_FORCE")
	switch {
	case os.Getenv("NO_COLOR") != "":
		return false
	case force != "" && force != "0":
		return true
	}
	return os.Getenv("CLICOLOR") != "0" && !IsDumbTerminal() && IsTerminal(e.Out)
}

// IsDumbTerminal reports whether TERM names a terminal that cannot move its cursor.
func IsDumbTerminal() bool {
	t := os.Getenv("TERM")
	return t == "dumb" || t == "" && runtime.GOOS != "windows"
}

// IsTerminal reports whether v is a terminal.
func IsTerminal(v any) bool {
	f, ok := v.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}

// escapeC1 escapes DEL and the C1 control characters, which JSON may contain unescaped. The
// escapes do not change the value of a JSON string. ESC is kept: users' text has been escaped
// already, so any colour sequence is the command's own.
func escapeC1(text string) string {
	var b strings.Builder
	last := 0
	for i, r := range text {
		if r >= 0x7f && r <= 0x9f {
			fmt.Fprintf(&b, `%s\u%04x`, text[last:i], r)
			last = i + utf8.RuneLen(r)
		}
	}

	if last == 0 {
		return text
	}
	return b.String() + text[last:]
}
