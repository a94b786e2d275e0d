package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

// pauseRequest is the body of a request that begins or ends a pause, and holds the flags of its command.
type pauseRequest struct {
	Event  onceFlag `json:"event,omitempty"`
	Action onceFlag `json:"action,omitempty"`
	Key    onceFlag `json:"key,omitempty"`
	Reason string   `json:"reason,omitempty"`
	Force  bool     `json:"force,omitempty"`
	DryRun bool     `json:"dry_run,omitempty"`
}

func (r *pauseRequest) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.Var(&r.Event, "event", "the runs of this durable `event`")
	f.Var(&r.Action, "action", "the durable tasks of this `action`, and its steps in durable runs")
	f.Var(&r.Key, "key", "the durable runs, steps and tasks with this `key`")
	f.BoolVar(&r.DryRun, "dry-run", false, "change nothing, and count the runs and tasks")
}

func (a *app) pauseCmd() *cobra.Command {
	var r pauseRequest
	c := &cobra.Command{
		Use: "pause --reason WHY", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.changePause(c.Context(), "/v1/pauses", &r, func(p *record.Pause, changed bool) string {
				switch {
				case !changed:
					return fmt.Sprintf("already paused, for %s: %s", formatAge(p.Since), show.OneLine(p.Reason))
				case r.DryRun:
					return fmt.Sprintf("dry run: %d runs and tasks would be held back now", p.Waiting)
				}
				return fmt.Sprintf("paused: resume with `distgear resume%s`; work that is not durable continues", pauseFlags(p))
			})
		},
	}

	r.addFlags(c)
	c.Flags().StringVar(&r.Reason, "reason", "", "`reason` that the list of pauses shows")
	c.Flags().BoolVar(&r.Force, "force", false, "pause a name or key that the cluster does not know")
	return c
}

func (a *app) resumeCmd() *cobra.Command {
	var r pauseRequest
	c := &cobra.Command{
		Use: "resume", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.changePause(c.Context(), "/v1/pauses/resume", &r, func(p *record.Pause, _ bool) string {
				if r.DryRun {
					return fmt.Sprintf("dry run: %d runs and tasks wait for this pause", p.Waiting)
				}
				return fmt.Sprintf("resumed: %d runs and tasks have waited for this pause", p.Waiting)
			})
		},
	}

	r.addFlags(c)
	c.Flags().StringVar(&r.Reason, "reason", "", auditedReasonUsage)
	return c
}

// changePause sends a request, and prints its result.
func (a *app) changePause(ctx context.Context, path string, r *pauseRequest, describe func(p *record.Pause, changed bool) string) error {
	switch {
	case r.Event+r.Action+r.Key == "" || r.Event != "" && r.Action != "":
		return command.Errorf(command.Usage, "give --event, --action or --key, or one of the first two with --key")
	case r.Reason == "" && !r.DryRun && path == "/v1/pauses":
		return reasonError("pause")
	}
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var raw json.RawMessage
	if err := cl.call(ctx, "POST", path, r, &raw); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var result record.PauseResult
	if err := a.decode(raw, &result); err != nil {
		return err
	}
	return a.PrintResult(describe(&result.Pause, result.Changed))
}

// pauseFlags returns the flags that name a pause, each after a space.
func pauseFlags(p *record.Pause) (flags string) {
	for _, f := range [][2]string{{"event", p.Event}, {"action", p.Action}, {"key", p.Key}} {
		if f[1] != "" {
			flags += " --" + f[0] + " " + show.ShellQuote(f[1])
		}
	}
	return flags
}

// describePause explains the wait of a run or task for a pause.
func describePause(target string) string {
	return "for the pause of " + show.OneLine(target) + ": `distgear pauses` shows why, and `distgear resume` ends it"
}

func (a *app) pausesCmd() *cobra.Command {
	return &cobra.Command{
		Use: "pauses", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}
			var list struct {
				Pauses []record.Pause `json:"pauses"`
			}
			if err := cl.call(c.Context(), "GET", "/v1/pauses", nil, &list); err != nil {
				return err
			}
			return a.printPauses(list.Pauses)
		},
	}
}

func (a *app) printPauses(pauses []record.Pause) error {
	rows := [][]string{{"EVENT", "ACTION", "KEY", "WAITING", "SINCE", "BY", "REASON"}}
	for _, p := range pauses {
		if a.JSON {
			b, _ := json.Marshal(p) // it was decoded just now
			if err := a.PrintResult(string(b)); err != nil {
				return err
			}
		}
		rows = append(rows, []string{
			cmp.Or(p.Event, "-"), cmp.Or(p.Action, "-"), cmp.Or(p.Key, "-"), strconv.Itoa(p.Waiting), formatAge(p.Since), cmp.Or(p.By, "-"), abbreviate(p.Reason),
		})
	}

	if a.JSON {
		return nil
	}
	return a.PrintTable(rows)
}
