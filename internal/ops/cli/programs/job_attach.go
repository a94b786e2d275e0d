package programs

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/progress"
)

// linesOnTerminal is how much earlier output a terminal gets. A file or a pipe gets all, since it may be the job's result.
const linesOnTerminal = 1000

func (a *app) attachCmd() *cobra.Command {
	var tail string
	c := &cobra.Command{
		Use: "attach JOB", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			job, err := parseJobAddress(args[0])
			if err != nil {
				return err
			}

			f := &jobs.Follower{Host: a.jobHost(job.host), Status: jobs.Status{Name: job.name}, Stdout: a.Out, Stderr: a.Errs}
			switch lines, err := strconv.Atoi(strings.TrimSpace(tail)); {
			case tail == "" && command.IsTerminal(a.Out):
				f.Tail = new(linesOnTerminal)
			case tail == "" || strings.EqualFold(strings.TrimSpace(tail), "all"):
			case err != nil || lines < 0:
				return usageErrorf(c, "--tail is %.100q: want a number of lines, or all", tail)
			default:
				f.Tail = &lines
			}
			return a.followJob(c.Context(), job, f)
		},
	}
	c.Flags().StringVar(&tail, "tail", "", "`number` of earlier lines to show of each stream, or all (default 1000 on a terminal, and otherwise all)")
	return c
}

// followJob shows the output and the progress of a job until it is over. The error has its exit code.
func (a *app) followJob(ctx context.Context, job jobAddress, f *jobs.Follower) error {
	screen, lastCause := progress.NewScreen(a.Errs), ""
	f.OnStatus = func(s jobs.Status) {
		if s.Cause != lastCause && !s.IsOver() {
			a.PrintNote("distgear: %s", describeJob(job, &s))
		}
		lastCause = s.Cause
		screen.Show(*cmp.Or(s.Progress, &progress.Snapshot{}))
	}
	err := f.Follow(ctx)
	screen.Close()

	switch s, quoted := &f.Status, show.ShellQuote(job.String()); {
	case err != nil && ctx.Err() != nil && s.ID != "" && !s.IsOver():
		return command.Errorf(command.Unknown, "job %s is still running: `distgear attach %s` follows it, and `distgear jobs stop %[2]s` ends it", job, quoted)
	case err != nil && s.ID != "":
		return command.Errorf(command.Unknown, "%w; `distgear jobs show %s` shows the state of the job", onHost(ctx, job.host, err), quoted)
	case err != nil:
		return jobError(ctx, job.host, err)
	case s.State == jobs.Unknown:
		return command.Errorf(command.Unknown, "%s", describeJob(job, s))
	case s.Exit == nil:
		return command.Errorf(command.Unknown, "%s; a lost job is not resumed, so start it again", describeJob(job, s))
	case s.Cause != "":
		return command.Errorf(command.Exit(*s.Exit), "%s", describeJob(job, s))
	case *s.Exit != 0:
		return command.Errorf(command.Exit(*s.Exit), "")
	}
	return nil
}

// describeJob returns a sentence with the state of a job and its cause.
func describeJob(job jobAddress, s *jobs.Status) string {
	verb := " is "
	if s.State == jobs.Failed {
		verb = " has "
	}
	if s.State == jobs.Unknown {
		return "the state of job " + job.String() + " is unknown: " + s.Cause
	}
	return strings.TrimSuffix("job "+job.String()+verb+string(s.State)+": "+s.Cause, ": ")
}
