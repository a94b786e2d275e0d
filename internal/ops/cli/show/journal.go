package show

import (
	"fmt"
	"strings"
	"time"

	"charm.land/lipgloss/v2"

	"github.com/distgear/distgear/record"
)

// Timeline formats the journal of a durable run, one line per entry.
func Timeline(entries []record.Entry, ink Ink) string {
	width := 0
	for i := range entries {
		width = max(width, lipgloss.Width(entries[i].Step))
	}

	var lines []string
	for i := range entries {
		lines = append(lines, EntryLine(&entries[i], entries[0].At, width, ink))
	}
	return strings.Join(lines, "\n")
}

// EntryLine formats an entry as one line, with its time relative to since. The step's name is
// padded to width cells.
func EntryLine(e *record.Entry, since time.Time, width int, ink Ink) string {
	line := ink(fmt.Sprintf("%10s", formatOffset(e.At.Sub(since))), "dim") + "  "
	if e.Step == "" {
		return strings.TrimRight(line+describeRunEntry(e, ink), " ")
	}

	name := e.Step
	if e.Undo {
		name = ink("↺ ", "undone") + name
	} else {
		name = "  " + name
	}
	return strings.TrimRight(line+"  "+name+strings.Repeat(" ", max(0, width-lipgloss.Width(e.Step)))+"  "+describeStepEntry(e, ink), " ")
}

func formatOffset(d time.Duration) string {
	switch d = max(0, d); {
	case d < time.Minute:
		return fmt.Sprintf("%.3f s", d.Seconds())
	case d < 48*time.Hour:
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%.1f days", d.Hours()/24)
}

// describeRunEntry describes an entry that concerns the run or a plan rather than a step.
func describeRunEntry(e *record.Entry, ink Ink) string {
	withText := func(text string) string {
		if e.Text == "" {
			return text
		}
		return text + ": " + OneLine(e.Text)
	}

	node := string(e.Node)
	if node == "" {
		node = "a node that is gone"
	}
	if e.Epoch > 0 {
		node = fmt.Sprintf("%s, epoch %d", node, e.Epoch)
	}

	switch e.What {
	case record.Owned:
		return "owned by " + node
	case record.OwnerGone:
		return ink(withText("no longer owned by "+node+" after "+strings.TrimSpace(formatElapsed(e.Began, e.At, e.At))), "retrying")
	case record.Planned:
		return ink("plan "+e.Plan, "heading")
	case record.PlanCancel:
		return withText("plan " + e.Plan + " cancelled")
	case record.Unwound:
		return "plan " + e.Plan + " is to be undone"
	case record.Adopted:
		return "plan " + e.Plan + " continues in a different shape: an operator adopted it"
	case record.Valued:
		switch signal, isSignal := strings.CutPrefix(e.Name, "gave up on signal "); {
		case isSignal:
			return withText("stopped waiting for the signal " + OneLine(signal))
		case strings.HasPrefix(e.Name, "gave up on raise "):
			return "stopped waiting for a raise"
		case e.Name == "had failed":
			return withText("failed before the retry")
		}
		return "took " + e.Name
	case record.Signalled:
		return withText("took the signal " + e.Name)
	case record.Replied:
		return "replied to the signal " + OneLine(e.Name)
	case record.Untaken:
		return ink(withText("did not take the signal "+OneLine(e.Name)), "retrying")
	case record.Slept:
		return "sleeps until " + e.Until.Local().Format(time.DateTime)
	case record.Finished:
		text := "finished " + ink(Symbol(e.Outcome, e.At)+" "+e.Outcome, e.Outcome)
		if e.Node != "" {
			text += "  by " + node
		}
		return withText(text)
	case record.SetAside:
		return ink(withText("parked"), "stuck")
	case record.Operated:
		text := "operator: " + e.Name
		if e.Text != "" {
			text += " " + OneLine(e.Text)
		}
		if e.By != "" {
			text += "  by " + e.By
		}
		if e.Node != "" {
			text += "  at " + node
		}
		return text
	}
	return withText(strings.Join(strings.Fields(string(e.What)+" "+e.Plan+" "+e.Name), " "))
}

func describeStepEntry(e *record.Entry, ink Ink) string {
	var b strings.Builder
	switch e.What {
	case record.Sent:
		b.WriteString("→ " + string(e.Node))
	case record.Reported, record.NotSent:
		state := e.Outcome
		if strings.HasPrefix(state, "failed") {
			state = "failed"
		}
		b.WriteString(ink(Symbol(state, e.At)+" "+e.Outcome, state))
		if e.Node != "" {
			b.WriteString("  " + string(e.Node))
		}
		b.WriteString(formatElapsed(e.Began, e.At, e.At))
	case record.Resolved:
		b.WriteString("an operator decided: " + string(e.How))
	case record.BeginStuck:
		b.WriteString(ink("stuck: retried with backoff unless the failure is permanent; an operator may decide", "stuck"))
	case record.Omitted:
		return ink("omitted: "+OneLine(e.Text), "dim")
	default:
		b.WriteString(string(e.What))
	}

	if e.Attempt > 1 {
		b.WriteString("  " + ink(fmt.Sprintf("attempt %d", e.Attempt), "retrying"))
	}
	if e.Text != "" {
		b.WriteString("  (" + OneLine(e.Text) + ")")
	}
	return b.String()
}
