package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

func (a *app) tasksCmd() *cobra.Command {
	c := a.tasksListCmd("tasks EXECUTOR [ID-PREFIX]")
	c.AddCommand(
		a.tasksListCmd("list EXECUTOR [ID-PREFIX]"), a.tasksShowCmd(),
		a.taskRepairCmd(record.RepairRetry), a.taskRepairCmd(record.RepairCancel), a.taskRepairCmd(record.RepairDelete),
		a.tasksParkCmd(),
	)
	return c
}

func (a *app) tasksListCmd(use string) *cobra.Command {
	var f struct{ state, action, key, after string }
	var limit int
	var watch bool
	c := &cobra.Command{
		Use: use, Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if f.state != "" && !slices.Contains(executor.TaskStates(), f.state) {
				return command.Errorf(command.Usage, "%s is not a task state: want one of %s", f.state, strings.Join(executor.TaskStates(), ", "))
			}

			cl, err := a.newClient()
			if err != nil {
				return err
			}

			q := url.Values{"limit": {strconv.Itoa(limit)}, "prefix": args[1:]}
			for name, v := range map[string]string{"state": f.state, "action": f.action, "key": f.key, "after": f.after} {
				if v != "" {
					q.Set(name, v)
				}
			}
			path := executorPath(args[0]) + "/tasks?" + q.Encode()

			if watch {
				return a.watchList(c.Context(), cl, path, "tasks", a.printTasks)
			}
			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", path, nil, &raw); err != nil {
				return err
			}
			return a.printTasks(raw)
		},
	}

	fs := c.Flags()
	fs.StringVar(&f.state, "state", "", "list tasks in this `state`: "+strings.Join(executor.TaskStates(), ", "))
	fs.StringVar(&f.action, "action", "", "list tasks of this `action`")
	fs.StringVar(&f.key, "key", "", "list tasks with this `key`")
	fs.StringVar(&f.after, "after", "", "list the page after this `cursor`, printed with the previous page")
	fs.IntVar(&limit, "limit", 100, "maximum `number` of items to list")
	fs.BoolVarP(&watch, "watch", "w", false, "write the list again whenever it changes")
	return c
}

// printTasks prints a page of tasks.
func (a *app) printTasks(raw json.RawMessage) error {
	var l struct {
		Tasks []json.RawMessage `json:"tasks"`
		Next  string            `json:"next"`
	}
	if err := a.decode(raw, &l); err != nil {
		return err
	}
	if l.Next != "" {
		a.PrintNote("there are more: --after %s, or a larger --limit", l.Next)
	}

	rows := [][]string{{"ID", "ACTION", "STATE", "SINCE", "NODE", "KEY", "ATTEMPTS", "PROGRESS", "ERROR"}}
	for _, t := range l.Tasks {
		if a.JSON {
			if err := a.PrintResult(string(t)); err != nil {
				return err
			}
			continue
		}

		var in executor.TaskInfo
		if err := a.decode(t, &in); err != nil {
			return err
		}
		rows = append(rows, []string{
			string(in.ID), in.Action, formatTaskState(&in), formatTaskSince(&in), cmp.Or(string(in.Node), "-"), cmp.Or(in.Key, "-"), strconv.Itoa(in.Attempts), formatProgress(&in),
			cmp.Or(abbreviate(in.Reason), abbreviate(in.Error), "-"),
		})
	}

	if a.JSON {
		return nil
	}
	return a.PrintTable(rows)
}

func formatTaskState(t *executor.TaskInfo) string {
	if t.Paused != "" {
		return t.State + " (paused)"
	}
	return t.State
}

// formatTaskSince formats how long a task has been in its state, or when a delayed task is due.
func formatTaskSince(t *executor.TaskInfo) string {
	switch {
	case t.State != "delayed":
		return formatAge(t.Since)
	case t.Since.IsZero():
		return "until woken"
	}
	return "in " + max(time.Until(t.Since), 0).Round(time.Second).String()
}

func formatProgress(t *executor.TaskInfo) string {
	switch {
	case t.Goal > 0:
		return fmt.Sprintf("%d/%d %d%%", t.Done, t.Goal, 100*t.Done/t.Goal)
	case t.Done > 0:
		return strconv.FormatInt(t.Done, 10)
	}
	return "-"
}

// abbreviate returns the first line of s, shortened to 60 characters.
func abbreviate(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	if r := []rune(s); len(r) > 60 {
		return string(r[:59]) + "…"
	}
	return s
}

func taskPath(args []string) string {
	return executorPath(args[0]) + "/tasks/" + url.PathEscape(args[1])
}

func (a *app) tasksShowCmd() *cobra.Command {
	var watch bool
	c := &cobra.Command{
		Use: "show EXECUTOR ID", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			if watch {
				return a.watchTask(c.Context(), cl, taskPath(args))
			}
			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", taskPath(args), nil, &raw); err != nil {
				return err
			}
			_, err = a.printTask(raw)
			return err
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "write the task again whenever it changes, until it ends; fail unless it ends OK")
	return c
}

// watchTask prints a task whenever it changes, until it ends.
func (a *app) watchTask(ctx context.Context, cl *client, path string) error {
	var state string
	err := a.watchWithReconnect(ctx, func(seen func()) error {
		for raw, err := range streamValues[json.RawMessage](ctx, cl, path, "task") {
			if err != nil {
				return err
			}
			seen()

			if !a.JSON && state != "" {
				if err := a.PrintResult("── " + time.Now().Format("15:04:05")); err != nil {
					return err
				}
			}
			if state, err = a.printTask(raw); err != nil || isFinalTaskState(state) {
				return err
			}
		}
		return command.Errorf(command.Unreachable, "the gateway at %s closed the stream", cl.base)
	})

	if err == nil && isFinalTaskState(state) && state != "ok" {
		return command.Errorf(command.Failed, "the task is %s", state)
	}
	return err
}

func isFinalTaskState(state string) bool {
	return slices.Contains([]string{"ok", "failed", "cancelled", "late"}, state)
}

// printTask prints a task and returns its state.
func (a *app) printTask(raw json.RawMessage) (state string, err error) {
	var t executor.TaskInfo
	if err := a.decode(raw, &t); err != nil {
		return "", err
	}

	if a.JSON {
		return t.State, a.PrintResult(string(raw))
	}
	return t.State, a.PrintResult(describeTask(&t))
}

// durableEvents is the name of the executor whose tasks are the runs of durable events.
const durableEvents = "distgear:events"

// describeTask formats a task for "tasks show".
func describeTask(t *executor.TaskInfo) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s "+format+"\n", append([]any{name}, args...)...)
	}

	queue := "durable"
	if t.Class == executor.Fast {
		queue = "fast, in the memory of " + string(t.Queue)
	}
	line("task", "%s of executor %s (%s)", t.ID, t.Executor, queue)

	state := t.State + " since " + formatAge(t.Since)
	switch {
	case t.State == "delayed" && t.Since.IsZero():
		state = "delayed until something wakes it"
	case t.State == "delayed":
		state = "delayed, due " + formatTaskSince(t)
	case t.Node != "":
		state += ", at node " + string(t.Node)
	}
	if t.Executor == durableEvents {
		line("run", "of a durable event: `distgear runs show %s` shows the details", show.ShellQuote(string(t.ID)))
	}
	line("action", "%s", t.Action)
	line("state", "%s", state)
	if t.Paused != "" {
		line("waits", "%s", describePause(t.Paused))
	}
	line("submitted", "%s ago; attempts: %d; retries: %d", formatAge(t.Submitted), t.Attempts, t.Retries)

	for _, f := range [][2]string{{"key", t.Key}, {"batch", t.Batch}, {"labels", strings.Join(t.Labels, ", ")}, {"parked", t.Reason}, {"error", t.Error}} {
		if f[1] != "" {
			line(f[0], "%s", f[1])
		}
	}
	if t.Priority != 0 {
		line("priority", "%d", t.Priority)
	}
	if !t.Deadline.IsZero() {
		line("deadline", "%s", t.Deadline.Format(time.RFC3339))
	}
	if p := formatProgress(t); p != "-" {
		line("progress", "%s", p)
	}
	if len(t.Progress) > 0 {
		line("reported", "%s", show.OneLine(string(t.Progress)))
	}

	for i, h := range t.History {
		name := ""
		if i == 0 {
			name = "history"
		}
		what := h.Outcome
		if h.Lost {
			what = "lost"
		}
		line(name, "%s  %-9s on %s, %v: %s", h.Began.Local().Format("15:04:05"), what, cmp.Or(string(h.Node), "session "+h.Session), h.Ended.Sub(h.Began), cmp.Or(show.OneLine(h.Error), "-"))
	}

	if t.Input != nil {
		line("input", "%s", t.Input)
	}
	if t.Result != nil {
		line("result", "%s", t.Result)
	}

	if t.State == "parked" {
		of, id := show.ShellQuote(t.Executor), show.ShellQuote(string(t.ID))
		if t.Executor == durableEvents {
			line("decide", "distgear runs adopt %s, or: distgear runs cancel %s", id, id)
		} else {
			line("decide", "distgear tasks retry %s %s, or: distgear tasks cancel %s %s", of, id, of, id)
		}
	}
	return b.String()
}

func (a *app) tasksParkCmd() *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "park EXECUTOR ID", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if reason == "" {
				return command.Errorf(command.Usage, "park needs a --reason: it is recorded in the task for other operators")
			}
			body := map[string]string{"reason": reason}
			return a.sendOperation(c.Context(), "POST", taskPath(args)+"/park", body, "requested: `distgear tasks retry %s %s` runs it again", args[0], args[1])
		},
	}

	c.Flags().StringVar(&reason, "reason", "", "`reason` to record in the task (required)")
	return c
}
