package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/schedule"
)

// schedulePath returns the gateway's path for a schedule called NAME or EXECUTOR/NAME.
func schedulePath(name string) (string, error) {
	executorName, scheduleName, ok := strings.Cut(name, "/")
	switch {
	case !ok:
		return "/v1/schedules/" + url.PathEscape(name), nil
	case executorName == "" || scheduleName == "":
		return "", command.Errorf(command.Usage, "%s is not a schedule name: want NAME, or EXECUTOR/NAME", name)
	}
	return executorPath(executorName) + "/schedules/" + url.PathEscape(scheduleName), nil
}

func (a *app) schedulesCmd() *cobra.Command {
	c := a.listCmd("schedules", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "STARTS", "WHEN", "NEXT", "LAST", "MISSED", "STATE"}}
		for i := range f.Schedules {
			s := &f.Schedules[i]
			row := formatScheduleCells(s)
			rows = append(rows, []string{s.FullName().String(), cmp.Or(s.Event, s.Action), s.When, row.next, row.last, row.missed, row.state})
		}
		return rows
	})

	c.AddCommand(
		a.schedulesShowCmd(),
		a.scheduleVerbCmd("pause", "POST", "paused: resume it with `distgear schedules resume %s`"),
		a.scheduleVerbCmd("resume", "POST", "resumed %s"),
		a.schedulesRunCmd(),
		a.scheduleVerbCmd("remove", "DELETE", "removed %s; its runs and tasks are kept"),
	)
	return c
}

// scheduleCells holds the formatted values that the list and "schedules show" share.
type scheduleCells struct{ next, last, missed, state string }

func formatScheduleCells(s *schedules.Info) scheduleCells {
	at := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return t.Local().Format(time.DateTime)
	}

	c := scheduleCells{at(s.Next), at(s.Last), "one makes up", "on"}
	switch s.Missed {
	case schedule.CatchUp:
	case schedule.CatchUpAll:
		c.missed = "all of a day"
	case schedule.LeaveOut:
		c.missed = "left out"
	}
	if s.Paused {
		c.next, c.state = "-", "paused"
	} else if s.BlockedBy != "" {
		c.state = "blocked by " + s.BlockedBy
	}
	if s.Undeclared {
		c.state += ", undeclared"
	}
	return c
}

func (a *app) schedulesShowCmd() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			path, err := schedulePath(args[0])
			if err != nil {
				return err
			}
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", path, nil, &raw); err != nil {
				return err
			}
			if a.JSON {
				return a.PrintResult(string(raw))
			}

			var s schedules.Info
			if err := a.decode(raw, &s); err != nil {
				return err
			}
			return a.PrintResult(describeSchedule(&s))
		},
	}
}

// describeSchedule formats a schedule for "schedules show".
func describeSchedule(s *schedules.Info) string {
	cells := formatScheduleCells(s)
	starts := "a run of event " + s.Event
	if s.Executor != "" {
		starts = "a task of action " + s.Action + " for executor " + s.Executor
	}
	last := cells.last
	if !s.Last.IsZero() {
		last += fmt.Sprintf(", ID %s@%d unless it was left out", s.Name, s.Last.UnixMilli())
	}

	var b strings.Builder
	for _, line := range [][2]string{
		{"schedule", s.FullName().String()}, {"starts", starts}, {"when", s.When}, {"next", cells.next}, {"last", last},
		{"missed", cells.missed}, {"overlap", describeOverlap(s)}, {"state", cells.state}, {"input", cmp.Or(string(s.Input), "-")},
	} {
		fmt.Fprintf(&b, "%-9s %s\n", line[0], line[1])
	}
	return b.String()
}

// describeOverlap formats a schedule's policy for overlap, and what it has done.
func describeOverlap(s *schedules.Info) string {
	text := cmp.Or(string(s.Overlap), "allow")
	if s.Skipped > 0 {
		text += fmt.Sprintf("; skipped times: %d", s.Skipped)
	}
	if !s.Pending.IsZero() {
		text += "; the time " + s.Pending.Local().Format(time.DateTime) + " waits"
	}
	return text
}

func (a *app) scheduleVerbCmd(verb, method, note string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			path, err := schedulePath(args[0])
			if err != nil {
				return err
			}
			if method == "POST" {
				path += "/" + verb
			}
			return a.sendOperation(c.Context(), method, path, nil, note, args[0])
		},
	}
}

func (a *app) schedulesRunCmd() *cobra.Command {
	return &cobra.Command{
		Use: "run NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runSchedule(c.Context(), args[0]) },
	}
}

func (a *app) runSchedule(ctx context.Context, name string) error {
	path, err := schedulePath(name)
	if err != nil {
		return err
	}
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var raw json.RawMessage
	if err := cl.call(ctx, "POST", path+"/run", nil, &raw); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var begun struct{ Run, Executor, Task string }
	if err := a.decode(raw, &begun); err != nil {
		return err
	}
	if begun.Run != "" {
		a.PrintNote("raised: `distgear runs watch %s` shows the outcome", show.ShellQuote(begun.Run))
	} else {
		a.PrintNote("submitted: `distgear tasks show %s %s` shows the outcome", show.ShellQuote(begun.Executor), show.ShellQuote(begun.Task))
	}
	return a.PrintResult(begun.Run + begun.Task)
}
