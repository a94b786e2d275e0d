package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

func (a *app) executorsCmd() *cobra.Command {
	c := a.listCmd("executors", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "CLASS", "WAITING", "DELAYED", "READY", "LEASED", "PARKED", "ENDED", "OLDEST", "RATE", "WORKERS", "SLOTS", "PAUSED"}}
		for i := range f.Executors {
			rows = append(rows, executorRow(&f.Executors[i]))
		}
		return rows
	})
	c.AddCommand(a.executorsPauseCmd(), a.executorsResumeCmd())
	return c
}

func executorRow(e *executor.Info) []string {
	class := string(e.Class)
	if e.Node != "" {
		class += "@" + string(e.Node)
	}
	return []string{
		e.Name, class, strconv.Itoa(e.Waiting), strconv.Itoa(e.Delayed), strconv.Itoa(e.Ready), strconv.Itoa(e.Leased), strconv.Itoa(e.Parked),
		strconv.Itoa(e.Ended), formatAge(e.Oldest), formatRate(e.Rate), strconv.Itoa(e.Workers), strconv.Itoa(e.Slots), cmp.Or(e.Paused, "-"),
	}
}

// limitRows returns the table of the events and actions that have limits, or nil if there are none.
func limitRows(executors []executor.Info) (rows [][]string) {
	limit := func(v float64, unit string) string {
		if v == 0 {
			return "-"
		}
		return strconv.FormatFloat(v, 'g', 7, 64) + unit
	}

	for i := range executors {
		of := "action "
		if executors[i].Name == durableEvents {
			of = "event "
		}
		for _, l := range executors[i].Limits {
			rows = append(rows, []string{
				of + l.Name, limit(float64(l.Concurrency), ""), limit(l.Rate, "/s"), limit(float64(l.KeyConcurrency), ""), limit(l.KeyRate, "/s"),
				strconv.Itoa(l.Running), strconv.Itoa(l.Waiting), formatAge(l.Oldest),
			})
		}
	}
	if rows == nil {
		return nil
	}
	return append([][]string{{"LIMITS OF", "CONCURRENCY", "RATE", "KEY-CONCURRENCY", "KEY-RATE", "RUNNING", "WAITING", "OLDEST"}}, rows...)
}

func formatRate(rate float64) string {
	switch {
	case rate == 0:
		return "-"
	case rate < 10:
		return fmt.Sprintf("%.1f/s", rate)
	}
	return fmt.Sprintf("%.0f/s", rate)
}

func executorPath(name string) string { return "/v1/executors/" + url.PathEscape(name) }

func (a *app) executorsPauseCmd() *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "pause NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			body := map[string]string{"reason": reason}
			return a.sendOperation(c.Context(), "POST", executorPath(args[0])+"/pause", body, "paused: resume it with `distgear executors resume %s`", args[0])
		},
	}

	c.Flags().StringVar(&reason, "reason", "", "`reason` that the list of executors shows")
	return c
}

func (a *app) executorsResumeCmd() *cobra.Command {
	var restored bool
	c := &cobra.Command{
		Use: "resume NAME",
		Args: func(c *cobra.Command, args []string) error {
			if restored {
				return cobra.ExactArgs(0)(c, args)
			}
			return cobra.ExactArgs(1)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if restored {
				return a.resumeRestored(c.Context())
			}
			return a.sendOperation(c.Context(), "POST", executorPath(args[0])+"/resume", nil, "resumed %s", args[0])
		},
	}

	c.Flags().BoolVar(&restored, "restored", false, "instead of NAME, resume all that a restore has paused")
	return c
}

// sendOperation sends a request that changes state. With --json it prints the response;
// otherwise it prints note, formatted with args.
func (a *app) sendOperation(ctx context.Context, method, path string, body any, note string, args ...any) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var raw json.RawMessage
	if err := cl.call(ctx, method, path, body, &raw); err != nil {
		return err
	}

	if a.JSON {
		return a.PrintResult(string(raw))
	}
	for i := range args {
		args[i] = show.ShellQuote(fmt.Sprint(args[i])) // users paste the note's commands into a shell
	}
	a.PrintNote(note, args...)
	return nil
}
