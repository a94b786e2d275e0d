// Package show formats the records of runs for a terminal. It has no state and does no I/O.
//
//	fmt.Println(show.Tree(rec, time.Now(), show.Paint))
//	for _, c := range show.Changes(before, rec) { fmt.Println(c) }
//
// # Guarantees
//
// A tree shows every step of a record once, below the last of its dependencies.
//
// # Files
//
//   - show.go: colours, and a run as a tree
//   - changes.go: the differences between two records of a run
//   - journal.go: the journal of a durable run as a timeline
//   - text.go: escaping and quoting of users' text
package show

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"charm.land/lipgloss/v2"
	"charm.land/lipgloss/v2/tree"

	"github.com/distgear/distgear/record"
)

// An Ink renders text in the colour of a state.
type Ink func(text string, state string) string

// Plain is the Ink that adds no colour.
func Plain(text, _ string) string { return text }

// Paint is the Ink for colour terminals. A writer that cannot show colours must be wrapped, as
// lipgloss.Fprint does.
func Paint(text, state string) string {
	s := lipgloss.NewStyle()
	switch state {
	case "ok", "alive", "✓":
		s = s.Foreground(lipgloss.Green)
	case "failed", "stuck", "lost", "✗":
		s = s.Foreground(lipgloss.Red)
	case "unknown", "retrying", "suspect", "rolling back", "undoing":
		s = s.Foreground(lipgloss.Yellow)
	case "undone", "rolled back", "marked undone":
		s = s.Foreground(lipgloss.Magenta)
	case "running", "joining":
		s = s.Foreground(lipgloss.Cyan)
	case "heading":
		s = s.Bold(true)
	default:
		s = s.Faint(true)
	}
	return s.Render(text)
}

// spinner holds the animation frames for a step in progress.
var spinner = [...]string{"⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"}

// Symbol returns the one-character symbol of a state. now selects the spinner's frame.
func Symbol(state string, now time.Time) string {
	switch state {
	case "ok":
		return "✓"
	case "failed", "stuck":
		return "✗"
	case "unknown":
		return "?"
	case "running", "retrying", "undoing", "rolling back", "cancelling":
		return spinner[int(now.UnixMilli()/100)%len(spinner)]
	case "undone", "rolled back", "marked undone":
		return "↺"
	case "waiting":
		return "·"
	}
	return "-"
}

// Tree formats a run as a tree, with the steps of its plans below it. The duration of a step in
// progress is measured up to now.
func Tree(rec record.Run, now time.Time, ink Ink) string {
	state, on := string(rec.State), ""
	if rec.Node != "" { // a waiting run has no node
		on = "  on " + string(rec.Node)
	}
	t := tree.Root(fmt.Sprintf("%s %s  %s%s%s", ink(Symbol(state, now), state), ink(rec.Event, "heading"), ink(state, state), on,
		formatElapsed(rec.Started, rec.Ended, now)))

	for i, p := range rec.Plans {
		into := t
		if len(rec.Plans) > 1 {
			into = tree.Root(planName(p, i))
			t.Child(into)
		}
		addSteps(into, p, now, ink)
	}

	t.EnumeratorStyle(lipgloss.NewStyle().PaddingRight(1)).IndenterStyle(lipgloss.NewStyle().PaddingRight(1))
	if rec.Error != "" && rec.State.Final() {
		return t.String() + "\n" + ink(Escape(rec.Error), "failed")
	}
	return t.String()
}

func planName(p record.Plan, i int) string {
	if p.Name == "" {
		return fmt.Sprintf("plan %d", i+1)
	}
	return "plan " + p.Name
}

const indent = 4 // cells per level of the tree

// addSteps adds the steps of p to a tree, each as a child of its last dependency.
func addSteps(into *tree.Tree, p record.Plan, now time.Time, ink Ink) {
	depth := make([]int, len(p.Steps))
	parent := make([]int, len(p.Steps))
	width, index := 0, map[string]int{}
	for i, s := range p.Steps {
		index[s.Name], parent[i] = i, -1
		if len(s.After) > 0 { // dependencies precede a step in p.Steps
			if at, ok := index[s.After[len(s.After)-1]]; ok {
				parent[i], depth[i] = at, depth[at]+1
			}
		}
		width = max(width, lipgloss.Width(s.Name)+indent*depth[i])
	}

	nodes := make([]*tree.Tree, len(p.Steps))
	for i, s := range p.Steps {
		nodes[i] = tree.Root(StepLine(s, width-indent*depth[i], now, ink))
	}
	for i := range slices.Backward(nodes) { // complete each child before adding it to its parent
		kids := []any{}
		for j := range nodes {
			if parent[j] == i {
				kids = append(kids, leafOrSubtree(nodes[j]))
			}
		}
		nodes[i].Child(kids...)
	}

	for i, n := range nodes {
		if parent[i] < 0 {
			into.Child(leafOrSubtree(n))
		}
	}
}

func leafOrSubtree(t *tree.Tree) any {
	if t.Children().Length() == 0 {
		return t.Value()
	}
	return t
}

// StepLine formats a step as one line: its name padded to width cells, then its state, node,
// duration and attempt.
func StepLine(s record.Step, width int, now time.Time, ink Ink) string {
	state := string(s.State)
	line := fmt.Sprintf("%s%s  %s %s", s.Name, strings.Repeat(" ", max(0, width-lipgloss.Width(s.Name))), ink(Symbol(state, now), state), ink(fmt.Sprintf("%-8s", state), state))
	node := string(s.Node)
	if node == "" {
		node = s.Target
	}
	line += fmt.Sprintf("  %-4s", node)
	line += fmt.Sprintf(" %6s", strings.TrimSpace(formatElapsed(s.Started, s.Ended, now)))

	if s.Attempt > 1 {
		line += "  " + ink(fmt.Sprintf("attempt %d", s.Attempt), "retrying")
	}
	if s.UndoAttempt > 1 {
		line += "  " + ink(fmt.Sprintf("undo attempt %d", s.UndoAttempt), "retrying")
	}
	if len(s.Progress) > 0 {
		line += "  " + ink("progress "+shortProgress(s.Progress), "dim")
	}
	if len(s.After) > 1 {
		line += "  " + ink("← "+strings.Join(s.After, ", "), "dim")
	}
	return strings.TrimRight(line, " ")
}

// shortProgress returns the beginning of a step's progress, as much as fits into its line.
func shortProgress(value []byte) string {
	const most = 60
	text := []rune(OneLine(string(value)))
	if len(text) > most {
		return string(text[:most]) + "…"
	}
	return string(text)
}

// formatElapsed formats the time between from and to. A zero to means now.
func formatElapsed(from, to, now time.Time) string {
	if from.IsZero() {
		return ""
	}
	if to.IsZero() {
		to = now
	}

	d := max(0, to.Sub(from))
	switch {
	case d < time.Millisecond:
		return "  <1 ms"
	case d < time.Second:
		return fmt.Sprintf("  %d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("  %.1f s", d.Seconds())
	}
	return "  " + d.Round(time.Second).String()
}
