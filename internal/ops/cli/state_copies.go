package cli

// This file prints the copies of a state, and the locks that they hold long.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

func (a *app) stateCopiesCmd() *cobra.Command {
	var ended bool
	c := &cobra.Command{
		Use: "copies NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var state status.StateCopies
			raw, err := a.callAboutState(c, "GET", args[0], "/copies", nil)
			if err == nil {
				err = a.decode(raw, &state)
			}

			switch {
			case err != nil:
				return err
			case ended:
				return printItems(a, state.Ends, endRows)
			}
			if err := printItems(a, state.Copies, copyRows); err != nil {
				return err
			}
			for _, note := range notesOnCopies(&state) {
				a.PrintNote("%s", note)
			}
			return nil
		},
	}

	c.Flags().BoolVar(&ended, "ended", false, "list the copies that have ended within a day, and how")
	return c
}

// printItems prints a line of JSON for each item, or else a table.
func printItems[T any](a *app, items []T, rows func([]T) [][]string) error {
	if !a.JSON {
		return a.PrintTable(rows(items))
	}

	for _, item := range items {
		line, _ := json.Marshal(item) // strings, finite numbers and times
		if err := a.PrintResult(string(line)); err != nil {
			return err
		}
	}
	return nil
}

func identityCells(c *status.CopyIdentity) []string {
	return []string{c.Name, cmp.Or(c.Host, "-"), numberOrDash(uint64(c.PID)), cmp.Or(c.Version, "-"), c.Build}
}

func numberOrDash(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}

// formatSpan returns a time in whole seconds, or a dash for zero.
func formatSpan(milliseconds int64) string {
	if milliseconds == 0 {
		return "-"
	}
	return (time.Duration(milliseconds) * time.Millisecond).Truncate(time.Second).String()
}

func formatAgo(t time.Time) string {
	if age := formatAge(t); age != "now" {
		return age + " ago"
	}
	return "now"
}

func copyRows(copies []status.Copy) [][]string {
	rows := [][]string{{"NAME", "HOST", "PID", "VERSION", "BUILD", "ROLE", "STARTED"}}
	for _, c := range copies {
		role, started := c.Role, "-"
		if c.Silent > 0 {
			role += " (silent for " + formatSpan(c.Silent) + ")"
		}
		if !c.Started.IsZero() {
			started = formatAgo(c.Started)
		}
		rows = append(rows, append(identityCells(&c.CopyIdentity), role, started))
	}
	return rows
}

func endRows(ends []status.CopyEnd) [][]string {
	rows := [][]string{{"NAME", "HOST", "PID", "VERSION", "BUILD", "ENDED", "RAN", "ORDERLY", "HOW"}}
	for _, e := range ends {
		ran, orderly := "-", strconv.FormatBool(e.Orderly)
		if !e.Started.IsZero() {
			ran = formatSpan(max(e.At.Sub(e.Started).Milliseconds(), 1))
		}
		if e.How == status.Unknown {
			orderly = "-"
		}
		rows = append(rows, append(identityCells(&e.CopyIdentity), formatAgo(e.At), ran, orderly, e.Describe()))
	}
	return rows
}

// notesOnCopies returns what an operator should not miss in the list, or would miss beside it.
func notesOnCopies(state *status.StateCopies) (notes []string) {
	name := show.OneLine(show.ShellQuote(state.Name))
	if !state.Exists {
		notes = append(notes, "there is no such state: all its copies exited before any had joined")
	}
	if state.More {
		notes = append(notes, "some copies or locks are omitted")
	}

	builds := map[string]bool{}
	for _, c := range state.Copies {
		builds[c.Build] = true
	}
	if len(builds) > 1 {
		notes = append(notes, fmt.Sprintf("%d different builds are running", len(builds)))
	}
	if slices.ContainsFunc(state.Copies, func(c status.Copy) bool { return !c.Reports }) {
		notes = append(notes, "a copy without a host has sent no report: it is just starting")
	}

	if i := slices.IndexFunc(state.Ends, func(e status.CopyEnd) bool { return e.IsCrash() }); i >= 0 {
		e := &state.Ends[i]
		notes = append(notes, fmt.Sprintf("%s was lost %s (%s); see distgear state copies %s --ended", show.OneLine(e.Name), formatAgo(e.At), show.OneLine(e.Describe()), name))
	}
	if slices.ContainsFunc(state.Held, func(l status.LongLock) bool { return l.Waiting > 0 }) {
		notes = append(notes, "goroutines are waiting for a long-held lock; see distgear state locks "+name)
	}
	return notes
}

// printHeldLocks prints the locks that are held long, and what would free them.
func (a *app) printHeldLocks(list *status.MovingLocks) error {
	if err := printItems(a, list.Held, heldLockRows); err != nil {
		return err
	}

	if list.MoreHeld {
		a.PrintNote("more long-held locks are omitted")
	}
	labels := labelLocks(list.Held)
	for _, l := range list.Held {
		if advice := adviceOnLock(&l); advice != "" {
			a.PrintNote("%s %s", show.OneLine(labels[l.ID]), show.OneLine(advice))
		}
	}
	return nil
}

// adviceOnLock returns "" unless the lock is most likely never going to be unlocked.
func adviceOnLock(l *status.LongLock) string {
	for _, h := range l.Holders {
		switch {
		case l.Deadlock && h.WaitsFor != "":
			return "is part of a deadlock; to end that, kill " + h.Copy
		case h.Doing == status.HolderHasEnded && l.Waiting > 0:
			return "was left locked by a goroutine that has ended, as after a panic; to free the lock, kill " + h.Copy
		}
	}
	return ""
}

// labelLocks returns the names of locks by their IDs. It numbers those that have the same name.
func labelLocks(locks []status.LongLock) map[string]string {
	labels, total, seen := map[string]string{}, map[string]int{}, map[string]int{}
	for _, l := range locks {
		total[l.Name]++
	}
	for _, l := range locks {
		if seen[l.Name]++; total[l.Name] > 1 {
			l.Name += " #" + strconv.Itoa(seen[l.Name])
		}
		labels[l.ID] = l.Name
	}
	return labels
}

func heldLockRows(locks []status.LongLock) [][]string {
	labels := labelLocks(locks)
	rows := [][]string{{"LOCK", "COPY", "GOROUTINE", "DOES", "FOR", "CALLED AT", "NOW"}}
	for _, l := range locks {
		for _, h := range l.Holders {
			does, now := "holds", h.Doing
			if h.Reads {
				does = "reads"
			}
			if other := labels[h.WaitsFor]; other != "" {
				now = "waits for " + other
			}
			if h.NowAt != "" {
				now += " in " + h.NowAt
			}
			rows = append(rows, []string{labels[l.ID], h.Copy, numberOrDash(h.Goroutine), does, formatSpan(h.For), cmp.Or(h.LockedAt, "-"), now})
		}

		listed := 0
		for _, w := range l.Waiters {
			goroutines := []string{numberOrDash(w.Goroutine)}
			if listed += w.Count; w.Count > 1 {
				goroutines = append(goroutines, fmt.Sprintf("and %d more", w.Count-1))
			}
			rows = append(rows, []string{labels[l.ID], w.Copy, strings.Join(goroutines, " "), "waits", formatSpan(w.For), cmp.Or(w.At, "-"), "-"})
		}
		if l.Waiting > listed {
			rows = append(rows, []string{labels[l.ID], "-", fmt.Sprintf("%d more", l.Waiting-listed), "waits", "-", "-", "-"})
		}
	}
	return rows
}
