package programs

// This file has the subcommands of jobs that act on a job.

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/filetree"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/sshconn"
)

const defaultKillAfter = 30 * time.Second

func (a *app) jobsStopCmd() *cobra.Command {
	var killAfter time.Duration
	c := a.eachJobCmd("stop JOB...", func(ctx context.Context, job jobAddress) error {
		s, err := a.jobHost(job.host).Stop(ctx, job.name, killAfter)
		if err != nil {
			return err
		}
		return a.printJobResult(job, &s, describeJob(job, &s))
	})
	c.Flags().DurationVar(&killAfter, "kill-after", defaultKillAfter, "`time` that the program has between SIGTERM and SIGKILL")
	return c
}

func (a *app) jobsRemoveCmd() *cobra.Command {
	return a.eachJobCmd("remove JOB...", func(ctx context.Context, job jobAddress) error {
		s, err := a.jobHost(job.host).Remove(ctx, job.name)
		if err != nil {
			return err
		}
		return a.printJobResult(job, &s, "job "+job.String()+" is removed, with "+s.Folder)
	})
}

// eachJobCmd returns a command that calls do for each of its arguments, also after one has failed.
func (a *app) eachJobCmd(use string, do func(context.Context, jobAddress) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			all := make([]jobAddress, len(args))
			for i, text := range args {
				if all[i], err = parseJobAddress(text); err != nil {
					return err
				}
			}

			var faults []error
			for _, job := range all {
				if err := do(c.Context(), job); err != nil {
					faults = append(faults, jobError(c.Context(), job.host, err))
				}
			}
			return errors.Join(faults...)
		},
	}
}

func (a *app) printJobResult(job jobAddress, s *jobs.Status, sentence string) error {
	if a.JSON {
		return a.printJobAsJSON(listedJob{job.String(), *s})
	}
	return a.PrintResult(show.Escape(sentence))
}

func (a *app) jobsAddCmd() *cobra.Command {
	return &cobra.Command{
		Use: "add JOB HOSTS...", Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			job, err := parseJobAddress(args[0])
			if err != nil {
				return err
			}
			hosts, err := sshconn.ParseHosts(strings.Join(args[1:], "\n"))
			if err != nil {
				return usageErrorf(c, "the list of hosts: %w", err)
			}

			s, err := a.jobHost(job.host).Add(c.Context(), job.name, hosts)
			if err != nil {
				return jobError(c.Context(), job.host, err)
			}
			for _, host := range hosts {
				if why, isAbsent := s.Absent[host]; isAbsent {
					a.PrintNote("distgear: host %s is being dialled again; it is absent because %s", host, why)
				}
			}
			return a.printJobResult(job, &s, "job "+job.String()+" has "+strings.Join(hosts, ", "))
		},
	}
}

func (a *app) jobsFetchCmd() *cobra.Command {
	var to string
	c := &cobra.Command{
		Use: "fetch JOB [PATHS...]", Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			job, err := parseJobAddress(args[0])
			if err != nil {
				return err
			}
			return a.fetchResults(c.Context(), job, args[1:], cmp.Or(to, "."))
		},
	}
	c.Flags().StringVar(&to, "to", "", "`directory` to copy into (default the working directory)")
	return c
}

// fetchResults copies files of a job into dir. It returns nil only if they are the results of a job that is done.
func (a *app) fetchResults(ctx context.Context, job jobAddress, paths []string, dir string) error {
	s, copied, err := a.jobHost(job.host).Fetch(ctx, job.name, paths, dir)
	switch {
	case errors.Is(err, filetree.ErrNewer):
		return command.Errorf(command.Failed, "%w; `distgear jobs fetch --to` copies into another directory", err)
	case err != nil && s.State != "":
		return command.Errorf(command.Failed, "not all files of job %s have reached this machine: %w", job, cmp.Or(context.Cause(ctx), err))
	case err != nil:
		return jobError(ctx, job.host, err)
	}

	noun := "files"
	if copied.Files == 1 {
		noun = "file"
	}
	a.PrintNote("distgear: fetched %d %s, %s", copied.Files, noun, bytesize.Format(copied.Bytes))
	if s.State != jobs.Done {
		return command.Errorf(command.Unknown, "the files may be incomplete, since %s", describeJob(job, &s))
	}
	return nil
}
